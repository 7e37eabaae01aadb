/* model.c: follows each job through the batches that are sealed and committed, and checks the
 * core's messages against that. */
#include "tests/sim/model/model.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/wire_read.h"
#include "tests/sim/model/model_batches.h"
#include "tests/sim/model/model_failures.h"
#include "tests/sim/model/model_flow.h"
#include "tests/sim/model/model_history.h"
#include "tests/sim/model/model_kinds.h"
#include "tests/sim/model/model_lifetime.h"
#include "tests/sim/model/model_retries.h"
#include "tests/sim/model/model_schedules.h"
#include "tests/sim/model/model_steps.h"

static void (*violation_handler)(const char *text);

void model_fail(const char *format, ...)
{
    char text[512];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    violation_handler(text);
    abort();
}

static unsigned long long ull(uint64_t value)
{
    return value;
}

void model_init(struct model *m, void (*on_violation)(const char *text), model_runs_fn *each_run)
{
    *m = (struct model){.each_run = each_run, .history_check = 1};
    violation_handler = on_violation;
    list_init(&m->unanswered);
    idmap_init(&m->jobs);
    strmap_init(&m->submits);
    list_init(&m->alive);
    list_init(&m->stopping);
    known_limits_init(&m->limits);
    model_schedules_init(m);
}

struct submit_key { /* a known_submit behind the key that it is found by */
    uint8_t bytes[SESSION_ID_BYTES + 8];
    struct known_submit submit;
};

void model_fini(struct model *m)
{
    size_t at = 0;
    for (struct known_job *j; (j = idmap_next(&m->jobs, &at, NULL));)
        free(j);
    at = 0;
    for (struct submit_key *k; (k = strmap_next(&m->submits, &at));)
        free(k);
    model_free_requests(m);
    idmap_fini(&m->jobs);
    strmap_fini(&m->submits);
    model_schedules_fini(m);
}

struct known_job *model_find_job(const struct model *m, uint64_t id)
{
    return idmap_get(&m->jobs, id);
}

static struct known_submit *find_or_add_submit(struct model *m, const uint8_t *session,
                                               uint64_t number)
{
    uint8_t key[SESSION_ID_BYTES + 8];
    memcpy(key, session, SESSION_ID_BYTES);
    memcpy(key + SESSION_ID_BYTES, &number, 8);
    struct submit_key *found = strmap_get(&m->submits, slice_of(key, sizeof key));
    if (!found) {
        found = calloc(1, sizeof *found);
        if (!found)
            model_fail("out of memory");
        memcpy(found->bytes, key, sizeof key);
        if (strmap_put(&m->submits, slice_of(found->bytes, sizeof key), found) != 0)
            model_fail("out of memory");
    }
    return &found->submit;
}

/* ---- sealed batches ---- */

void model_on_batch_sealed(struct model *m, const struct batch *b)
{
    for (uint32_t i = 0; i < b->op_count; i++) {
        const struct op *op = &b->ops[i];
        struct known_job *j = op->type == OP_UPDATE ? model_find_job(m, op->update.head.id) : NULL;
        if (j && op->update.head.run > j->sealed_run)
            j->sealed_run = op->update.head.run;
        for (uint32_t r = 0; op->type == OP_END && r < op->end.count; r++) {
            j = model_find_job(m, op->end.rows[r].id);
            if (!j)
                model_fail("job %llu ends and was never stored", ull(op->end.rows[r].id));
            if (j->sealed_end)
                model_fail("job %s ends twice", j->args);
            j->sealed_end = true;
        }
    }
}

void model_on_crash(struct model *m)
{
    size_t at = 0;
    for (struct known_job *j; (j = idmap_next(&m->jobs, &at, NULL));) {
        j->sealed_end = j->ended;
        j->sealed_run = j->run;
        j->overdue_ms = 0;
        j->reset_due = j->retry.seen_idle = false;
    }
    known_limits_on_crash(&m->limits, m->now_ms);
    model_batches_on_crash(m);
}

