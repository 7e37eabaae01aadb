/* steps.c: durable steps, by what runs and senders of signals ask and are answered. An order to
 * begin from the start drops the rows at a time that cannot be seen, and so ends most rules. */
#include <stdio.h>

#include "client/lib/reply_fields.h"
#include "proto/model/step.h"
#include "tests/sim/oracle/inner.h"

#define NO_DEADLINE UINT64_MAX

/* A value or an error with which a run or a signal has asked to close a step. */
struct offer {
    struct offer *next;
    bool by_signal;
    uint8_t state;
    struct slice bytes; /* the value, or the error's code */
    unsigned chances;   /* its requests, except those that were refused, or had to be */
    bool accepted;      /* a signal with it was accepted */
    bool denied;        /* one was refused for good */
};

struct seen_step {
    struct seen_step *next;
    const struct seen_job *job;
    struct slice name;
    struct offer *offers;
    struct slice signals;            /* that a wait names, one per line */
    const struct seen_step *taker;   /* the wait that has returned this signal */
    struct slice row;                /* the newest that was answered; empty: none */
    uint64_t stored_at, closed_at;   /* the `step_frames` at which that was known; 0: it is not */
    uint64_t earliest_end_ms;        /* by the timeouts that runs have asked for */
    uint32_t opened_by;              /* the newest run that has asked to wait for it */
    bool signalled, signal_accepted; /* one has arrived; one was accepted as new */
};

struct seen_request {
    enum msg_type type;
    struct seen_job *job;
    struct seen_step *step; /* NULL: STEPS */
    struct offer *offer;    /* NULL: it closes nothing */
    uint32_t run;
    uint64_t arrived_at, arrived_wall_ms; /* when it first arrived: step_frames, wall clock */
    bool outdated;                        /* its run was over by then */
};

static _Noreturn void fail_step_promise(const struct oracle *o, enum promise promise,
                                        const struct seen_step *s, const char *what)
{
    fail_promise(o, promise, s->job->id, "step %.*s %s", SLICE_FMT(s->name), what);
}

static struct seen_step *find_or_add_step(struct oracle *o, struct seen_job *j, struct slice name)
{
    for (struct seen_step *s = j->steps; s; s = s->next)
        if (slice_eq(s->name, name))
            return s;
    struct seen_step *s = alloc_in_arena(o, sizeof *s);
    *s = (struct seen_step){j->steps, j, copy_to_arena(o, name), .earliest_end_ms = NO_DEADLINE};
    return j->steps = s;
}

static struct offer *find_or_add_proposed_outcome(struct oracle *o, struct seen_step *s,
                                                  struct offer like)
{
    for (struct offer *offer = s->offers; offer; offer = offer->next)
        if (offer->by_signal == like.by_signal && offer->state == like.state &&
            slice_eq(offer->bytes, like.bytes))
            return offer;
    struct offer *offer = alloc_in_arena(o, sizeof *offer);
    *offer = like;
    offer->next = s->offers;
    offer->bytes = copy_to_arena(o, like.bytes);
    return s->offers = offer;
}

/* ---- rows ---- */

static bool has_state(struct slice row, enum step_state state)
{
    return slice_is(field_text(row, "state"), step_state_names[state]);
}

static bool has_type(struct slice row, enum step_type type)
{
    return slice_is(field_text(row, "type"), step_type_names[type]);
}

static bool is_closed(struct slice row)
{
    return row.len && !has_state(row, STEP_OPEN);
}

static bool is_closed_by_time(struct slice row)
{
    return has_state(row, STEP_TIMEOUT) ||
           (has_type(row, STEP_SLEEP) && is_closed(row) &&
            field_time_ms(row, "ended_at") >= field_time_ms(row, "until"));
}

static struct slice error_code(struct slice row)
{
    return field_text(field_value(row, "error"), "code");
}

/* Returns the name of the signal that the wait has taken, or an empty slice. */
static struct slice taken_signal(struct slice row)
{
    struct field_list names = field_entries_of(field_value(row, "signals"));
    struct wire_reader reader;
    struct wire_token name;
    bool has_taken = is_closed(row) && !is_closed_by_time(row) && names.count == 1 &&
                     field_list_next(&names, &reader.left) && wire_read(&reader, &name) == 0;
    return has_taken ? name.bytes : SLICE_EMPTY;
}

