/* ops_steps.c: the operations on durable steps: runs write their steps, signals close them, and
 * jobs sleep and wake up.
 *
 * Only the store decides when a job wakes, so a snooze and a signal cannot miss each other:
 * whichever comes second sees the first, and makes the job due in the same commit. */
#include "broker/store/ops/job_steps.h"
#include "broker/store/tables/steps.h"
#include "broker/store/tables/value_hash.h"
#include "proto/base/text/words.h"
#include "proto/base/wire_read.h"

/* One request, and what has been read for it. */
struct step_edit {
    struct store *s;
    struct op *op;
    const struct step_request *request;
    struct page *page;
    struct record job;
    struct lane *lane;
    bool has_row;
    struct step_totals totals;
    struct step *step;  /* allocated in `page`; its number is 0 if it is not stored yet */
    bool copies_signal; /* its value has been admitted already, in the row of a signal */
};

/* Answers the request with an error. That is not an error of the store, so this returns 0. */
static int refuse_step_request(struct step_edit *x, int result, const char *why)
{
    x->op->result = result;
    x->op->step.why = why;
    return 0;
}

static bool may_access(const struct step_edit *x, struct slice queue)
{
    return access_covers(x->op->access, queue);
}

/* ---- finding the job ---- */

static int fetch_job_from_band(struct step_edit *x, uint32_t lane, uint8_t priority)
{
    uint64_t id = x->request->id; /* also the sequence number of a job without a row by ID */
    const struct job_head place = {.id = id, .seq = id, .lane = lane, .priority = priority};
    return job_fetch(x->s, &place, &x->job, &x->has_row);
}

static int find_job_in_all_lanes(struct step_edit *x)
{
    size_t at = 0;
    int error = MUSTER_ENOTFOUND;
    for (const struct lane *lane; (lane = idmap_next(&x->s->lanes, &at, NULL)) != NULL;) {
        for (uint8_t p = 0; p < PRIORITY_COUNT && error == MUSTER_ENOTFOUND; p++)
            if (!lane->dropped && lane->priorities & 1u << p)
                error = fetch_job_from_band(x, lane->number, p);
    }
    return error;
}

/* Returns MUSTER_ENOTFOUND unless the job is alive and in a queue that the sender may access. */
static int find_job(struct step_edit *x)
{
    struct key k;
    int error = fetch_job_from_band(x, x->op->step.lane, x->op->step.priority);
    if (error == MUSTER_ENOTFOUND && x->request->run == 0)
        error = find_job_in_all_lanes(x);
    if (!error)
        error = lane_of_record(x->s, x->job.head.lane, TABLE_JOB, key_u64(&k, x->request->id),
                               &x->lane);
    return error || may_access(x, x->lane->queue_name) ? error : MUSTER_ENOTFOUND;
}

/* Finds the job of a run, or refuses the request. The core has already checked the run of a job
 * that it has in memory. Any other job can only be running if its last run was lost. */
static int find_running_job_or_refuse(struct step_edit *x)
{
    const struct job_head *head = &x->job.head;
    int error = find_job(x);
    if (error && error != MUSTER_ENOTFOUND)
        return error;
    bool runs = !error && head->run == x->request->run && head->state != JOB_SCHEDULED &&
                (x->op->step.known || head->flags & JOB_SPENT);
    return runs ? 0 : refuse_step_request(x, MUSTER_ESTATE, STEP_NOT_RUNNING_TEXT);
}

/* ---- changing the job ---- */

static int write_job_head(struct step_edit *x, const struct job_head *head)
{
    struct store *s = x->s;
    struct record *job = &x->job;
    bool moves = !x->has_row || head->due_ms != job->head.due_ms;
    int error = moves ? place_leave_any(s, x->lane, &job->head, x->has_row) : 0;
    if (!error)
        error = job_put(s, head, &job->spec, job->args);
    if (!error && moves)
        error = place_enter(s, x->lane, head, 0);
    if (!error && (job->spec.expires_ms || head->begun_ms))
        error = deadlines_add(s, head, &job->spec);
    return error;
}