/* ---- committed batches ---- */

/* Args and checkpoints are texts in msgpack. */
static struct slice decode_msgpack_string(struct slice value)
{
    struct wire_token token;
    bool text = wire_read(&(struct wire_reader){value}, &token) == 0 && token.kind == WIRE_STR;
    return text ? token.bytes : slice_str("");
}

static struct known_job *add_job(struct model *m, const struct op *op, uint32_t at,
                                 struct slice args)
{
    struct known_job *j = calloc(1, sizeof *j);
    uint64_t id = op->submit.first_id + 256 * (uint64_t)at;
    if (!j)
        model_fail("out of memory");
    if (model_find_job(m, id))
        model_fail("id %llu is issued twice", ull(id));
    snprintf(j->args, sizeof j->args, "%.*s", SLICE_FMT(decode_msgpack_string(args)));
    j->args[strcspn(j->args, " ")] = '\0';
    j->args_hash = hash_bytes(args);
    j->id = j->seq = id;
    j->lane = op->submit.lane;
    j->run = j->sealed_run = 1;
    j->flags = op->submit.flags;
    j->priority = op->submit.priority;
    j->retain_for_ms = op->submit.spec->retain_for_ms;
    if (idmap_put(&m->jobs, id, j) != 0)
        model_fail("out of memory");
    model_batches_init_job(j, op->submit.spec);
    model_failures_init_job(j, op);
    model_flow_add_job(m, j, op, at);
    m->submitted++;
    return j;
}

static void on_schedule_run_committed(struct model *m, const struct op *op)
{
    model_on_fired_verdict_committed(m, op);
    if (op->result == 0)
        model_link_job_to_schedule(m, op, add_job(m, op, 0, op->submit.args));
}

static void on_submit_committed(struct model *m, const struct op *op)
{
    struct known_submit *s = find_or_add_submit(m, op->submit.session, op->submit.number);
    const uint8_t *args = op->submit.args.data;
    if (op->result != 0)
        return;
    if (s->committed)
        model_fail("SUBMIT %llu is carried out twice", ull(op->submit.number));
    for (uint64_t n = 1; op->submit.in_order && n < op->submit.number; n++)
        if (!find_or_add_submit(m, op->submit.session, n)->committed)
            model_fail("SUBMIT %llu is in order, and overtakes %llu", ull(op->submit.number),
                       ull(n));
    s->committed = true;
    s->first_id = op->submit.first_id;
    s->count = op->submit.count;
    uint64_t room = model_queue_room(m, op);
    for (uint32_t i = 0; i < op->submit.count; i++) {
        size_t len = slice_u32_at(op->submit.arg_lengths, i);
        s->outcomes[i] = op->submit.outcomes ? op->submit.outcomes[i] : SUBMIT_NEW;
        s->ids[i] = op->submit.ids ? op->submit.ids[i] : s->first_id + 256 * (uint64_t)i;
        if (s->outcomes[i] == (room ? SUBMIT_QUEUE_FULL : SUBMIT_NEW))
            model_fail("job %u of SUBMIT %llu is %s", i, ull(op->submit.number),
                       room ? "refused, and its queue has room for it" : "beyond max_waiting");
        room -= s->outcomes[i] == SUBMIT_NEW;
        model_batches_on_submit(m, op, i, s->outcomes[i], s->ids[i]);
        if (s->outcomes[i] == SUBMIT_NEW)
            add_job(m, op, i, slice_of(args, len));
        else if (s->outcomes[i] != SUBMIT_QUEUE_FULL)
            model_flow_on_merge(m, model_find_job(m, s->ids[i]), op, i, slice_of(args, len));
        model_lifetime_on_submit(m, op, i, s->outcomes[i], s->ids[i]);
        args += len;
    }
}

/* A job that its host cannot start is given back at no cost, up to three times in a row. After
 * that, it counts as a failure. */
