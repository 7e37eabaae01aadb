/* replay.c: what a library does with a handler's steps: it reads their rows, skips the closed ones,
 * writes the next, and snoozes if that stays open. */
#include "tests/sim/replay.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/lib/reply_fields.h"
#include "tests/sim/http.h"
#include "tests/sim/work.h"

#define ATTEMPTS 2 /* of a step of type run */

/* ---- the code of handlers: it follows from the seed and the job's ID ---- */

static struct rng rng_for_step(uint64_t id, unsigned index)
{
    return (struct rng){world.seed * 7919 + id * 31 + index};
}

static unsigned count_steps_of_job(uint64_t id)
{
    struct rng dice = rng_for_step(id, JOB_STEPS_MOST);
    bool has_steps = USES(steps) && rng_below(&dice, 100) < 40;
    return has_steps ? 1 + (unsigned)rng_below(&dice, JOB_STEPS_MOST) : 0;
}

static struct coded_step define_step_without_signals(uint64_t id, unsigned index)
{
    static const enum step_type types[] = {STEP_RUN,  STEP_RUN,  STEP_SLEEP, STEP_WAIT,
                                           STEP_WAIT, STEP_WAIT, STEP_CALL};
    struct rng dice = rng_for_step(id, index);
    struct coded_step step = {.name = slice_str(step_names[index]),
                              .type = types[rng_below(&dice, COUNT_OF(types))]};
    uint64_t most_ms = 5 * world.plan.pace_ms >> rng_below(&dice, 8);
    if (step.type == STEP_SLEEP || (step.type != STEP_RUN && rng_below(&dice, 2)))
        step.timeout_ms = 1 + rng_below(&dice, most_ms);
    step.marks_tries = step.type == STEP_RUN && rng_below(&dice, 3);
    return step;
}

/* A wait with a timeout may also name the wait before it, whose signal can come too late for both.
 */
struct coded_step replay_step_definition(uint64_t id, unsigned index)
{
    struct coded_step step = define_step_without_signals(id, index);
    struct rng dice = rng_for_step(id, STEP_NAMES + index);
    if (step.type != STEP_WAIT || rng_below(&dice, 5) < 2)
        return step;
    step.signals = (unsigned)rng_below(&dice, 1u << SIGNAL_NAMES) << JOB_STEPS_MOST;
    if (step.timeout_ms && index > 0 && rng_below(&dice, 2) &&
        define_step_without_signals(id, index - 1).type == STEP_WAIT)
        step.signals |= 1u << (index - 1);
    return step;
}

/* ---- a run ---- */

static bool chance_unless_calm(unsigned percent)
{
    return !world.calm && chance(percent);
}

static void end_replay(struct replay *r, enum outcome outcome, uint64_t delay_ms)
{
    if (!r->worker) {
        free(r);
        return;
    }
    if (outcome == OUTCOME_FAILED && USES(orders) && chance_unless_calm(r->has_new_keys ? 60 : 15))
        requests_schedule_restart(r->id);
    r->ended = true;
    r->outcome = outcome;
    r->delay_ms = delay_ms;
    process_wake(r->worker, world.now_ms + random_round_trip_ms());
}

static void end_replay_after_refusal(struct replay *r, int error)
{
    if (error != MUSTER_ESTATE && error != MUSTER_EINVAL)
        fail_seed("simulator", "a handler's request is refused with %s", err_code(error));
    COUNT_CASE(outdated, error == MUSTER_ESTATE);
    end_replay(r, error == MUSTER_EINVAL ? OUTCOME_PARKED : OUTCOME_FAILED, 0);
}

static bool is_open(struct slice row)
{
    return slice_is(field_text(row, "state"), "open");
}

static bool has_code(struct slice row, const char *code)
{
    return slice_is(field_text(field_value(row, "error"), "code"), code);
}

