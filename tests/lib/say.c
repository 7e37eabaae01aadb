/* say.c: a small function for each action and operation; the tables at the end list them. */
#include "tests/lib/say.h"

#include <stdio.h>

#include "broker/core/jobs/breakers.h"
#include "broker/core/state.h"
#include "proto/base/err.h"
#include "tests/lib/say_schedules.h"

#define SHOWN_MOST 12

static void job(struct buf *out, const struct namer *n, uint64_t id, uint32_t run)
{
    buf_printf(out, " %s", n->job(n->ctx, id));
    if (run)
        buf_printf(out, ".%u", run);
}

/* For a long row of jobs, only the first and the last one are printed. */
static bool elided(struct buf *out, const struct namer *n, uint32_t count, uint64_t first,
                   uint64_t last)
{
    if (count <= SHOWN_MOST)
        return false;
    job(out, n, first, 0);
    buf_printf(out, " ...");
    job(out, n, last, 0);
    buf_printf(out, " (%u)", count);
    return true;
}

/* Copies the value, because sanitizers do not check what printf() reads, and a slice may point to
 * freed memory. */
static void text(struct buf *out, const char *label, struct slice value)
{
    if (!value.len)
        return;
    buf_printf(out, " %s%s", label, *label ? "=" : "");
    (void)buf_append(out, value.data, value.len);
}

static void number(struct buf *out, const char *label, uint64_t value)
{
    if (value)
        buf_printf(out, " %s=%llu", label, (unsigned long long)value);
}

/* ---- actions ---- */

static void welcome(struct buf *out, const struct namer *n, const struct action *a)
{
    (void)n;
    number(out, "hello", a->welcome.hello);
    number(out, "results_next", a->welcome.results_next);
}

static void jobs(struct buf *out, const struct namer *n, const struct action *a)
{
    for (uint32_t i = 0; i < a->jobs.count; i++) {
        const struct job *j = a->jobs.jobs[i];
        job(out, n, j->head.id, j->head.run);
        if (j->prefetched)
            buf_printf(out, "+");
        text(out, "checkpoint", j->checkpoint);
    }
}

static void results_ack(struct buf *out, const struct namer *n, const struct action *a)
{
    (void)n;
    buf_printf(out, " %llu", (unsigned long long)a->number);
}

static void checkpoint_ack(struct buf *out, const struct namer *n, const struct action *a)
{
    for (size_t i = 0; i < a->checkpoint.ids.len / 8; i++) {
        job(out, n, slice_u64_at(a->checkpoint.ids, i), slice_u32_at(a->checkpoint.runs, i));
        buf_printf(out, ":%u", slice_u32_at(a->checkpoint.numbers, i));
    }
}

static void ask_log(struct buf *out, const struct namer *n, const struct action *a)
{
    buf_printf(out, " %llu:", (unsigned long long)a->request);
    job(out, n, a->log.id, a->log.run);
    number(out, "from", a->log.offset);
    number(out, "hold_ms", a->log.hold_ms);
}

static void reply_log(struct buf *out, const struct namer *n, const struct action *a)
{
    job(out, n, a->log.id, 0);
    buf_printf(out, "=%s", job_state_name((enum job_state)a->log.state));
    number(out, "attempt", a->log.attempt);
    buf_printf(out, "%s", a->log.outcome < ATTEMPT_OUTCOME_COUNT ? " over" : "");
    number(out, "from", a->log.offset);
    text(out, "log", a->log.bytes);
}

static void progress(struct buf *out, const struct progress *p)
{
    if (!p->at_ms)
        return;
    buf_printf(out, " %llu/%llu", (unsigned long long)p->done, (unsigned long long)p->total);
    text(out, "", p->text);
}

static void refs(struct buf *out, const struct namer *n, const struct action *a)
{
    for (uint32_t i = 0; i < a->refs.count; i++)
        job(out, n, a->refs.ids[i], a->refs.runs[i]);
}

static void failure(struct buf *out, const struct namer *n, const struct action *a)
{
    (void)n;
    buf_printf(out, " %s", err_code(a->failure.error));
}