static void track_give_backs_and_failures(struct known_job *j, const struct op *op)
{
    const struct job_head *h = &op->update.head;
    const struct attempt *a = op->update.attempt;
    bool fault = a && slice_is(a->code, "not_executable");
    bool adopted = j->flags & JOB_SPENT && h->run == j->run; /* its lost worker is back */
    bool revived =
        j->state == JOB_PARKED && h->state == JOB_READY && !(h->flags & JOB_SPENT) && !adopted;
    bool tried = a && a->started_ms && a->outcome != ATTEMPT_LOST;
    if (fault && a->outcome == ATTEMPT_RELEASED)
        j->given_back++;
    else if (fault && j->given_back < 3 && j->state != JOB_PARKED)
        model_fail("job %s fails by a host, after it was given back %u times", j->args,
                   j->given_back);
    else if (revived || (tried && !fault))
        j->given_back = 0;
    if (j->given_back > 3 || job_given_back(h) != j->given_back)
        model_fail("job %s was given back %u times, and is stored with %u", j->args, j->given_back,
                   job_given_back(h));
    if (op->update.cause != CAUSE_NONE && j->advanced) {
        /* The job has made progress, so the count starts again, but not for ever. */
        if ((uint64_t)h->forgiven + h->failures + h->losses <
            (uint64_t)j->max_attempts * ADVANCES_MAX)
            j->failures = 0;
        j->advanced = false;
    }
    uint32_t counted = h->flags & JOB_UNCOUNTED ? 0 : h->failures;
    if (fault && !(h->state == JOB_PARKED && j->uncounted) &&
        counted != j->failures + (a->outcome == ATTEMPT_FAILED))
        model_fail("job %s has %u failures after %u", j->args, counted, j->failures);
    j->failures = counted;
}

/* A failure that the framework retries makes the job failing, but never parks it or uses an
 * attempt. Another failure restarts the count, unless it parks the job. */
static void track_uncounted_failures(struct known_job *j, const struct op *op)
{
    const struct job_head *h = &op->update.head;
    const struct attempt *a = op->update.attempt;
    uint32_t uncounted = h->flags & JOB_UNCOUNTED ? h->failures : 0;
    bool failed = op->update.cause == CAUSE_FAILED, right;
    if (a && slice_is(a->code, RETRIED_CODE))
        right = failed && a->outcome == ATTEMPT_FAILED && h->state == JOB_SCHEDULED &&
                (uncounted ? uncounted == j->uncounted + 1 : h->failures == j->failures);
    else if (failed)
        right = uncounted == 0 || (h->state == JOB_PARKED && uncounted == j->uncounted + 1);
    else
        right = uncounted == 0 || uncounted == j->uncounted;
    if (!right || (failed && h->failures == 0))
        model_fail("job %s has %u failures, %u uncounted, after %u counted and %u uncounted",
                   j->args, h->failures, uncounted, j->failures, j->uncounted);
    j->uncounted = uncounted;
}

static void on_update_committed(struct model *m, const struct op *op)
{
    const struct job_head *h = &op->update.head;
    struct known_job *j = model_find_job(m, h->id);
    if (!j)
        model_fail("job %llu changes and was never stored", ull(h->id));
    if (op->result != 0 || j->ended)
        model_fail("job %s changes after its end: %s", j->args, err_code(op->result));
    if (h->run < j->run)
        model_fail("job %s: run %u comes after %u", j->args, h->run, j->run);
    if (h->run == j->run && j->flags & JOB_SPENT && !(h->flags & JOB_SPENT) &&
        j->granted_run != h->run)
        model_fail("job %s: run %u is taken back by a session that never had it", j->args, h->run);
    track_uncounted_failures(j, op);
    track_give_backs_and_failures(j, op);
    if (op->update.attempt && op->update.attempt->outcome == ATTEMPT_TIMEOUT)
        j->timeout_ms = 0; /* a clock may have jumped; the oracle judges whether it is too early */
    model_retries_on_update(m, j, op);
    if ((j->state == JOB_PARKED) != (h->state == JOB_PARKED))
        model_set_overlap_by_parking(m, j, h->state == JOB_PARKED);
    model_failures_on_update(m, j, h);
    model_flow_on_update(m, j, op);
    model_steps_on_update(j, op);
    if (op->update.from_start)
        j->checkpoint = 0;
    j->run = h->run;
    j->flags = h->flags;
}

