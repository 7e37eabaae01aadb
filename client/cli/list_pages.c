/* list_pages.c: fetches one page after the other, each from the last name of the one before. */
#include "client/cli/list_pages.h"

#include "proto/base/compare.h"
#include "proto/base/limits.h"
#include "proto/json/json.h"

#define MORE_HINT "more results are available; use a higher --limit, or --after with the last %s"

int list_pages_read(const struct cli *cli, struct list_pages *list, json_t *rows)
{
    char last_name[KEY_MAX_BYTES + 1];
    const char *after = list->after;
    uint64_t limit = list->limit.given ? list->limit.value : LIST_DEFAULT;
    int status = 0;
    list->more = true;
    while (list->more && !status && json_array_size(rows) < limit) {
        muster_reply_t *reply;
        uint32_t wanted = (uint32_t)min_u64(limit - json_array_size(rows), LIST_MAX);
        int error = list->fetch(cli, list->filter, after, wanted, &reply);
        json_t *page = error ? NULL : msgpack_to_jansson(reply_body(reply));
        if (error)
            status = cli_reply_error(cli, error, reply, "");
        else if (json_array_extend(rows, page))
            status = cli_unreadable(cli);
        (void)snprintf(last_name, sizeof last_name, "%s", muster_reply_after_name(reply));
        after = last_name;
        list->more = *last_name != '\0';
        json_decref(page);
        muster_reply_destroy(&reply);
    }
    return status;
}

/* Without --limit, a script does not expect a short list, so the hint is printed for it, too. */
void list_pages_print_more_hint(const struct cli *cli, const struct list_pages *list,
                                const char *entry)
{
    if (list->limit.given)
        cli_note(cli, MORE_HINT, entry);
    else
        cli_remark(cli, MORE_HINT, entry);
}
