/* exec_output.c: separates text from JSON in standard output, and joins it with standard error. */
#include "worker/job_io/exec_output.h"

#include "proto/base/compare.h"
#include "proto/base/limits.h"
#include "proto/base/text/encoding_detect.h"
#include "proto/base/text/words.h"
#include "proto/json/json.h"
#include "proto/json/json_scan.h"

#define GAP_MARK "[...] " /* stands for the missing start of standard error */

static bool is_one_json_value(struct slice output)
{
    struct buf value;
    char why[160];

    buf_init(&value, SIZE_MAX / 2);
    int err = json_to_msgpack_near((const char *)output.data, output.len, &value, why, sizeof why);
    buf_fini(&value);
    return err != MUSTER_EINVAL;
}

static bool contains_json(struct slice output)
{
    for (struct slice line; !json_scan_starts_container(output);)
        if (!line_take(&output, &line))
            return false;
    return true;
}

/* Adds the lines of `output`, but skips each object or array that starts a line. */
static void add_lines_without_json(struct slice output, struct capture *text)
{
    for (struct slice line; output.len;) {
        bool is_json = json_scan_starts_container(output);
        if (is_json)
            (void)json_scan_value(&output);
        if (line_take(&output, &line) && !is_json) {
            capture_add(text, line.data, line.len);
            capture_add(text, "\n", 1);
        }
    }
}

void exec_output_collect_text(const struct exec_output *output, struct capture *text)
{
    struct slice head = capture_kept_output(&output->head);

    (void)encoding_check_and_skip_bom(&head);
    if (capture_is_cut(&output->head)) {
        /* The tail may begin in the middle of a value, which would then pass for text. */
        struct slice tail = capture_kept_output(&output->tail), key;
        if (!contains_json(head) && !json_scan_key(&tail, &key))
            add_lines_without_json(tail, text);
    } else if (!is_one_json_value(head)) {
        add_lines_without_json(head, text);
    }
}

void exec_output_store_log(muster_run_t *run, const struct capture *text, const struct capture *log)
{
    struct slice out = capture_kept_output(text), err = capture_kept_output(log);
    size_t room = LOG_LAST_BYTES - (size_t)min_u64(out.len, LOG_LAST_BYTES / 2);
    struct buf both;

    buf_init(&both, 2 * LOG_LAST_BYTES);
    (void)buf_append(&both, out.data, out.len);
    if (err.len > room) {
        (void)buf_append(&both, GAP_MARK, strlen(GAP_MARK));
        slice_skip(&err, err.len - room + strlen(GAP_MARK));
    }
    (void)buf_append(&both, err.data, err.len);
    if (both.len)
        muster_run_set_log(run, both.data, both.len); /* keeps the last LOG_LAST_BYTES */
    buf_fini(&both);
}
