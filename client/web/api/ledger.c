/* ledger.c: sends LEDGER requests until the walk is complete. */
#include "client/web/api/ledger.h"

#include "client/schedules/status.h"
#include "client/web/request/pending.h"
#include "proto/base/limits.h"

/* Returns 0 or MUSTER_EPROTO, also if the walk would never end. */
static int take(struct request *r, const muster_reply_t *reply)
{
    struct ledger_walk *w = r->state;
    json_t *rows = ledger_page(reply_body(reply), &w->before_ms), *row;
    size_t index;
    if (!rows)
        return MUSTER_EPROTO;
    json_array_foreach(rows, index, row)
    {
        w->row(r, row);
    }
    w->more = json_array_size(rows) && muster_reply_more(reply, NULL);
    json_decref(rows);
    return 0;
}

static void on_page(struct request *r, int error, muster_reply_t *reply)
{
    struct ledger_walk *w = r->state;
    if (error == MUSTER_ENOTFOUND)
        problem(r, error, "no such schedule: %s", r->name);
    else if (error)
        pending_problem(r, error, reply, "");
    else if (take(r, reply))
        pending_problem(r, MUSTER_EPROTO, NULL, "");
    else if (w->more && w->pages)
        ledger_walk(r);
    else
        w->end(r);
}

void ledger_walk(struct request *r)
{
    struct ledger_walk *w = r->state;
    struct msg m = ledger_request(r->name, w->from_ms, w->before_ms, LEDGER_PAGE);
    w->pages--;
    struct ask a = ask_first(&m);
    pending_ask(r, &a, on_page);
}