static void record_committed_checkpoint(const struct model *m, const struct checkpoint *c)
{
    struct known_job *j = model_find_job(m, c->id);
    if (!j)
        return;
    uint32_t value = model_checkpoint_value(c->run, c->number);
    j->retry.may_have_checkpoint = true;
    j->retry.has_checkpoint |= c->known;
    if (c->known && value != j->committed_checkpoint)
        j->advanced = true;
    if (value > j->committed_checkpoint)
        j->committed_checkpoint = value;
}

static void on_end_committed(struct model *m, const struct end_row *row)
{
    struct known_job *j = model_find_job(m, row->id);
    if (!j || j->ended)
        model_fail("job %llu ends twice, or without having been stored", ull(row->id));
    if (row->run != j->run)
        model_fail("job %s ends in run %u, but its last is %u", j->args, row->run, j->run);
    if (row->state == JOB_COMPLETED && (j->reported_run != row->run || j->granted_run != row->run))
        model_fail("job %s completes in run %u; granted %u, reported %u", j->args, row->run,
                   j->granted_run, j->reported_run);
    model_retries_on_end(m, j, row);
    model_failures_on_end(m, j, row);
    model_check_and_unlist_ended(m, j, row);
    model_batches_on_end(m, j, row);
    model_lifetime_on_end(j, row);
    model_history_on_end(m, j);
    j->ended = true;
    j->state = row->state == JOB_STATE_COUNT ? JOB_CANCELLED : row->state;
    m->ended++;
}

void model_on_batch_committed(struct model *m, const struct batch *b)
{
    m->batch = b->number;
    m->batch_wall_ms = b->wall_ms;
    m->batch_smooth_ms = b->wall_ms + (uint64_t)b->smooth_ahead_ms;
    m->disk_full = b->refuse;
    for (uint32_t i = 0; i < b->op_count; i++) {
        const struct op *op = &b->ops[i];
        model_update_stopping_and_releasable(m, op);
        model_lifetime_check_read(m, op);
        if (op->type == OP_SUBMIT && op->submit.verdict)
            on_schedule_run_committed(m, op);
        else if (op->type == OP_SUBMIT && op->submit.failed.id)
            model_check_and_record_handler(m, op, add_job(m, op, 0, SLICE_EMPTY));
        else if (op->type == OP_SUBMIT)
            on_submit_committed(m, op);
        else if (op->type == OP_SCHEDULE && op->schedule.schedule)
            model_on_schedule_committed(m, op);
        else if (op->type == OP_SCHEDULE_STATE)
            model_on_schedule_state_committed(m, op);
        else if (op->type == OP_VERDICT)
            model_on_verdict_committed(m, op);
        else if (op->type == OP_UPDATE)
            on_update_committed(m, op);
        else if (op->type == OP_STEP)
            model_steps_on_write(m, op);
        else if (op->type == OP_LANE)
            model_record_lane_names(m, op);
        else if (op->type == OP_UNBLOCK)
            model_flow_on_unblock(m, op);
        else if (op->type == OP_BATCH_CANCEL)
            model_batches_on_cancel(m, op->batch_cancel.name);
        for (uint32_t r = 0; op->type == OP_CHECKPOINT && r < op->checkpoint.count; r++)
            record_committed_checkpoint(m, &op->checkpoint.rows[r]);
        for (uint32_t r = 0; op->type == OP_END && r < op->end.count; r++)
            on_end_committed(m, &op->end.rows[r]);
        if (op->type == OP_MARK && op->mark.lane < MODEL_LANES) {
            uint64_t *mark = &m->marks[op->mark.lane][op->mark.priority];
            if (op->mark.seq < *mark)
                model_fail("the mark of lane %u goes back", op->mark.lane);
            *mark = op->mark.seq;
        }
    }
    model_failures_check_commit(m);
    model_check_no_run_is_owed(m);
    model_flow_finish_batch(m, b);
    model_kinds_check_batch(m, b);
}