/* Puts the woken job's record into the answer, because the core may not have the job in memory. */
static int add_woken_job_to_answer(struct step_edit *x, const struct job_head *head)
{
    struct record *woken = page_alloc(x->page, sizeof *woken);
    if (!woken)
        return store_nomem(x->s);
    *woken = (struct record){.head = *head, .spec = x->job.spec};
    page_spec(x->page, &woken->spec);
    x->op->step.woken = woken;
    return 0;
}

/* Call this after a step has been written. A job that has begun its steps no longer expires. */
static int update_job_after_step(struct step_edit *x)
{
    struct job_head head = x->job.head;
    bool ends_expiry = x->request->run > 0 && x->job.spec.expires_ms;
    bool wakes = head.flags & JOB_ASLEEP && slice_eq(x->totals.awaited, x->step->name);
    head.flags |= JOB_STEPS | JOB_HAS_ROW;
    if (ends_expiry)
        x->job.spec.expires_ms = 0;
    if (wakes)
        steps_wake_job(x->s, &head);
    if (head.flags == x->job.head.flags && !ends_expiry)
        return 0;
    int error = write_job_head(x, &head);
    return error || !wakes ? error : add_woken_job_to_answer(x, &head);
}

/* ---- changing the step ---- */

/* Reads the step, or prepares a new one. */
static int load_or_init_step(struct step_edit *x)
{
    const struct step_request *r = x->request;
    uint64_t now_ms = x->s->now_ms;
    int error = step_totals_get(x->s, &x->job.head, x->page, &x->totals);
    if (!error)
        error = step_get(x->s, r->id, r->name, x->page, x->step);
    if (error != MUSTER_ENOTFOUND)
        return error;
    *x->step = (struct step){.name = r->name,
                             .type = r->type,
                             .first_run = r->run,
                             .started_ms = now_ms > r->took_ms ? now_ms - r->took_ms : now_ms};
    if (r->type != STEP_RUN && r->timeout_ms != STEP_NO_TIMEOUT)
        x->step->deadline_ms = x->s->smooth_ms + r->timeout_ms;
    return 0;
}

static bool has_timed_out(const struct step_edit *x)
{
    return step_is_open_wait(x->step) && step_left_ms(x->s, x->step) == 0;
}

/* Closes a step whose deadline has passed. For a sleep, that is success, and not a timeout. */
static void close_timed_out_step(struct step_edit *x)
{
    x->step->state = x->step->type == STEP_SLEEP ? STEP_DONE : STEP_TIMEOUT;
    x->step->ended_ms = x->s->now_ms;
}

static void set_outcome(struct step_edit *x, uint8_t state, struct slice value, struct slice code,
                        struct slice message)
{
    struct step *step = x->step;
    step->state = state;
    step->ended_ms = state == STEP_OPEN ? 0 : x->s->now_ms;
    step->value = value;
    step->value_bytes = (uint32_t)value.len;
    step->code = code;
    step->message = message;
}

static void copy_outcome_to_step(struct step_edit *x)
{
    const struct step_request *r = x->request;
    set_outcome(x, r->state, r->value, r->code, r->message);
}

/* Writes a step that was open or new, and so had no value before. Refuses the request if the step
 * exceeds the job's limits. */
