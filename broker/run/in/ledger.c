/* ledger.c: handles LEDGER, which returns what became of a schedule's nominal times. */
#include "broker/run/in/translate_parts.h"
#include "broker/run/out/apply.h"
#include "broker/run/out/reply_schedules.h"

static void reply_to_ledger(struct broker *b, const struct action *a)
{
    const struct op *read = a->answer.read;
    struct msg msg = {.type = MSG_REPLY, .reply = {.more = read->ledger.more}};
    const char *states[LEDGER_PAGE];
    for (uint32_t i = 0; i < read->ledger.count; i++)
        states[i] = read->ledger.jobs[i].id ? core_job_state(b->core, &read->ledger.jobs[i]) : NULL;
    buf_reset(&b->body);
    if (read->ledger.with_forgotten)
        reply_ledger_with_forgotten(&b->body, read->ledger.rows, states, read->ledger.count,
                                    read->ledger.forgotten);
    else
        reply_ledger(&b->body, read->ledger.rows, states, read->ledger.count);
    apply_body(b, a->route, a->request, &msg);
}

int translate_ledger(struct translation *r)
{
    const struct msg_ledger *m = &r->msg->ledger;
    int error = check_name(r, "name", m->name);
    if (error)
        return error;
    uint32_t limit = m->limit ? (uint32_t)m->limit : LIST_DEFAULT;
    struct op *read = set_answer_fn_and_op(r, reply_to_ledger, OP_LEDGER, limit);
    read->ledger.name = m->name;
    read->ledger.before_ms = MSG_OR(ledger, m, before_ms, UINT64_MAX);
    read->ledger.from_ms = m->from_ms;
    read->ledger.limit = limit;
    read->ledger.with_forgotten = m->with_forgotten;
    return 0;
}