/* ---- what the core sends ---- */

static uint32_t parse_checkpoint(struct slice text)
{
    uint32_t value = 0;
    for (size_t i = 0; i < text.len; i++)
        value = value * 10 + text.data[i] - '0';
    return value;
}

/* An acknowledged checkpoint of the job's last run must be durable. One of an older run may have
 * been dropped. */
void model_on_checkpoint_acked(struct model *m, const struct action *a, uint64_t key)
{
    for (size_t i = 0; i < a->checkpoint.ids.len / 8; i++) {
        struct known_job *j = model_find_job(m, slice_u64_at(a->checkpoint.ids, i));
        uint32_t run = slice_u32_at(a->checkpoint.runs, i);
        uint32_t value = model_checkpoint_value(run, slice_u32_at(a->checkpoint.numbers, i));
        if (!j || j->ended || j->run != run || j->granted_to != key || value <= j->checkpoint)
            continue;
        if (value > j->committed_checkpoint)
            model_fail("checkpoint %u of job %s is acknowledged before its commit", value, j->args);
        j->checkpoint = value;
    }
}

void model_on_job_sent(struct model *m, const struct core *core, const struct job *job,
                       uint64_t key)
{
    struct job_grant g;
    core_job_grant(core, job, &g);
    struct known_job *j = model_find_job(m, g.id);
    if (!j)
        model_fail("job %llu is handed out before it is stored", ull(g.id));
    if (j->ended || j->sealed_end)
        model_fail("job %s is handed out after its end", j->args);
    if (j->run != g.run || j->sealed_run > g.run)
        model_fail("job %s is handed out under run %u; committed %u, sealed %u", j->args, g.run,
                   j->run, j->sealed_run);
    if (j->state != JOB_READY || j->flags & JOB_SPENT)
        model_fail("job %s is handed out in state %s%s", j->args, job_state_name(j->state),
                   j->flags & JOB_SPENT ? " and spent" : "");
    if (j->unique != NO_NAME && !j->start_stored)
        model_fail("unique job %s is handed out, and its start is not stored", j->args);
    if (j->seq > m->marks[j->lane][j->priority])
        model_fail("job %s is handed out beyond the durable mark", j->args);
    if ((g.nominal_ms != 0) != (j->schedule != 0) || g.nominal_ms != j->nominal_ms ||
        (j->schedule &&
         !slice_eq(g.schedule, slice_str(model_find_schedule(m, j->schedule)->name))))
        model_fail("job %s is handed out as a run of %.*s at %llu", j->args, SLICE_FMT(g.schedule),
                   ull(g.nominal_ms));
    if (hash_bytes(g.args) != j->args_hash)
        model_fail("job %s is handed out with the args of another: %.*s", j->args,
                   SLICE_FMT(g.args));
    if (parse_checkpoint(decode_msgpack_string(g.checkpoint)) < j->checkpoint)
        model_fail("job %s is handed out with checkpoint %.*s, and %u was acknowledged", j->args,
                   SLICE_FMT(decode_msgpack_string(g.checkpoint)), j->checkpoint);
    j->granted_run = g.run;
    j->granted_to = key;
}

void model_on_result(struct model *m, uint64_t id, uint32_t run, uint64_t key)
{
    struct known_job *j = model_find_job(m, id);
    if (j && j->granted_run == run && j->granted_to == key)
        j->reported_run = run;
}

