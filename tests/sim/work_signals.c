/* work_signals.c: signals. They have few values, so that some are duplicates and some conflict. */
#include "client/lib/reply_fields.h"
#include "tests/sim/http.h"
#include "tests/sim/work.h"
#include "tests/sim/worker.h"

static bool on_signal_answer(void *sender, int error, struct slice body)
{
    (void)sender;
    COUNT_CASE(duplicate, !error && field_bool(body, "duplicate", false));
    COUNT_CASE(conflict, error == MUSTER_ECONFLICT);
    COUNT_CASE(too_late, error == MUSTER_ETOOLATE);
    COUNT_CASE(job_ended, error == MUSTER_ESTATE);
    return error != MUSTER_EDISK_RESERVE && error != MUSTER_ENOSPACE;
}

/* Afterwards somebody may look at the job, which shows the oracle whether it is still asleep. */
static void send_signal_with_random_value(uint64_t id, struct coded_step step, uint64_t delay_ms)
{
    static const char *const values[] = {"\x91\xa3yes", "\x91\xa3yes", "\x91\xa3yes", "\x91\xa2no"};
    struct msg m = {.type = MSG_SIGNAL, .signal = {.id = id, .name = step.name}};
    uint8_t ids[8];
    if (chance(10))
        m.signal.code = m.signal.message = slice_str("denied");
    else if (step.type == STEP_CALL || chance(80)) /* a call takes only a list */
        m.signal.value = slice_str(values[random_index(COUNT_OF(values))]);
    http_send(&m, delay_ms, on_signal_answer, NULL);
    column_put_u64(ids, 0, id);
    if (chance(40))
        http_send(&(struct msg){.type = MSG_GET, .get = {.ids = slice_of(ids, sizeof ids)}},
                  delay_ms + 2 * random_round_trip_ms(), NULL, NULL);
}

static void schedule_signals_of_name(uint64_t id, struct coded_step step)
{
    bool must_come = !step.timeout_ms; /* or the job would wait for ever */
    if (!must_come && !chance(step.type == STEP_SLEEP ? 30 : 70))
        return;
    do {
        uint64_t latest_ms = must_come ? 5 * world.plan.pace_ms : 2 * step.timeout_ms;
        send_signal_with_random_value(
            id, step, chance(50) ? 3 * random_round_trip_ms() : random_ms(latest_ms));
    } while (chance(20));
}

void signals_schedule_for_step(uint64_t id, struct coded_step step)
{
    if (!step.signals)
        schedule_signals_of_name(id, step);
    for (unsigned i = 0; i < STEP_NAMES; i++) {
        step.name = slice_str(step_names[i]);
        if (step.signals >> i & 1)
            schedule_signals_of_name(id, step);
    }
}

/* Mostly for a step that waits. Its job may be in any state, and may have no steps at all. */
void send_random_signal(struct process *client)
{
    struct slice batch;
    uint64_t running = chance(30) ? workers_random_running_job(&batch) : 0;
    uint64_t id = running ? running : submits_random_job_id();
    struct coded_step step = replay_step_definition(id, random_index(JOB_STEPS_MOST));
    (void)client;
    if (step.signals && chance(70))
        step.name = slice_str(step_names[JOB_STEPS_MOST + random_index(SIGNAL_NAMES)]);
    if (id && (step.type == STEP_WAIT || step.type == STEP_CALL || chance(20)))
        send_signal_with_random_value(id, step, 0);
}