static void submit_ack(struct buf *out, const struct namer *n, const struct action *a)
{
    static const char *const outcomes[SUBMIT_OUTCOME_COUNT] = {"",
                                                               "=duplicate",
                                                               "=conflict",
                                                               "=batch_ended",
                                                               "=too_few_members",
                                                               "=batch_cycle",
                                                               "=batch_conflict",
                                                               "=denied",
                                                               "=queue_full"};
    uint64_t first = a->submit_ack.first_id, count = a->submit_ack.count;
    buf_printf(out, " %llu:", (unsigned long long)a->submit_ack.number);
    if (!a->submit_ack.ids && elided(out, n, a->submit_ack.count, first, first + 256 * (count - 1)))
        return;
    for (uint32_t i = 0; i < a->submit_ack.count; i++) {
        uint64_t id =
            a->submit_ack.ids ? a->submit_ack.ids[i] : a->submit_ack.first_id + 256 * (uint64_t)i;
        job(out, n, id, 0);
        if (a->submit_ack.outcomes)
            buf_printf(out, "%s", outcomes[a->submit_ack.outcomes[i]]);
    }
}

static void busy(struct buf *out, const struct namer *n, const struct action *a)
{
    (void)n;
    buf_printf(out, " %llu %s", (unsigned long long)a->busy.number, err_code(a->busy.reason));
}

static void done(struct buf *out, const struct namer *n, const struct action *a)
{
    for (uint32_t i = 0; i < a->done.count; i++) {
        const struct done_row *row = &a->done.rows[i];
        buf_printf(out, " %llu:%s=%s", (unsigned long long)row->number, n->job(n->ctx, row->id),
                   job_state_name(row->state));
        text(out, "result", row->result);
        text(out, "code", row->code);
    }
}

static void reply_code(struct buf *out, const struct namer *n, const struct action *a)
{
    (void)n;
    buf_printf(out, " %s", err_code(a->reply.error));
}

static void view(struct buf *out, const struct namer *n, const struct job_view *v)
{
    job(out, n, v->id, 0);
    if (v->error) {
        buf_printf(out, "=%s", err_code(v->error));
        return;
    }
    buf_printf(out, "=%s", v->running ? "running" : job_state_name(v->head.state));
    if (v->running)
        buf_printf(out, "@%.*s", SLICE_FMT(v->worker));
    if (v->stopping)
        buf_printf(out, "(stopping)");
    if (v->waits)
        buf_printf(out, "(%s)", waits_name(v->waits));
    progress(out, &v->progress);
    text(out, "checkpoint", v->checkpoint);
}

static void reply_jobs(struct buf *out, const struct namer *n, const struct action *a)
{
    for (uint32_t i = 0; i < a->reply.count; i++)
        view(out, n, &a->reply.views[i]);
    if (a->reply.more)
        buf_printf(out, " more");
}

static void reply_queues(struct buf *out, const struct namer *n, const struct action *a)
{
    (void)n;
    for (uint32_t i = 0; i < a->reply.count; i++) {
        const struct queue_view *q = &a->reply.queues[i];
        buf_printf(out, " %.*s%s:", SLICE_FMT(q->info.name), q->info.paused ? "(paused)" : "");
        number(out, "ready", q->info.counters.ready);
        number(out, "running", q->running);
        number(out, "scheduled", q->info.counters.scheduled);
        number(out, "parked", q->info.counters.parked);
        number(out, "completed", q->info.counters.completed);
        number(out, "oldest_ms", q->oldest_ready_ms);
    }
}