static void count_closed_step_cases(struct slice row)
{
    struct slice state = field_text(row, "state"), type = field_text(row, "type");
    uint64_t ended_ms = field_time_ms(row, "ended_at");
    bool sleeps = slice_is(type, "sleep"), timed_out = slice_is(state, "timeout");
    bool signalled = !sleeps && !timed_out && !slice_is(type, "run");
    bool first = ended_ms == field_time_ms(row, "started_at");
    COUNT_CASE(step_error, slice_is(state, "failed"));
    COUNT_CASE(timed_out, timed_out);
    COUNT_CASE(took_signal, signalled && field_value(row, "signals").len);
    COUNT_CASE(slept, sleeps && ended_ms >= field_time_ms(row, "until"));
    COUNT_CASE(skipped, sleeps && ended_ms < field_time_ms(row, "until"));
    COUNT_CASE(signalled, signalled && !first);
    COUNT_CASE(signalled_first, signalled && first);
}

static void continue_replay(struct replay *r);
static void send_step_request(struct replay *r);

static void begin_try(struct replay *r)
{
    r->died = chance_unless_calm(20);
    if (r->died)
        end_replay(r, OUTCOME_FAILED, 0);
    else
        send_step_request(r);
}

/* The run may fail instead, as when the jobs of a call are refused. Its backoff is then no snooze
 * for the step. */
static void snooze_for_step(struct replay *r, struct slice row, bool is_call)
{
    if (is_call && USES(batches) && !world.calm)
        submit_jobs_of_call(r->id, field_text(row, "origin"), r->queue);
    if (chance_unless_calm(is_call ? 40 : 15))
        end_replay(r, OUTCOME_FAILED, 0);
    else
        end_replay(r, OUTCOME_SNOOZED, field_number(row, "left_ms"));
}

static bool on_step_answer(void *replay, int error, struct slice row)
{
    struct replay *r = replay;
    struct coded_step step = replay_step_definition(r->id, r->at);
    if (error) {
        COUNT_CASE(signals_refused, error == MUSTER_EINVAL && step.signals);
        end_replay_after_refusal(r, error);
    } else if (!is_open(row)) {
        count_closed_step_cases(row);
        r->closed[r->at] = true;
        continue_replay(r);
    } else if (step.type != STEP_RUN) {
        snooze_for_step(r, row, step.type == STEP_CALL);
    } else if (r->trying) {
        begin_try(r);
    } else if (has_code(row, STEP_CODE_GIVEN_UP)) {
        r->at++;
        continue_replay(r);
    } else {
        COUNT_CASE(failed_try, true);
        end_replay(r, OUTCOME_FAILED, 0);
    }
    return true;
}

static bool is_last_try(const struct replay *r)
{
    return r->tries[r->at] + 1 >= ATTEMPTS;
}

/* Its value or error names the run. `text` has NAME_BYTES. */
static void choose_step_outcome(const struct replay *r, struct msg_step *m, char *text)
{
    int length = snprintf(text + 1, NAME_BYTES - 1, "run%" PRIu32, r->run);
    m->took_ms = random_ms(chance_unless_calm(5) ? 2 * world.plan.lease_ms : world.plan.job_ms);
    if (chance_unless_calm(20)) {
        m->state = is_last_try(r) ? STEP_FAILED : STEP_OPEN;
        m->code = m->message = slice_str(text + 1);
        if (m->state == STEP_OPEN && chance(30))
            m->code = slice_str(STEP_CODE_GIVEN_UP);
        return;
    }
    text[0] = (char)(0xa0 | length); /* a short text in msgpack */
    m->state = STEP_DONE;
    m->value = slice_str(text);
}

static struct slice join_signal_names(unsigned signals, char text[NAME_BYTES])
{
    size_t used = 0;
    for (unsigned i = 0; i < KEYS_STEP; i++)
        if (signals >> i & 1)
            used += (size_t)snprintf(text + used, NAME_BYTES - used, "%s\n", step_names[i]);
    return used ? slice_of(text, used - 1) : SLICE_EMPTY;
}