/* Whether a signal that comes too late for this step may go to another wait. */
static bool may_pass_late_signal(const struct seen_step *s)
{
    for (const struct seen_step *wait = s->job->steps; wait; wait = wait->next)
        if (step_signals_include(wait->signals, s->name))
            return s->earliest_end_ms != NO_DEADLINE;
    return false;
}

/* Whether the step's row alone decides what becomes of its signals. */
static bool are_signals_judged(const struct seen_step *s)
{
    return !may_have_received_order(s->job, FROM_START) && !may_pass_late_signal(s);
}

/* The value of a sleep does not matter: any signal skips it. */
static bool row_matches_offer(struct slice row, const struct offer *offer)
{
    struct slice bytes = offer->state == STEP_DONE ? field_value(row, "result") : error_code(row);
    if (has_type(row, STEP_SLEEP))
        return offer->by_signal;
    return has_state(row, offer->state) && slice_eq(bytes, offer->bytes);
}

/* ---- requests ---- */

static struct seen_run *find_run_by_number(const struct seen_job *j, uint32_t number)
{
    struct seen_run *r = j->run;
    while (r->number != number)
        r = r->older;
    return r;
}

/* Whether a later run was handed out before that time. */
static bool has_later_run_granted_before(const struct seen_job *j, uint32_t run, uint64_t before_ms)
{
    for (const struct seen_run *r = j->run; r->number > run; r = r->older)
        if (r->granted_ms < before_ms)
            return true;
    return false;
}

static bool surely_has_earlier_origin(const struct seen_step *s, uint32_t run)
{
    char prefix[STEP_ORIGIN_BYTES];
    struct slice origin = field_text(s->row, "origin");
    size_t length = (size_t)snprintf(prefix, sizeof prefix, "%" PRIu32 ".", run);
    return origin.len >= length && memcmp(origin.data, prefix, length) != 0 &&
           !may_have_received_order(s->job, FROM_START);
}

static void record_step_write(struct oracle *o, struct seen_request *q, const struct msg_step *m)
{
    struct seen_step *s = q->step = find_or_add_step(o, q->job, m->name);
    struct seen_run *r = find_run_by_number(q->job, q->run);
    struct slice bytes = m->state == STEP_DONE ? m->value : m->code;
    if (m->state != STEP_OPEN)
        q->offer = find_or_add_proposed_outcome(
            o, s, (struct offer){.state = (uint8_t)m->state, .bytes = bytes});
    if (q->outdated)
        return;
    r->advanced |= m->type == STEP_CALL ? !surely_has_earlier_origin(s, q->run)
                                        : m->type != STEP_RUN || m->state != STEP_OPEN;
    r->began_last_try |= slice_is(m->code, STEP_CODE_LAST_TRY);
    s->signals = copy_to_arena(o, m->signals);
    if (m->type == STEP_RUN)
        return;
    if (m->timeout_ms)
        s->earliest_end_ms = min_u64(s->earliest_end_ms, now_ms(o) + m->timeout_ms);
    if (s->opened_by != q->run) {
        r->wait = s;
        r->wait_is_open = false;
    }
    s->opened_by = q->run;
}

static void record_signal(struct oracle *o, struct seen_request *q, const struct msg_signal *m)
{
    struct offer like = {.by_signal = true, .state = STEP_FAILED, .bytes = m->code};
    if (!m->code.len) {
        like.state = STEP_DONE;
        like.bytes = m->value.len ? m->value : slice_str("\xc3"); /* true */
    }
    q->step = find_or_add_step(o, q->job, m->name);
    q->step->signalled = true;
    q->offer = find_or_add_proposed_outcome(o, q->step, like);
}