/* "a(kind):priority=3,attempts=5": only those that are set. */
static void one_default(struct buf *out, const struct defaults *d)
{
    const struct job_request *a = &d->asked;
    buf_printf(out, " %.*s(%s)", SLICE_FMT(d->name), d->of_kind ? "kind" : "queue");
    if (a->said & JOB_OPTION_BIT(JOB_OPTION_priority))
        buf_printf(out, " priority=%llu", (unsigned long long)a->priority);
    if (a->said & JOB_OPTION_BIT(JOB_OPTION_max_attempts))
        buf_printf(out, " max_attempts=%u", a->spec.max_attempts);
    if (a->said & JOB_OPTION_BIT(JOB_OPTION_delay))
        number(out, "delay", a->delay_ms);
    if (a->said & JOB_OPTION_BIT(JOB_OPTION_expires_in))
        number(out, "expires_in", a->expires_in_ms);
}

static void reply_defaults(struct buf *out, const struct namer *n, const struct action *a)
{
    (void)n;
    for (uint32_t i = 0; i < a->defaults.count; i++)
        one_default(out, &a->defaults.rows[i]);
}

static void reply_count(struct buf *out, const struct namer *n, const struct action *a)
{
    (void)n;
    buf_printf(out, " %llu", (unsigned long long)a->reply.counted);
    number(out, "more", a->reply.more);
}

static void reply_cancelled(struct buf *out, const struct namer *n, const struct action *a)
{
    (void)n;
    buf_printf(out, " %u", a->cancelled.count);
    number(out, "running", a->cancelled.running);
    number(out, "more", a->cancelled.more);
}

static const char *failing_word(const struct failing_view *f)
{
    if (strcmp(f->status, "cannot_start") != 0)
        return f->status;
    return f->retry_ms ? "failing" : "failed";
}

static void reply_workers(struct buf *out, const struct namer *n, const struct action *a)
{
    static const char *const states[SESSION_STATE_COUNT] = {"", "(suspect)", "(draining)",
                                                            "(lapsed)"};
    struct worker_view w;
    for (const void *at = NULL; core_worker_next(n->core, &at, a->who, &w);) {
        struct failing_view f;
        buf_printf(out, " %.*s%s%s:%u/%u", SLICE_FMT(w.name), states[w.state],
                   w.drained ? "(drained)" : "", w.out, w.credit);
        for (struct failing_cursor i = {0}; core_next_failing(n->core, at, &i, &f);)
            buf_printf(out, " %s=%.*s:%.*s", failing_word(&f), SLICE_FMT(f.kind),
                       SLICE_FMT(f.code));
    }
}

/* Traces have no other ASK than these two. */
static void answer(struct buf *out, const struct namer *n, const struct action *a)
{
    const struct op *read = a->answer.read;
    if (read->type == OP_LEDGER) {
        say_ledger(out, n, a);
        return;
    }
    for (uint32_t i = 0; i < read->batch_results.count; i++) {
        job(out, n, read->batch_results.rows[i].id, 0);
        text(out, "result", read->batch_results.rows[i].result);
    }
}

static void publish(struct buf *out, const struct namer *n, const struct action *a)
{
    buf_printf(out, " %s", topic_name(a->event.topic));
    if (a->event.id)
        job(out, n, a->event.id, 0);
    text(out, "queue", a->event.queue);
    text(out, "worker", a->event.worker);
    if (!a->event.id)
        text(out, "kind", a->event.kind);
    text(out, "code", a->event.code);
    text(out, "schedule", a->event.schedule);
    text(out, "text", a->event.text);
    progress(out, &a->event.progress);
    if (a->event.nominal_ms) {
        buf_printf(out, " nominal=");
        say_time(out, a->event.nominal_ms);
    }
}

static void unserved(struct buf *out, const struct namer *n, const struct action *a)
{
    (void)n;
    text(out, "queue", a->event.queue);
    text(out, "kind", a->event.kind);
    text(out, "served_in", a->event.text);
}

static void offset_ignored(struct buf *out, const struct namer *n, const struct action *a)
{
    (void)n;
    text(out, "schedule", a->event.schedule);
}

static void reply_steps(struct buf *out, const struct namer *n, const struct action *a)
{
    const struct op *op = a->answer.read;
    (void)n;
    if (op->result)
        buf_printf(out, " %s", err_code(op->result));
    else if (op->step.request->run == 0)
        buf_printf(out, " %s", op->step.duplicate ? "duplicate" : "accepted");
    for (uint32_t i = 0; !op->result && op->step.request->run && i < op->step.list.count; i++)
        buf_printf(out, " %.*s=%s", SLICE_FMT(op->step.list.steps[i].name),
                   step_state_names[op->step.list.steps[i].state]);
}