static int save_step(struct step_edit *x)
{
    struct step_totals *totals = &x->totals;
    uint64_t space_before = step_totals_bytes(totals);
    if (x->step->number == 0 && totals->count == STEPS_MAX)
        return refuse_step_request(
            x, MUSTER_ETOOBIG,
            "a job can have at most 1,000 steps; split the work across several jobs");
    bool has_new_value = x->step->value.len > 0 && !x->copies_signal;
    if (has_new_value && totals->value_bytes + x->step->value.len > x->request->max_bytes)
        return refuse_step_request(
            x, MUSTER_ETOOBIG,
            "a job's step values can total at most 4 MiB (or max-payload, if that is more); store "
            "large data elsewhere, and return its name");
    if (x->step->number == 0)
        x->step->number = ++totals->count;
    totals->value_bytes += x->step->value.len;
    if (step_is_open_wait(x->step))
        totals->awaited = x->step->name;
    int error = step_totals_put(x->s, x->request->id, totals);
    if (!error)
        error = step_put(x->s, x->request->id, x->step);
    if (!error && x->job.head.state == JOB_PARKED)
        error = place_grow_parked(x->s, x->lane, x->request->id,
                                  step_totals_bytes(totals) - space_before);
    return error ? error : update_job_after_step(x);
}

/* ---- waits that name their signals ---- */

static const struct step *find_step(const struct step_list *list, struct slice name)
{
    for (uint32_t i = 0; i < list->count; i++)
        if (slice_eq(list->steps[i].name, name))
            return &list->steps[i];
    return NULL;
}

static const struct step *find_wait_that_took(const struct step_list *list, struct slice signal)
{
    for (uint32_t i = 0; i < list->count; i++)
        if (list->steps[i].signal_hash && slice_eq(list->steps[i].signals, signal))
            return &list->steps[i];
    return NULL;
}

/* Sets *ret to the earliest of `names` that has come and is not taken, or to NULL. Returns what is
 * wrong with the names, or NULL. */
static const char *choose_signal(const struct step_list *list, struct slice names,
                                 const struct step **ret)
{
    bool all_taken = true;
    *ret = NULL;
    for (struct slice name; line_take(&names, &name);) {
        const struct step *signal = find_step(list, name);
        if (signal && (signal->type != STEP_WAIT || signal->signals.len))
            return "one of its signals has the name of another step; rename one of them";
        if (find_wait_that_took(list, name))
            continue;
        all_taken = false;
        if (signal && signal->signal_hash && (!*ret || signal->number < (*ret)->number))
            *ret = signal;
    }
    return all_taken ? "the signal was already consumed by an earlier wait, and a job gets each "
                       "signal only once; use a unique signal name for each wait"
                     : NULL;
}

/* deadline_ms is on the smooth clock and ended_ms on the wall clock, so compare their ages. */
static bool came_before_deadline(const struct step_edit *x, const struct step *signal)
{
    return signal->ended_ms + x->s->smooth_ms < x->step->deadline_ms + x->s->now_ms;
}

/* Closes the wait if one of its signals has come before it, or while the job waited for another
 * step. */
static int take_earliest_signal(struct step_edit *x)
{
    struct step_list list;
    struct step *wait = x->step;
    const struct step *signal;
    int error = steps_read(x->s, &x->job.head, SIZE_MAX, x->page, &list);
    if (error)
        return error;
    const char *wrong = choose_signal(&list, wait->signals, &signal);
    bool is_late = wait->number > 0 && has_timed_out(x);
    if (wrong && !is_late)
        return refuse_step_request(x, MUSTER_EINVAL, wrong);
    if (wrong || !signal || (is_late && !came_before_deadline(x, signal)))
        return 0;
    x->copies_signal = true;
    set_outcome(x, signal->state, signal->value, signal->code, signal->message);
    wait->signals = signal->name;
    wait->signal_hash = signal->signal_hash;
    return 0;
}

/* ---- the write of a run ---- */

/* A signal that comes first makes a closed wait, which also skips a sleep of that name. */
static bool is_step_type_compatible(const struct step *step, enum step_type type)
{
    bool skips = type == STEP_SLEEP && step->type == STEP_WAIT && step->state != STEP_OPEN;
    return step->type == type || skips;
}

/* Repeating an interrupted try, or reopening a step that was given up, is not a new try. */
static bool is_new_try(const struct step *step, uint32_t run)
{
    return step->type == STEP_RUN && step->last_run != run && !step_is_trying(step) &&
           !slice_is(step->code, STEP_CODE_GIVEN_UP);
}