static void send_step_request(struct replay *r)
{
    struct coded_step step = replay_step_definition(r->id, r->at);
    struct msg m = {.type = MSG_STEP, .step = {.id = r->id, .run = r->run, .name = step.name}};
    char text[NAME_BYTES], signals[NAME_BYTES];
    m.step.type = step.type;
    m.step.timeout_ms = step.timeout_ms;
    m.step.signals = join_signal_names(step.signals, signals);
    r->trying = step.marks_tries && !r->trying;
    if (r->trying)
        m.step.code = slice_str(is_last_try(r) ? STEP_CODE_LAST_TRY : STEP_CODE_TRYING);
    else if (step.type == STEP_RUN)
        choose_step_outcome(r, &m.step, text);
    else
        signals_schedule_for_step(r->id, step);
    http_send(&m, m.step.took_ms, on_step_answer, r);
    if (chance_unless_calm(10)) /* a copy that was held up */
        http_send(&m, m.step.took_ms + random_ms(3 * world.plan.pace_ms), NULL, NULL);
}

/* Now and then it leaves out a step, as new code might. */
static void continue_replay(struct replay *r)
{
    unsigned count = count_steps_of_job(r->id);
    r->trying = false;
    while (r->at < count && (r->closed[r->at] || chance_unless_calm(4)))
        r->at++;
    if (r->at == count)
        end_replay(r, OUTCOME_COMPLETED, 0);
    else if (chance_unless_calm(12)) /* code between the steps */
        end_replay(r, chance(60) ? OUTCOME_SNOOZED : OUTCOME_FAILED,
                   random_ms(3 * world.plan.pace_ms));
    else
        send_step_request(r);
}

static void read_row(struct replay *r, struct slice row)
{
    unsigned index = step_name_index(field_text(row, "name"));
    bool interrupted = has_code(row, STEP_CODE_TRYING) || has_code(row, STEP_CODE_LAST_TRY);
    bool by_store =
        has_code(row, "timeout") || has_code(row, "stalled") || has_code(row, "process_died");
    r->has_new_keys |= index == KEYS_STEP;
    COUNT_CASE(new_keys, index == KEYS_STEP);
    if (index >= JOB_STEPS_MOST)
        return;
    r->tries[index] = field_number(row, "tries") - interrupted;
    r->closed[index] = !is_open(row);
    COUNT_CASE(replayed, r->closed[index]);
    COUNT_CASE(try_repeated, interrupted);
    COUNT_CASE(try_failed_by_store, by_store);
    COUNT_CASE(closed_by_store, by_store && r->closed[index]);
    COUNT_CASE(given_up, has_code(row, STEP_CODE_GIVEN_UP));
    if (r->closed[index])
        count_closed_step_cases(row);
}

static bool on_steps_answer(void *replay, int error, struct slice body)
{
    struct replay *r = replay;
    struct field_list rows = field_entries_of(body);
    if (error) {
        end_replay_after_refusal(r, error);
        return true;
    }
    for (struct slice row; field_list_next(&rows, &row);)
        read_row(r, row);
    continue_replay(r);
    return true;
}

static void request_steps(struct replay *r, uint64_t delay_ms)
{
    struct msg m = {.type = MSG_STEPS, .steps = {.id = r->id, .run = r->run}};
    http_send(&m, delay_ms, on_steps_answer, r);
}

struct replay *replay_begin(struct process *worker, uint64_t id, uint32_t run, struct slice queue)
{
    if (!count_steps_of_job(id))
        return NULL;
    struct replay *r = calloc_or_fail(sizeof *r);
    *r = (struct replay){.worker = worker, .id = id, .run = run};
    snprintf(r->queue, sizeof r->queue, "%.*s", SLICE_FMT(queue));
    world.tally.features[FEATURE_steps]++;
    request_steps(r, 0);
    return r;
}

void replay_detach_from_worker(struct replay *r)
{
    if (!r)
        return;
    r->worker = NULL;
    if (!r->ended && chance(40))
        return; /* it goes on, and end_replay() frees it */
    http_cancel(r);
    if (!r->ended && chance(70)) /* it goes on when its lease may be over */
        request_steps(r, random_below(2 * world.plan.lease_ms));
    else
        free(r);
}
