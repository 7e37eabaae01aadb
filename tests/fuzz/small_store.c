/* small_store.c: fills the store through its own operations. All jobs are in queue "q". */
#include "tests/fuzz/small_store.h"

#include "proto/wire/wire.h"
#include "tests/unit/broker/store/schedules.h"

#define STEP (1u << SHARD_BITS) /* between IDs */

/* Scheduled, parked and completed jobs of a client that waits for them. */
static void add_jobs_in_various_states(struct fixture *fx)
{
    static const struct attempt attempt = {.number = 1, .run = 1, .outcome = ATTEMPT_FAILED};
    struct op *op = fx_submit(fx, 1, 5, "");
    uint64_t id = op->submit.first_id;
    fx_session(op, 1, 1, 0);
    fx_keys(fx, op, (const char *[]){"a", "b", "c", "d", "e"});
    op->submit.flags = JOB_NOTIFY;
    memset(op->submit.spec->notify, 1, SESSION_ID_BYTES);
    fx_commit(fx);
    for (unsigned i = 0; i < 2; i++) {
        struct job_head head = fx_failed_head(fx, id + i * STEP, i ? JOB_PARKED : JOB_SCHEDULED);
        head.attempts = 1;
        fx_update(fx, &head)->update.attempt = &attempt;
    }
    fx_checkpoint(fx, id, 1, 1, "\xc0");
    fx_end(fx, id + 2 * STEP, 1, JOB_COMPLETED)->flags = JOB_NOTIFY | JOB_KEYED;
    fx_end(fx, id + 3 * STEP, 1, JOB_COMPLETED)->result = slice_str("\xa2ok");
    op = fx_op(fx, OP_MARK);
    op->mark.lane = 1;
    op->mark.priority = PRIORITY_DEFAULT;
    op->mark.seq = id + 4 * STEP;
    fx_op(fx, OP_WORKER)->worker.name = slice_str("w");
    struct defaults defaults = {.name = slice_str("k"), .asked = job_request_empty()};
    defaults.asked.said = JOB_OPTION_BIT(JOB_OPTION_priority);
    fx_defaults(fx, &defaults);
    fx_commit(fx);
}

/* `keys` has one letter for each job. */
static struct op *submit_grouped_jobs(struct fixture *fx, const char *keys)
{
    static const uint8_t ones[] = {1, 0, 0, 0, 1, 0, 0, 0};
    struct op *op = fx_submit(fx, 1, (uint32_t)strlen(keys), "");
    op->submit.job_keys.group_lengths = slice_of(ones, 4 * strlen(keys));
    op->submit.job_keys.group_keys = slice_str(keys);
    return op;
}

static void add_grouped_and_unique_jobs(struct fixture *fx)
{
    fx_op(fx, OP_LIMIT)->limit.row =
        (struct limit_row){.scope = LIMIT_OF_EACH_GROUP,
                           .name = slice_str("q"),
                           .limit = {.capped = true, .concurrency = 2}};
    submit_grouped_jobs(fx, "oo")->submit.spec->ordered = 1;
    submit_grouped_jobs(fx, "tt");
    struct job_keys *keys = &submit_grouped_jobs(fx, "u")->submit.job_keys;
    *keys =
        (struct job_keys){.unique_lengths = keys->group_lengths, .unique_keys = keys->group_keys};
    struct end_row *cancel =
        fx_end(fx, submit_grouped_jobs(fx, "s")->submit.first_id, 1, JOB_CANCELLED);
    cancel->flags = JOB_HAS_ROW;
    cancel->by_hand = cancel->ran = true;
    fx_commit(fx);
}

static void add_job_batch_and_waiter(struct fixture *fx)
{
    struct op *op = fx_submit(fx, 1, 2, "");
    op->submit.spec->batch = slice_str("b");
    op->submit.spec->keep_result = 1;
    op->submit.terms.expect = 1;
    struct end_row *end = fx_end(fx, op->submit.first_id, 1, JOB_COMPLETED);
    end->flags = JOB_HAS_ROW;
    end->result = slice_str("\x01");
    fx_submit(fx, 1, 1, "")->submit.spec->after = slice_str("b");
    fx_commit(fx);
}

/* Four jobs with steps: running, asleep, parked and completed. */
static void add_jobs_with_steps(struct fixture *fx)
{
    uint64_t first = fx_submit(fx, 1, 4, "")->submit.first_id;
    for (uint64_t id = first; id < first + 4 * STEP; id += STEP) {
        fx_step_done(fx, id, 1, "a", "1");
        fx_signal(fx, id, "b", "2");
        fx_step_wait(fx, id, 1, "c", 1000);
    }
    fx_snooze(fx, first + STEP, 1, 1000);
    struct job_head parked = fx_failed_head(fx, first + 2 * STEP, JOB_PARKED);
    fx_update(fx, &parked);
    fx_end(fx, first + 3 * STEP, 1, JOB_COMPLETED);
    fx_commit(fx);
}

static void add_schedule_with_run(struct fixture *fx)
{
    const struct msg_schedule schedule = {.name = slice_str("daily"),
                                          .cron = slice_str("0 9 * * *"),
                                          .queue = slice_str("q"),
                                          .kind = slice_str("k")};
    struct buf definition;
    buf_init(&definition, 256);
    assert_int_equal(wire_encode_schedule(&definition, &schedule), 0);
    struct op *op = fx_op(fx, OP_SCHEDULE);
    op->schedule.schedule = 1;
    op->schedule.name = schedule.name;
    op->schedule.source = slice_str("file");
    op->schedule.definition = buf_slice(&definition);
    struct verdict_op *verdict;
    sx_run(fx, 1, fx->wall_ms, &verdict);
    fx_commit(fx);
    buf_fini(&definition);
}

struct fixture *small_store_new(void)
{
    void *state;
    (void)fixture_memory(&state);
    struct fixture *fx = state;
    fx_lane(fx, 1, "q", "k");
    add_jobs_in_various_states(fx);
    add_grouped_and_unique_jobs(fx);
    add_job_batch_and_waiter(fx);
    add_schedule_with_run(fx);
    add_jobs_with_steps(fx);
    fx_verify(fx);
    return fx;
}
