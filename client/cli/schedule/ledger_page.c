/* ledger_page.c: LEDGER and its answer. */
#include "client/cli/schedule/ledger_page.h"

#include "client/cli/schedule/schedules.h"

int ledger_read(struct cli *cli, struct ledger_question *q, ledger_row_fn *take, void *user)
{
    int status = 0;
    for (bool more = true; more && !status && q->taken < q->limit;) {
        muster_reply_t *reply;
        struct field_list rows = {0};
        uint64_t left = q->limit - q->taken;
        struct msg m = ledger_make_request(q->name, q->from_ms, q->before_ms,
                                           left < LEDGER_PAGE_ROWS ? left : LEDGER_PAGE_ROWS);
        int error = schedules_ask(cli, &m, &reply);
        if (error == MUSTER_ENOTFOUND)
            status = schedules_not_found(cli, q->name);
        else if (error)
            status = cli_reply_error(cli, error, reply, "");
        else if (ledger_page_read(reply_body(reply), &q->before_ms, &rows))
            status = cli_unreadable(cli);
        more = rows.count && muster_reply_more(reply, NULL);
        for (struct slice row; !status && field_list_next(&rows, &row); q->taken++)
            status = take(user, row);
        muster_reply_destroy(&reply);
    }
    return status;
}
