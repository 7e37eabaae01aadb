/* search_options.c: finds the jobs that a command is to change. Requests such as CANCEL support
 * only some filters; for the others, the jobs are listed first. */
#include "client/cli/jobs/search_options.h"

#include <string.h>

#include "client/cli/jobs/job_batch_wait.h"
#include "client/lib/brokers_status.h"
#include "client/lib/limits.h"
#include "client/lib/reply_fields.h"
#include "proto/base/limits.h"
#include "proto/base/text/search.h"
#include "proto/base/text/text.h"
#include "proto/model/access.h"

#define PARTS_HINT "to match parts of words, write each word as '*WORD*'"

bool search_has_text_or_time(const struct search_values *v)
{
    return v->text || v->since.given || v->until.given;
}

bool search_has_filters(const struct search_values *v)
{
    return v->group || v->batch || v->whole_words || search_has_text_or_time(v);
}

static int check_search_values(const struct cli *cli, const char *command,
                               const struct search_values *v)
{
    if (v->group && group_key_why_invalid(v->group))
        return cli_usage(cli, command, "--group: %s", group_key_why_invalid(v->group));
    if (v->batch && (!*v->batch || !access_pattern_valid(slice_str(v->batch))))
        return cli_usage(cli, command, "invalid batch name \"%s\": use " NAME_RULE, v->batch);
    if (v->whole_words && !v->text)
        return cli_usage(cli, command, "--whole-words needs --text");
    if (!v->text || client_search_fits(v->text))
        return 0;
    return cli_usage(cli, command, "--text is limited to %d words and %d bytes", TEXT_SEARCH_WORDS,
                     TEXT_SEARCH_BYTES - 1);
}

int search_refuse_with_ids(const struct cli *cli, const char *command, const char *queue,
                           const char *kind, const struct search_values *v)
{
    if (!queue && !kind && !search_has_filters(v) && !v->dry_run)
        return 0;
    return cli_usage(cli, command, "%s can only be used with --all",
                     v->dry_run ? "--dry-run" : "filters such as --queue and --text");
}

int search_check_and_connect(struct cli *cli, const char *command, const struct search_values *v)
{
    json_t *batch = NULL;
    int status = check_search_values(cli, command, v);
    status = status ? status : cli_open(cli);
    if (!status && v->batch && !strchr(v->batch, '*'))
        status = job_batch_fetch(cli, v->batch, &batch);
    json_decref(batch);
    return status;
}

struct client_search search_to_filter(const struct search_values *v)
{
    /* 0 would mean that there is no limit. */
    uint64_t until_ms = v->until.given && !v->until.value ? 1 : v->until.value;
    return (struct client_search){.group_key = v->group,
                                  .batch = v->batch,
                                  .text = v->text,
                                  .whole_words = v->whole_words,
                                  .since_ms = v->since.value,
                                  .until_ms = until_ms};
}

int search_fail_if_broker_absent(const struct cli *cli, const struct search_values *v)
{
    char why[512];
    size_t cursor = 0;
    if (v && v->batch) /* A single broker has all members of a batch. */
        return 0;
    return brokers_next_absent(cli->client, &cursor, why, sizeof why)
               ? cli_reply_error(cli, MUSTER_ENOBROKER, NULL, "")
               : 0;
}

static void append_reply_ids(const muster_reply_t *list, struct buf *ids)
{
    struct field_list entries = field_list_of(list);
    struct slice entry;
    while (field_list_next(&entries, &entry)) {
        uint64_t id = field_job_id(entry);
        if (id)
            (void)buf_append(ids, &id, sizeof id);
    }
}

/* Appends the IDs in one page of jobs, and moves *before to the next page, or to 0 after the
 * last. */
static int fetch_id_page(const struct cli *cli, const struct muster_filter *filter,
                         struct client_search search, uint64_t *before, struct buf *ids)
{
    muster_reply_t *list;
    search.preview = CLI_SHORT_PREVIEW;
    int error = client_list(cli->client, filter, &search, *before, cli_timeout_ms(cli), &list);
    int status = error ? cli_reply_error(cli, error, list, "") : 0;
    append_reply_ids(list, ids);
    if (!muster_reply_more(list, before))
        *before = 0;
    muster_reply_destroy(&list);
    if (!status && ids->error)
        status = cli_error(cli, MUSTER_ENOMEM, "out of memory");
    return status;
}

const uint64_t *buf_as_id_array(const struct buf *ids)
{
    return (const uint64_t *)(const void *)ids->data;
}

int search_fetch_id_upper_bound(const struct cli *cli, uint64_t *ret_before)
{
    const struct muster_filter newest = {.limit = 1};
    uint64_t before = UINT64_MAX;
    struct buf ids;
    buf_init(&ids, 1 << 16);
    int status = 0;
    while (!status && !ids.len && before) /* A page may be empty although more follow. */
        status = fetch_id_page(cli, &newest, (struct client_search){0}, &before, &ids);
    *ret_before = ids.len ? buf_as_id_array(&ids)[0] + 1 : 0;
    buf_fini(&ids);
    return status;
}

static int collect_ids(const struct cli *cli, struct client_search search,
                       struct muster_filter filter, unsigned states, uint64_t before,
                       struct buf *ids)
{
    int status = 0;
    filter.limit = LIST_MAX;
    for (enum job_state state = 0; state <= JOB_STATE_COUNT; state++) {
        filter.state = 1u << state == SEARCH_FAILED ? "failed" : job_state_name(state);
        for (uint64_t next = before; states & 1u << state && next && !status;)
            status = fetch_id_page(cli, &filter, search, &next, ids);
    }
    return status;
}

int search_collect_ids(const struct cli *cli, const struct search_values *v,
                       struct muster_filter filter, unsigned states, uint64_t before,
                       struct buf *ids)
{
    struct client_search parts = search_to_filter(v), whole = parts;
    whole.whole_words = true;
    int status = collect_ids(cli, whole, filter, states, before, ids);
    if (status || !v->text || v->whole_words)
        return status;
    struct buf all;
    buf_init(&all, SIZE_MAX / 2);
    status = collect_ids(cli, parts, filter, states, before, &all);
    size_t others = all.len > ids->len ? (all.len - ids->len) / sizeof(uint64_t) : 0;
    if (!status && others)
        cli_remark(cli, "%zu other job%s the text inside a longer word; " PARTS_HINT, others,
                   others == 1 ? " has" : "s have");
    buf_fini(&all);
    return status;
}

int search_for_each_id_chunk(const struct buf *ids, search_chunk_fn *on_chunk, void *user)
{
    size_t count = ids->len / sizeof(uint64_t);
    int status = 0;
    for (size_t at = 0; at < count && !status; at += IDS_PER_REQUEST)
        status = on_chunk(user, buf_as_id_array(ids) + at,
                          count - at < IDS_PER_REQUEST ? count - at : IDS_PER_REQUEST);
    return status;
}
