/* search_options.c: the broker's orders know only some filters; for others, jobs are listed. */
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

bool search_needs_listing(const struct search_values *v)
{
    return v->text || v->since.given || v->until.given;
}

bool search_given(const struct search_values *v)
{
    return v->group || v->batch || search_needs_listing(v);
}

static int check(const struct cli *cli, const char *command, const struct search_values *v)
{
    if (v->group && group_key_why_invalid(v->group))
        return cli_usage(cli, command, "--group: %s", group_key_why_invalid(v->group));
    if (v->batch && (!*v->batch || !access_pattern_valid(slice_str(v->batch))))
        return cli_usage(cli, command, "invalid batch name \"%s\": use " NAME_RULE, v->batch);
    if (v->text && !v->text[strspn(v->text, " \t\r\n")]) /* it would match every job */
        return cli_usage(cli, command, "--text needs a word");
    if (!v->text || client_search_fits(v->text))
        return 0;
    return cli_usage(cli, command, "--text takes %d words and %d bytes at most", TEXT_SEARCH_WORDS,
                     TEXT_SEARCH_BYTES - 1);
}

int search_open(struct cli *cli, const char *command, const struct search_values *v)
{
    json_t *batch = NULL;
    int status = check(cli, command, v);
    status = status ? status : cli_open(cli);
    if (!status && v->batch && !strchr(v->batch, '*'))
        status = job_batch_fetch(cli, v->batch, &batch);
    json_decref(batch);
    return status;
}

struct client_search search_of(const struct search_values *v)
{
    uint64_t until_ms = v->until.given && !v->until.value ? 1 : v->until.value; /* 0: no limit */
    return (struct client_search){.group_key = v->group,
                                  .batch = v->batch,
                                  .text = v->text,
                                  .since_ms = v->since.value,
                                  .until_ms = until_ms};
}

int search_whole(const struct cli *cli, const struct search_values *v)
{
    char why[512];
    size_t cursor = 0;
    if (v && v->batch) /* one broker has all members */
        return 0;
    return brokers_next_absent(cli->client, &cursor, why, sizeof why)
               ? cli_reply_error(cli, MUSTER_ENOBROKER, NULL, "")
               : 0;
}

static void add_ids(const muster_reply_t *list, struct buf *ids)
{
    struct field_list entries = field_list_of(list);
    struct slice entry;
    while (field_list_next(&entries, &entry)) {
        uint64_t id = field_id(entry);
        if (id)
            (void)buf_append(ids, &id, sizeof id);
    }
}

/* Moves *before to the next page; 0: there is none. */
static int find_page(const struct cli *cli, const struct muster_filter *filter,
                     const struct client_search *search, uint64_t *before, struct buf *ids)
{
    muster_reply_t *list;
    int error = client_list(cli->client, filter, search, *before, cli_timeout_ms(cli), &list);
    int status = error ? cli_reply_error(cli, error, list, "") : 0;
    add_ids(list, ids);
    if (!muster_reply_more(list, before))
        *before = 0;
    muster_reply_destroy(&list);
    if (!status && ids->error)
        status = cli_error(cli, MUSTER_ENOMEM, "out of memory");
    return status;
}

static const uint64_t *ids_of(const struct buf *ids)
{
    return (const uint64_t *)(const void *)ids->data;
}

int search_begin(const struct cli *cli, uint64_t *ret_before)
{
    const struct muster_filter newest = {.limit = 1};
    uint64_t before = UINT64_MAX;
    struct buf ids;
    buf_init(&ids, 1 << 16);
    int status = find_page(cli, &newest, NULL, &before, &ids);
    *ret_before = ids.len ? ids_of(&ids)[0] + 1 : 0;
    buf_fini(&ids);
    return status;
}

int search_find(const struct cli *cli, const struct search_values *v, struct muster_filter filter,
                uint64_t before, struct buf *ids)
{
    const struct client_search search = search_of(v);
    int status = 0;
    filter.limit = LIST_MAX;
    while (before && !status)
        status = find_page(cli, &filter, &search, &before, ids);
    return status;
}

int search_take(const struct buf *ids, search_take_fn *take, void *user)
{
    size_t count = ids->len / sizeof(uint64_t);
    int status = 0;
    for (size_t at = 0; at < count && !status; at += IDS_PER_REQUEST)
        status = take(user, ids_of(ids) + at,
                      count - at < IDS_PER_REQUEST ? count - at : IDS_PER_REQUEST);
    return status;
}