static int write_step_for_run(struct step_edit *x)
{
    struct step *step = x->step;
    int error = find_running_job_or_refuse(x);
    if (!error && !x->op->result)
        error = load_or_init_step(x);
    if (error || x->op->result)
        return error;
    if (!is_step_type_compatible(step, x->request->type))
        return refuse_step_request(x, MUSTER_EINVAL,
                                   "the job already has a signal or a step of another type with "
                                   "this name; rename the step");
    /* A closed step stays as it is, but the job is updated: if only signals came before, it still
     * has its expiry. */
    if (step->state != STEP_OPEN)
        return update_job_after_step(x);
    if (is_new_try(step, x->request->run))
        step->tries++;
    step->last_run = x->request->run;
    step->signals = x->request->signals;
    if (step->signals.len)
        error = take_earliest_signal(x);
    if (error || x->op->result)
        return error;
    if (has_timed_out(x))
        close_timed_out_step(x);
    else if (!step->signal_hash)
        copy_outcome_to_step(x);
    step->left_ms = step_left_ms(x->s, step);
    return save_step(x);
}

/* ---- signals ---- */

/* Hashes a signal, so that a repetition can be recognized. The hash is never 0. For a failure, only
 * its code counts. */
static int hash_signal(struct step_edit *x, uint64_t *ret)
{
    const struct step_request *r = x->request;
    if (value_hash(r->state == STEP_DONE ? r->value : r->code, r->state, ret) != 0)
        return store_nomem(x->s);
    *ret |= 1;
    return 0;
}

/* Answers a signal for a step that it cannot change. */
static int answer_signal_without_change(struct step_edit *x, const struct step *step, uint64_t hash)
{
    if (step->signals.len && slice_eq(step->name, x->request->name))
        return refuse_step_request(x, MUSTER_ECONFLICT,
                                   "it is waiting for signals with other names; send one of those");
    x->op->step.duplicate = step->signal_hash == hash;
    if (x->op->step.duplicate)
        return 0;
    if (step->type == STEP_RUN)
        return refuse_step_request(x, MUSTER_ECONFLICT,
                                   "this step runs code and does not accept signals");
    if (step->signal_hash)
        return refuse_step_request(x, MUSTER_ECONFLICT,
                                   "it has already received a signal with a different value");
    return refuse_step_request(x, MUSTER_ETOOLATE, "the wait timed out before the signal arrived");
}

/* A sender whose answer was lost repeats the signal, and the job may have ended meanwhile. */
static int answer_signal_for_ended_job(struct step_edit *x, uint64_t hash)
{
    struct store *s = x->s;
    struct history_peek job;
    struct step_list list;
    int error = history_peek_id(s, x->request->id, &job);
    if (error && error != MUSTER_ENOTFOUND)
        return error;
    if (error || !may_access(x, job.queue))
        return refuse_step_request(
            x, x->request->id <= s->id_high_new ? MUSTER_EGONE : MUSTER_ENOTFOUND, NULL);
    error = steps_unpack(s, job.steps, 0, x->page, &list);
    const struct step *taker = find_wait_that_took(&list, x->request->name);
    const struct step *step = taker ? taker : find_step(&list, x->request->name);
    if (!error && step && step->state != STEP_OPEN)
        return answer_signal_without_change(x, step, hash);
    return error ? error
                 : refuse_step_request(x, MUSTER_ESTATE,
                                       "the job has ended and no longer accepts signals");
}

static bool is_array(struct slice value)
{
    struct wire_reader reader = {value};
    struct wire_token token;
    return wire_read(&reader, &token) == 0 && token.kind == WIRE_ARRAY;
}

static int close_step_by_signal(struct step_edit *x, uint64_t hash)
{
    if (x->s->refuse)
        return refuse_step_request(x, x->s->refuse,
                                   "the broker's disk is nearly full; send the signal later");
    copy_outcome_to_step(x);
    x->step->signal_hash = hash;
    return save_step(x);
}