void on_step_request(struct oracle *o, uint64_t connection, const struct msg *m)
{
    uint64_t number = connection << 32 | m->request;
    uint64_t id = m->type == MSG_SIGNAL ? m->signal.id
                  : m->type == MSG_STEP ? m->step.id
                                        : m->steps.id;
    struct seen_request *q = alloc_in_arena(o, sizeof *q);
    *q = (struct seen_request){.type = m->type,
                               .job = find_or_add_job(o, id),
                               .arrived_at = ++o->step_frames,
                               .arrived_wall_ms = *o->options.wall_ms};
    if (m->type != MSG_SIGNAL) {
        q->run = (uint32_t)(m->type == MSG_STEP ? m->step.run : m->steps.run);
        q->outdated = q->job->run->number > q->run || q->job->run->counted;
    }
    if (m->type == MSG_STEP)
        record_step_write(o, q, &m->step);
    if (m->type == MSG_SIGNAL)
        record_signal(o, q, &m->signal);
    if (q->offer && !q->outdated)
        q->offer->chances++;
    if (!idmap_get(&o->step_requests, number))
        assert_allocated(o, idmap_put(&o->step_requests, number, q) == 0);
}

/* ---- answers ---- */

/* Whether a run that had begun a last try has reported the error of this row. */
static bool has_error_of_run(const struct seen_step *s)
{
    for (const struct seen_run *r = s->job->run; r; r = r->older)
        if (r->began_last_try && r->detail.code.len && slice_eq(r->detail.code, error_code(s->row)))
            return true;
    return false;
}

static void check_and_record_taken_signal(const struct oracle *o, const struct seen_step *wait,
                                          struct seen_step *signal)
{
    bool sent = false;
    for (const struct offer *offer = signal->offers; offer; offer = offer->next)
        sent |= offer->by_signal && offer->chances && row_matches_offer(wait->row, offer);
    if (!sent || !step_signals_include(wait->signals, signal->name))
        fail_step_promise(o, PROMISE_SIGNAL, wait, "returns a signal that was not sent to it");
    if (signal->taker && signal->taker != wait && !may_have_received_order(wait->job, FROM_START))
        fail_step_promise(o, PROMISE_SIGNAL, wait, "returns a signal that another wait has taken");
    signal->taker = wait;
}

/* The offers and the closed row agree, whichever was answered first. */
static void check_offers_match_row(const struct oracle *o, const struct seen_step *s)
{
    bool closed = is_closed(s->row), sleeps = has_type(s->row, STEP_SLEEP);
    bool has_taken = taken_signal(s->row).len > 0;
    bool explained = !closed || has_taken || has_error_of_run(s) || is_closed_by_time(s->row) ||
                     (sleeps && o->clock_set);
    for (const struct offer *offer = s->offers; offer; offer = offer->next) {
        bool returned = closed && !has_taken && row_matches_offer(s->row, offer);
        explained |= returned && offer->chances;
        if (!are_signals_judged(s))
            continue;
        if (offer->accepted && closed && !returned)
            fail_step_promise(o, PROMISE_SIGNAL, s, "does not return a signal that was accepted");
        if (offer->denied && returned && !sleeps)
            fail_step_promise(o, PROMISE_SIGNAL, s, "returns a signal that was refused");
    }
    if (!explained && slice_is(error_code(s->row), "timeout"))
        fail_step_promise(o, PROMISE_TRIES, s, "has a timeout that no worker has reported");
    if (!explained)
        fail_step_promise(o, PROMISE_FENCING, s,
                          "is closed by a request that was refused, or had to be");
}

static void check_deadline_passed(const struct oracle *o, const struct seen_step *s)
{
    if (s->earliest_end_ms == NO_DEADLINE || (!o->clock_set && now_ms(o) < s->earliest_end_ms))
        fail_step_promise(o, PROMISE_SIGNAL, s, "times out before its deadline");
}

static bool is_field_equal(struct slice a, struct slice b, const char *key)
{
    return slice_eq(field_value(a, key), field_value(b, key));
}

static void check_step_row_may_change(const struct oracle *o, const struct seen_request *q,
                                      const struct seen_step *s, struct slice row)
{
    bool was_closed = s->closed_at && s->closed_at < q->arrived_at;
    if (was_closed && !is_closed(row))
        fail_step_promise(o, PROMISE_STEP_STAYS, s, "was closed, and is open or missing now");
    if (!row.len && s->stored_at && s->stored_at < q->arrived_at)
        fail_step_promise(o, PROMISE_STEP_STAYS, s, "is missing, and was stored before");
    if (is_closed(s->row) && is_closed(row) && !slice_eq(s->row, row))
        fail_step_promise(o, PROMISE_STEP_STAYS, s, "is closed in two different ways");
    if (s->row.len && row.len && !o->clock_set &&
        !(is_field_equal(s->row, row, "origin") && is_field_equal(s->row, row, "until")))
        fail_step_promise(o, PROMISE_STEP_STAYS, s, "has another origin or deadline than before");
}