void say_action(struct buf *out, const struct namer *n, const struct action *a)
{
    static const struct {
        const char *name;
        void (*say)(struct buf *, const struct namer *, const struct action *);
    } table[ACT_TYPE_COUNT] = {
        [ACT_WORKER_WELCOME] = {"WELCOME", welcome},
        [ACT_WORKER_UNKNOWN] = {"UNKNOWN", NULL},
        [ACT_JOBS] = {"JOBS", jobs},
        [ACT_RESULTS_ACK] = {"RESULTS_ACK", results_ack},
        [ACT_CHECKPOINT_ACK] = {"CHECKPOINT_ACK", checkpoint_ack},
        [ACT_ASK_LOG] = {"LOG", ask_log},
        [ACT_REPLY_LOG] = {"LOG", reply_log},
        [ACT_ABANDON] = {"ABANDON", refs},
        [ACT_STOP_JOBS] = {"STOP", refs},
        [ACT_WORKER_ERROR] = {"ERROR", failure},
        [ACT_CLIENT_WELCOME] = {"WELCOME", welcome},
        [ACT_CLIENT_UNKNOWN] = {"UNKNOWN", NULL},
        [ACT_SUBMIT_ACK] = {"SUBMIT_ACK", submit_ack},
        [ACT_BUSY] = {"BUSY", busy},
        [ACT_DONE] = {"DONE", done},
        [ACT_CLIENT_ERROR] = {"ERROR", failure},
        [ACT_REPLY_CODE] = {"REPLY", reply_code},
        [ACT_REPLY_JOBS] = {"REPLY", reply_jobs},
        [ACT_REPLY_COUNT] = {"COUNT", reply_count},
        [ACT_REPLY_CANCELLED] = {"CANCELLED", reply_cancelled},
        [ACT_REPLY_QUEUES] = {"QUEUES", reply_queues},
        [ACT_REPLY_WORKERS] = {"WORKERS", reply_workers},
        [ACT_REPLY_STATS] = {"STATS", reply_queues},
        [ACT_REPLY_SNAPSHOT] = {"SNAPSHOT", reply_queues},
        [ACT_REPLY_PUT] = {"PUT", say_put},
        [ACT_REPLY_SCHEDULES] = {"SCHEDULES", say_schedules},
        [ACT_REPLY_ACTS] = {"ACTS", say_acts},
        [ACT_REPLY_FIRE] = {"FIRE", say_fire},
        [ACT_REPLY_STEPS] = {"STEPS", reply_steps},
        [ACT_ANSWER] = {"ANSWER", answer},
        [ACT_REPLY_DEFAULTS] = {"DEFAULTS", reply_defaults},
        [ACT_PUBLISH] = {"PUBLISH", publish},
        [ACT_UNSERVED] = {"UNSERVED", unserved},
        [ACT_OFFSET_IGNORED] = {"OFFSET_IGNORED", offset_ignored},
        [ACT_FATAL] = {"FATAL", failure},
    };
    if (!table[a->type].name)
        return;
    buf_printf(out, "%s %s", a->route ? n->route(n->ctx, a->route) : "broker", table[a->type].name);
    if (table[a->type].say)
        table[a->type].say(out, n, a);
}

void say_ignored(struct buf *out, const struct namer *n, const struct ignored *ignored)
{
    buf_printf(out, "why %s %s", ignored->route ? n->route(n->ctx, ignored->route) : "broker",
               event_name(ignored->event));
    if (ignored->id)
        job(out, n, ignored->id, ignored->run);
    buf_printf(out, ": %s", ignore_reason_text(ignored->why));
}

/* ---- operations ---- */

