/* args_cell.c: turns args, or the broker's preview of them, into one line of printable text. */
#include "client/cli/jobs/args_cell.h"

#include <strings.h>

#include "client/cli/term/table.h"
#include "client/lib/reply_fields.h"
#include "proto/base/text/text.h"
#include "proto/base/text/utf8.h"
#include "proto/json/json.h"

#define NEAR_START   18 /* bytes; a match up to here needs no excerpt */
#define BEFORE_MATCH 12 /* bytes of an excerpt */

static void append_escaped(struct buf *out, struct slice text)
{
    while (text.len) {
        size_t printable = control_char_length(text) ? 0 : utf8_sequence(text);
        if (printable)
            (void)buf_append(out, text.data, printable);
        else if (*text.data == '\n')
            buf_printf(out, "\\n");
        else if (*text.data == '\t')
            buf_printf(out, "\\t");
        else
            buf_printf(out, "\\x%02x", *text.data);
        slice_skip(&text, printable ? printable : 1);
    }
}

/* Returns where to begin, so that a narrow cell still shows the first occurrence of the word. */
static size_t find_excerpt(struct slice text, struct slice word)
{
    size_t at = 0;
    while (at + word.len <= text.len &&
           strncasecmp((const char *)text.data + at, (const char *)word.data, word.len) != 0)
        at++;
    if (at + word.len > text.len || at <= NEAR_START)
        return 0;
    for (at -= BEFORE_MATCH; (text.data[at] & 0xc0) == 0x80 && at > 0;)
        at--;
    return at;
}

static json_t *make_cell(struct slice text, bool keep_whole, struct slice word)
{
    struct buf escaped;
    json_t *cell = NULL;
    size_t from = word.len && !keep_whole ? find_excerpt(text, word) : 0;
    buf_init(&escaped, SIZE_MAX / 2);
    buf_printf(&escaped, "%s", from ? "…" : "");
    slice_skip(&text, from);
    append_escaped(&escaped,
                   text.len > ARGS_CELL_PREVIEW ? utf8_head(text, ARGS_CELL_PREVIEW) : text);
    if (!buf_append(&escaped, "", 1)) {
        const char *line = (const char *)escaped.data;
        cell = keep_whole ? json_string(line) : table_cut(line, ARGS_CELL_WIDTH);
    }
    buf_fini(&escaped);
    return cell;
}

static json_t *cell_of(struct slice args, bool is_cut, struct slice word)
{
    struct wire_reader reader = {args};
    struct wire_token value;
    if (wire_read(&reader, &value) || value.kind == WIRE_NIL)
        return NULL;
    if (value.kind == WIRE_STR || value.kind == WIRE_BIN)
        return make_cell(value.bytes, !is_cut, word);

    struct buf json;
    buf_init(&json, SIZE_MAX / 2);
    json_t *cell = msgpack_to_json(args, &json) ? NULL : make_cell(buf_slice(&json), false, word);
    buf_fini(&json);
    return cell;
}

json_t *args_cell(struct slice job, struct slice word)
{
    struct slice cut = field_value(field_value(job, "cut"), "args");
    return cell_of(cut.len ? field_value(cut, "start") : field_value(job, "args"), cut.len > 0,
                   word);
}

json_t *args_cell_of_value(struct slice args)
{
    return cell_of(args, false, SLICE_EMPTY);
}