static void check_and_record_row(struct oracle *o, const struct seen_request *q,
                                 struct seen_step *s, struct slice row)
{
    if (!may_have_received_order(q->job, FROM_START))
        check_step_row_may_change(o, q, s, row);
    if (!row.len)
        return;
    if (!slice_eq(s->row, row))
        s->row = copy_to_arena(o, row);
    s->stored_at = s->stored_at ? s->stored_at : o->step_frames;
    if (is_closed(row) && !s->closed_at)
        s->closed_at = o->step_frames;
    if (is_closed_by_time(row) && !o->clock_set)
        check_deadline_passed(o, s);
    if (taken_signal(row).len)
        check_and_record_taken_signal(o, s, find_or_add_step(o, q->job, taken_signal(row)));
    check_offers_match_row(o, s);
}

/* Empty if the array has none of this name. */
static struct slice find_step_row_by_name(struct slice array, struct slice name)
{
    struct field_list rows = field_entries_of(array);
    for (struct slice row; field_list_next(&rows, &row);)
        if (slice_eq(field_text(row, "name"), name))
            return row;
    return SLICE_EMPTY;
}

static void check_and_record_keys(const struct oracle *o, const struct seen_request *q,
                                  uint64_t keys)
{
    struct seen_job *j = q->job;
    if (q->run < j->keys_run)
        return;
    if (keys < j->keys || (keys > j->keys && !may_have_received_order(j, NEW_KEYS)))
        fail_promise(o, PROMISE_KEYS, j->id, "has the keys %" PRIu64 " after %" PRIu64, keys,
                     j->keys);
    j->keys = keys;
    j->keys_run = q->run;
}

static void check_and_record_rows(struct oracle *o, const struct seen_request *q, struct slice body)
{
    struct slice keys = find_step_row_by_name(body, slice_str(STEP_KEYS_NAME));
    uint32_t known = keys.len > 0;
    check_and_record_keys(o, q, field_number(keys, "result"));
    for (struct seen_step *s = q->job->steps; s; s = s->next) {
        struct slice row = find_step_row_by_name(body, s->name);
        known += row.len > 0;
        check_and_record_row(o, q, s, row);
    }
    if (known != field_entries_of(body).count)
        fail_promise(o, PROMISE_STEP_STAYS, q->job->id,
                     "has a step twice, or one that nobody named");
}

static void on_run_request_accepted(struct oracle *o, const struct seen_request *q,
                                    struct slice body)
{
    struct seen_job *j = q->job;
    struct seen_run *r = find_run_by_number(j, q->run);
    if (q->type == MSG_STEPS) {
        check_and_record_rows(o, q, body);
        return;
    }
    if (q->outdated || has_later_run_granted_before(j, q->run, now_ms(o)))
        fail_step_promise(o, PROMISE_FENCING, q->step, "is written by a run that is over");
    j->never_expires = true;
    r->wait_is_open |= r->wait == q->step && !is_closed(body);
    check_and_record_row(o, q, q->step, body);
}

static void check_step_refusal_is_justified(const struct oracle *o, const struct seen_request *q,
                                            int error)
{
    const struct seen_job *j = q->job;
    if (error == MUSTER_ESTATE && j->run->number == q->run && is_running(o, j) &&
        !may_have_received_order(j, CANCEL))
        fail_promise(o, PROMISE_LEASE, j->id, "refuses the steps of run %u", q->run);
    if (error == MUSTER_EINVAL && !(q->step && (q->step->signalled || q->step->signals.len)))
        fail_promise(o, PROMISE_STEP_STAYS, j->id, "has a step of a type that nobody gave it");
}