static void lane(struct buf *out, const struct namer *n, uint32_t lane_number, int priority)
{
    const struct lane *l = lane_at(n->core, lane_number);
    if (l)
        buf_printf(out, " %.*s/%.*s", SLICE_FMT(l->queue->name), SLICE_FMT(l->kind));
    else
        buf_printf(out, " lane%u", lane_number);
    if (priority >= 0)
        buf_printf(out, "/%d", priority);
}

static void op_lane(struct buf *out, const struct namer *n, const struct op *op)
{
    lane(out, n, op->lane.lane, -1);
}

static void op_queue(struct buf *out, const struct namer *n, const struct op *op)
{
    (void)n;
    buf_printf(out, " %.*s%s", SLICE_FMT(op->queue.name), op->queue.paused ? " paused" : "");
    if (op->queue.drop)
        buf_printf(out, " drop");
}

static void op_defaults(struct buf *out, const struct namer *n, const struct op *op)
{
    (void)n;
    one_default(out, op->defaults.row);
}

static void op_mark(struct buf *out, const struct namer *n, const struct op *op)
{
    lane(out, n, op->mark.lane, op->mark.priority);
    job(out, n, op->mark.seq, 0);
}

static void op_worker(struct buf *out, const struct namer *n, const struct op *op)
{
    buf_printf(out, " %s%s%s", n->session(n->ctx, op->worker.session),
               op->worker.drop ? " drop" : "", op->worker.lapsed ? " lapsed" : "");
    if (op->worker.drained)
        buf_printf(out, " drained");
}

static void op_client(struct buf *out, const struct namer *n, const struct op *op)
{
    buf_printf(out, " %s", n->session(n->ctx, op->client.session));
}

/* Which defaults the job got, or did not get. */
static void op_origins(struct buf *out, const char *of, uint32_t options)
{
    static const char *const keys[] = {
#define JOB_OPTION(key, ...) #key,
#include "proto/model/job_options.def"
    };
    for (uint32_t i = 0; i < JOB_OPTIONS; i++)
        if (options >> i & 1)
            buf_printf(out, " %s=%s's", keys[i], of);
}

static void op_submit(struct buf *out, const struct namer *n, const struct op *op)
{
    uint64_t first = op->submit.first_id, count = op->submit.count;
    bool row = elided(out, n, op->submit.count, first, first + 256 * (count - 1));
    for (uint32_t i = 0; !row && i < count; i++)
        job(out, n, first + 256 * (uint64_t)i, 0);
    if (op->submit.state != JOB_READY)
        buf_printf(out, " %s", job_state_name(op->submit.state));
    op_origins(out, "submit", op->submit.spec->of_submit);
    op_origins(out, "kind", op->submit.spec->of_kind);
    op_origins(out, "queue", op->submit.spec->of_queue);
    say_op_run(out, op);
}

static void op_update(struct buf *out, const struct namer *n, const struct op *op)
{
    const struct job_head *h = &op->update.head;
    static const char *const outcomes[ATTEMPT_OUTCOME_COUNT] = {
        "completed", "failed", "lost", "timeout", "snoozed", "released", "cancelled"};
    job(out, n, h->id, h->run);
    buf_printf(out, " %s%s", job_state_name(h->state), h->flags & JOB_SPENT ? " spent" : "");
    number(out, "failures", h->failures);
    number(out, "losses", h->losses);
    if (op->update.from_start)
        buf_printf(out, " from_start");
    if (h->state == JOB_SCHEDULED)
        number(out, "delay", h->delay_ms);
    if (op->update.attempt) {
        const char *outcome = outcomes[op->update.attempt->outcome];
        buf_printf(out, " attempt=%s", outcome);
        if (!slice_is(op->update.attempt->code, outcome))
            text(out, "code", op->update.attempt->code);
    }
}

static void op_end(struct buf *out, const struct namer *n, const struct op *op)
{
    for (uint32_t i = 0; i < op->end.count; i++) {
        const struct end_row *row = &op->end.rows[i];
        job(out, n, row->id, row->run);
        buf_printf(out, " %s",
                   row->state == JOB_STATE_COUNT ? "deleted" : job_state_name(row->state));
    }
}