/* Gives the signal to the job's wait, if that names it and has time left. It becomes x->step. */
static int pass_signal_to_wait(struct step_edit *x, uint64_t hash)
{
    const struct step *awaited;
    int error = step_read_awaited(x->s, &x->job.head, x->page, &awaited);
    if (error || !awaited || awaited->state != STEP_OPEN || step_left_ms(x->s, awaited) == 0 ||
        !step_signals_include(awaited->signals, x->request->name))
        return error;
    *x->step = *awaited;
    x->step->signals = x->request->name;
    return close_step_by_signal(x, hash);
}

/* The wait with the signal's own name has timed out. But a later wait may name that signal, and
 * then is the only step that has it. */
static int apply_late_signal(struct step_edit *x, uint64_t hash)
{
    struct step_list list;
    int error = steps_read(x->s, &x->job.head, 0, x->page, &list);
    const struct step *taker = find_wait_that_took(&list, x->request->name);
    if (!error && !taker)
        error = pass_signal_to_wait(x, hash);
    bool passed = x->step->signals.len > 0;
    return error || passed ? error : answer_signal_without_change(x, taker ? taker : x->step, hash);
}

static int apply_signal(struct step_edit *x)
{
    uint64_t hash = 0;
    int error = hash_signal(x, &hash);
    if (!error)
        error = find_job(x);
    if (error == MUSTER_ENOTFOUND)
        return answer_signal_for_ended_job(x, hash);
    if (!error)
        error = load_or_init_step(x);
    /* After a retry from the start, the results of an earlier call must not close the new one. */
    if (!error && x->request->origin.len && !step_has_origin(x->step, x->request->origin))
        return refuse_step_request(x, MUSTER_ECONFLICT,
                                   "the job has no step with this name and origin");
    if (!error && x->step->signals.len)
        return answer_signal_without_change(x, x->step, hash);
    if (!error && has_timed_out(x)) {
        close_timed_out_step(x);
        error = save_step(x);
    }
    if (error)
        return error;
    if (x->step->state == STEP_TIMEOUT)
        return apply_late_signal(x, hash);
    if (!step_is_open_wait(x->step))
        return answer_signal_without_change(x, x->step, hash);
    if (x->step->type == STEP_CALL && x->request->state == STEP_DONE &&
        !is_array(x->request->value))
        return refuse_step_request(
            x, MUSTER_ECONFLICT,
            "it is waiting for other jobs and accepts only the list of their results");
    error = close_step_by_signal(x, hash);
    x->copies_signal = true;
    return error || x->op->result ? error : pass_signal_to_wait(x, hash);
}

/* ---- the operations ---- */

static struct step_edit reset_answer_and_init_edit(struct store *s, struct op *op)
{
    op->step.list = (struct step_list){0};
    op->step.why = NULL;
    op->step.duplicate = false;
    op->step.woken = NULL;
    return (struct step_edit){.s = s, .op = op, .request = op->step.request, .page = page_new()};
}

int op_step(struct store *s, struct batch *b, struct op *op)
{
    (void)b;
    struct step_edit x = reset_answer_and_init_edit(s, op);
    x.step = x.page ? page_alloc(x.page, sizeof *x.step) : NULL;
    if (!x.step)
        return page_answer(x.page, op, store_nomem(s));
    op->step.list = (struct step_list){x.step, 1};
    return page_answer(x.page, op, x.request->run ? write_step_for_run(&x) : apply_signal(&x));
}

int op_steps(struct store *s, struct batch *b, struct op *op)
{
    (void)b;
    struct step_edit x = reset_answer_and_init_edit(s, op);
    int error = x.page ? find_running_job_or_refuse(&x) : store_nomem(s);
    if (!error && !op->result)
        error = steps_read(s, &x.job.head, SIZE_MAX, x.page, &op->step.list);
    return page_answer(x.page, op, error);
}