static void on_signal_accepted(struct oracle *o, const struct seen_request *q, bool is_new)
{
    struct seen_step *s = q->step;
    uint64_t until_ms = field_time_ms(s->row, "until");
    bool judged = is_new && are_signals_judged(s);
    if (judged && s->signal_accepted)
        fail_step_promise(o, PROMISE_SIGNAL, s, "accepts a second signal as new");
    if (judged && until_ms && until_ms < q->arrived_wall_ms && !o->clock_set)
        fail_step_promise(o, PROMISE_SIGNAL, s, "accepts a signal after its deadline");
    s->signal_accepted |= is_new;
    s->closed_at = s->closed_at ? s->closed_at : o->step_frames;
    q->offer->accepted = true;
}

static void on_signal_refused(const struct oracle *o, const struct seen_request *q, int error)
{
    q->offer->denied |=
        error == MUSTER_ECONFLICT || error == MUSTER_ETOOLATE || error == MUSTER_ESTATE;
    if (error == MUSTER_ETOOLATE)
        check_deadline_passed(o, q->step);
}

void on_step_reply(struct oracle *o, uint64_t connection, const struct msg *m)
{
    const struct seen_request *q = idmap_get(&o->step_requests, connection << 32 | m->request);
    if (!q)
        return;
    int error = m->reply.code.len ? err_parse(m->reply.code) : 0;
    o->step_frames++;
    if (error && q->offer && q->offer->chances && !q->outdated)
        q->offer->chances--;
    bool by_run = !q->offer || !q->offer->by_signal;
    if (by_run && error)
        check_step_refusal_is_justified(o, q, error);
    else if (by_run)
        on_run_request_accepted(o, q, m->reply.body);
    else if (error)
        on_signal_refused(o, q, error);
    else
        on_signal_accepted(o, q, !field_bool(m->reply.body, "duplicate", false));
    if (q->offer && q->offer->accepted && q->offer->denied && are_signals_judged(q->step))
        fail_step_promise(o, PROMISE_SIGNAL, q->step,
                          "has both accepted and refused the same signal");
    if (q->offer)
        check_offers_match_row(o, q->step);
}

/* ---- sleeping ---- */

/* The step for which its newest run has surely snoozed, or NULL. */
static const struct seen_step *awaited_step(const struct seen_job *j)
{
    bool snoozed = has_reported(j, OUTCOME_SNOOZED) && j->run->counted;
    return snoozed && j->run->wait_is_open ? j->run->wait : NULL;
}

static bool has_signal_arrived(const struct seen_step *wait)
{
    for (const struct seen_step *s = wait->job->steps; s; s = s->next)
        if (s->signalled && (s == wait || step_signals_include(wait->signals, s->name)))
            return true;
    return false;
}

bool may_be_woken(const struct oracle *o, const struct seen_job *j)
{
    const struct seen_step *s = j->run->wait;
    if (!s || j->run->outcome != OUTCOME_SNOOZED)
        return false;
    /* Without an answer that it is open, an earlier step of this run may be the one. */
    return !j->run->wait_is_open || has_signal_arrived(s) || now_ms(o) >= s->earliest_end_ms;
}

void check_shown_jobs_awake(const struct oracle *o, struct slice body)
{
    struct field_list jobs = field_entries_of(body);
    for (struct slice shown; field_list_next(&jobs, &shown);) {
        const struct seen_job *j = idmap_get(&o->jobs, field_job_id(shown));
        const struct seen_step *s = j ? awaited_step(j) : NULL;
        struct slice row =
            s ? find_step_row_by_name(field_value(shown, "steps"), s->name) : SLICE_EMPTY;
        if (is_closed(row) && !is_closed_by_time(row) && field_job_state(shown) == JOB_SCHEDULED &&
            field_time_ms(shown, "run_at") > *o->options.wall_ms && !o->clock_set)
            fail_step_promise(o, PROMISE_WAKES, s, "is closed, and the job is shown as asleep");
    }
}

void check_no_missed_signal(const struct oracle *o, const struct seen_job *j)
{
    const struct seen_step *s = awaited_step(j);
    if (s && has_signal_arrived(s))
        fail_step_promise(o, PROMISE_WAKES, s, "was signalled, and the job is still asleep");
}