static void op_done_taken(struct buf *out, const struct namer *n, const struct op *op)
{
    buf_printf(out, " %s %llu", n->session(n->ctx, op->done.session),
               (unsigned long long)op->done.number);
}

static void op_checkpoint(struct buf *out, const struct namer *n, const struct op *op)
{
    for (uint32_t i = 0; i < op->checkpoint.count; i++) {
        const struct checkpoint *c = &op->checkpoint.rows[i];
        job(out, n, c->id, c->run);
        buf_printf(out, "=%.*s", SLICE_FMT(c->value));
    }
}

static void op_step(struct buf *out, const struct namer *n, const struct op *op)
{
    const struct step_request *request = op->step.request;
    job(out, n, request->id, request->run);
    text(out, "", request->name);
    if (op->type == OP_STEP)
        buf_printf(out, " %s", request->run ? step_state_names[request->state] : "signal");
}

static void op_page(struct buf *out, const struct namer *n, const struct op *op)
{
    lane(out, n, op->page.lane, op->page.priority);
    if (op->page.after)
        buf_printf(out, " after %s", n->job(n->ctx, op->page.after));
}

static void op_jobs(struct buf *out, const struct namer *n, const struct op *op)
{
    for (uint32_t i = 0; i < op->jobs.count; i++)
        job(out, n, op->jobs.ids[i], 0);
}

static void op_args(struct buf *out, const struct namer *n, const struct op *op)
{
    job(out, n, op->update.head.id, 0);
}

static void op_stopped(struct buf *out, const struct namer *n, const struct op *op)
{
    job(out, n, op->stopped.id, 0);
    if (op->stopped.log.len)
        buf_printf(out, " log=%.*s", SLICE_FMT(op->stopped.log));
}

/* Operations that change something are in capitals. */
static void op_name(struct buf *out, uint8_t type)
{
#define WRITES(symbol, name) #symbol
#define READS(symbol, name)  #name
    static const char *const names[OP_TYPE_COUNT] = {
#define OP(symbol, name, access, answer) [OP_##symbol] = access(symbol, name),
#include "broker/model/ops.def"
    };
    buf_printf(out, "%s", type == OP_SCHEDULE_STATE ? "STATE" : names[type]);
}

void say_op(struct buf *out, const struct namer *n, const struct op *op)
{
    static void (*const more[OP_TYPE_COUNT])(struct buf *, const struct namer *,
                                             const struct op *) = {
        [OP_LANE] = op_lane,
        [OP_QUEUE] = op_queue,
        [OP_DEFAULTS] = op_defaults,
        [OP_MARK] = op_mark,
        [OP_WORKER] = op_worker,
        [OP_SUBMIT] = op_submit,
        [OP_UPDATE] = op_update,
        [OP_END] = op_end,
        [OP_STOPPED] = op_stopped,
        [OP_CHECKPOINT] = op_checkpoint,
        [OP_STEP] = op_step,
        [OP_STEPS] = op_step,
        [OP_DONE_TAKEN] = op_done_taken,
        [OP_PAGE] = op_page,
        [OP_ARGS] = op_args,
        [OP_JOBS] = op_jobs,
        [OP_CLIENT] = op_client,
        [OP_DONE] = op_client,
        [OP_CLIENT_DROP] = op_client,
        [OP_SCHEDULE] = say_op_schedule,
        [OP_SCHEDULE_STATE] = say_op_state,
        [OP_VERDICT] = say_op_verdict,
        [OP_LEDGER] = say_op_ledger,
    };
    op_name(out, op->type);
    if (more[op->type])
        more[op->type](out, n, op);
}

void say_batch(struct buf *out, const struct namer *n, const struct batch *b)
{
    buf_printf(out, "store %llu:", (unsigned long long)b->number);
    for (uint32_t i = 0; i < b->op_count; i++) {
        buf_printf(out, "%s ", i ? ";" : "");
        say_op(out, n, &b->ops[i]);
    }
}