void model_on_result_acked(struct model *m, uint64_t id, uint32_t run, uint64_t key)
{
    const struct known_job *j = model_find_job(m, id);
    if (!j)
        model_fail("a result of job %llu is acknowledged, which was never stored", ull(id));
    m->acked_results++;
    if (j->granted_to != key || j->granted_run != run)
        return; /* the broker ignores the result of an older run */
    if (!j->ended && j->run <= run && j->state != JOB_PARKED)
        model_fail("the result of job %s, run %u, is acknowledged, but not stored", j->args, run);
}

void model_on_submit_acked(struct model *m, const uint8_t *session, const struct action *a)
{
    const struct known_submit *s = find_or_add_submit(m, session, a->submit_ack.number);
    if (!s->committed)
        model_fail("SUBMIT %llu is acknowledged, but not stored", ull(a->submit_ack.number));
    if (s->count != a->submit_ack.count)
        model_fail("SUBMIT %llu is acknowledged with %u jobs, not %u", ull(a->submit_ack.number),
                   a->submit_ack.count, s->count);
    for (uint32_t i = 0; i < s->count; i++) {
        uint64_t id =
            a->submit_ack.ids ? a->submit_ack.ids[i] : a->submit_ack.first_id + 256 * (uint64_t)i;
        uint8_t outcome = a->submit_ack.outcomes ? a->submit_ack.outcomes[i] : SUBMIT_NEW;
        if (id != s->ids[i] || outcome != s->outcomes[i])
            model_fail("SUBMIT %llu: job %u is acknowledged as %llu/%u, not %llu/%u",
                       ull(a->submit_ack.number), i, ull(id), outcome, ull(s->ids[i]),
                       s->outcomes[i]);
    }
}

void model_on_done(struct model *m, const struct done_row *row)
{
    const struct known_job *j = model_find_job(m, row->id);
    if (!j)
        model_fail("the end of job %llu is told, which was never stored", ull(row->id));
    if (row->state == JOB_PARKED ? j->run == 1 && !(j->flags & JOB_LOSS_PARKED) && !j->ended
                                 : !j->ended || j->state != row->state)
        model_fail("job %s is told to be %s, and is not", j->args, job_state_name(row->state));
}

void model_on_feed_event(struct model *m, const struct action *a)
{
    static const uint8_t ends[TOPIC_COUNT] = {[TOPIC_JOB_COMPLETED] = JOB_COMPLETED,
                                              [TOPIC_JOB_CANCELLED] = JOB_CANCELLED,
                                              [TOPIC_JOB_EXPIRED] = JOB_EXPIRED};
    model_check_schedule_event(m, a);
    /* The event of a skipped run names the job that was in its way. That job may not have been
     * stored yet, and may have been refused since. */
    if (a->event.id == 0 || a->event.topic == TOPIC_SCHEDULE_SKIPPED)
        return;
    const struct known_job *j = model_find_job(m, a->event.id);
    if (!j)
        model_fail("the feed tells of job %llu, which was never stored", ull(a->event.id));
    uint8_t end = ends[a->event.topic];
    if (end && (!j->ended || j->state != end))
        model_fail("the feed tells that job %s is %s, and that is not stored", j->args,
                   job_state_name(end));
    /* A loss may have been taken back by its session in the same commit. */
    bool failed = a->event.topic == TOPIC_JOB_FAILED || a->event.topic == TOPIC_JOB_PARKED;
    if (failed && !j->ended && j->run == 1 && j->state != JOB_PARKED)
        model_fail("the feed tells that job %s failed, and nothing of that is stored", j->args);
}

void model_on_job_shown(struct model *m, const struct job_view *v)
{
    const struct known_job *j = model_find_job(m, v->id);
    if (!j || v->error == MUSTER_ENOTFOUND)
        return;
    bool terminal = v->error == MUSTER_EGONE || v->head.state == JOB_COMPLETED ||
                    v->head.state == JOB_CANCELLED || v->head.state == JOB_EXPIRED;
    if (terminal && !j->ended)
        model_fail("job %s is shown as ended, and that is not stored", j->args);
}
