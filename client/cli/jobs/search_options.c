/* search_options.c: the broker's orders know only queue and kind, so for others the jobs are listed
 * first.
 */
#include "client/cli/jobs/search_options.h"

#include <string.h>

#include "client/lib/brokers_status.h"
#include "client/lib/limits.h"
#include "client/lib/reply_fields.h"
#include "proto/base/limits.h"
#include "proto/base/text/search.h"

bool search_given(const struct search_values *v)
{
    return v->group || v->text || v->since.given || v->until.given;
}

int search_check(const struct cli *cli, const char *command, const struct search_values *v)
{
    if (v->group && group_key_fault(v->group))
        return cli_usage(cli, command, "--group: %s", group_key_fault(v->group));
    if (v->text && !v->text[strspn(v->text, " \t\r\n")]) /* it would match every job */
        return cli_usage(cli, command, "--text needs a word");
    if (!v->text || client_search_fits(v->text))
        return 0;
    return cli_usage(cli, command, "--text takes %d words and %d bytes at most", TEXT_SEARCH_WORDS,
                     TEXT_SEARCH_BYTES - 1);
}

struct client_search search_of(const struct search_values *v)
{
    uint64_t until_ms = v->until.given && !v->until.value ? 1 : v->until.value; /* 0: no limit */
    return (struct client_search){
        .group_key = v->group, .text = v->text, .since_ms = v->since.value, .until_ms = until_ms};
}

int search_whole(const struct cli *cli)
{
    char why[512];
    size_t cursor = 0;
    return brokers_absent(cli->client, &cursor, why, sizeof why)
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
