/* ledger_page.c: LEDGER and its answer. */
#include "client/cli/schedule/ledger_page.h"

#include "client/cli/schedule/schedules.h"

static int take(struct cli *cli, struct ledger_question *q, const muster_reply_t *reply,
                json_t **ret_rows, bool *ret_more)
{
    *ret_rows = ledger_page(reply_body(reply), &q->before_ms);
    *ret_more = json_array_size(*ret_rows) && muster_reply_more(reply, NULL);
    return *ret_rows ? 0 : cli_unreadable(cli);
}

int ledger_page_read(struct cli *cli, struct ledger_question *q, json_t **ret_rows, bool *ret_more)
{
    muster_reply_t *reply;
    struct msg m = ledger_request(q->name, q->from_ms, q->before_ms, q->limit);
    *ret_rows = NULL;
    *ret_more = false;
    int error = schedules_ask(cli, &m, &reply);
    int status = error == MUSTER_ENOTFOUND ? schedules_not_found(cli, q->name)
                 : error                   ? cli_reply_error(cli, error, reply, "")
                                           : take(cli, q, reply, ret_rows, ret_more);
    muster_reply_destroy(&reply);
    return status;
}
