/* test_removed.c: jobs that BullMQ counts as removed push no others out of the history, and kept
 * jobs that are pushed out early are reported. */
#include "broker/model/bullmq_job.h"
#include "proto/base/rng.h"
#include "tests/unit/broker/store/fixture.h"

#define DAY_MS    86400000ull
#define JOBS_MAX  20
#define BYTES_MAX 100000
#define LARGE     20000

struct sort {
    uint64_t retain_for_ms;
    uint8_t state;
    bool by_hand, native;
};

static const struct sort kept = {.retain_for_ms = DAY_MS, .state = JOB_COMPLETED};
static const struct sort removed[] = {
    {.retain_for_ms = BULLMQ_LINGER_MS, .state = JOB_COMPLETED},
    {.retain_for_ms = DAY_MS, .state = JOB_CANCELLED},
    {.retain_for_ms = DAY_MS, .state = JOB_CANCELLED, .by_hand = true},
};
#define SORTS (sizeof removed / sizeof *removed)

static struct fixture *with_small_history(void **state)
{
    struct fixture *fx = *state;
    fx->options.retain_jobs = JOBS_MAX;
    fx->options.retain_bytes = BYTES_MAX;
    fx->options.retain_age_ms = DAY_MS;
    fx->options.retain_args = 4096;
    fx->options.retain_args_is_default = true;
    fx_reopen(fx);
    fx_lane(fx, 1, "shop", "shop");
    return fx;
}

static const char *text_of(size_t bytes)
{
    static char text[LARGE + 1];
    memset(text, 'x', LARGE);
    return text + LARGE - bytes;
}

static uint64_t submit(struct fixture *fx, struct sort sort, size_t bytes)
{
    struct op *op = fx_submit(fx, 1, 1, text_of(bytes));
    op->submit.spec->meta = slice_str(sort.native ? "{}" : BULLMQ_META_START "pay\"}");
    op->submit.spec->retain_for_ms = sort.retain_for_ms;
    return op->submit.first_id;
}

static void end_job(struct fixture *fx, uint64_t id, struct sort sort, size_t bytes)
{
    struct end_row *row = fx_end(fx, id, 1, sort.state);
    row->finished_ms = fx->wall_ms;
    row->by_hand = sort.by_hand;
    row->result = slice_str(text_of(bytes));
}

/* The job has args and a result of this size. */
static uint64_t finish(struct fixture *fx, struct sort sort, size_t bytes)
{
    uint64_t id = submit(fx, sort, bytes);
    end_job(fx, id, sort, bytes);
    fx_commit(fx);
    return id;
}

/* Of the slices, only the lengths last. */
static struct job_view view_of(struct fixture *fx, uint64_t id)
{
    struct op op = fx_jobs(fx, id);
    struct job_view view = op.jobs.views[0];
    blob_unref(op.memory);
    return view;
}

static void a_full_history_keeps_its_jobs_and_the_newest_removed_ones(void **state)
{
    struct fixture *fx = with_small_history(state);
    uint64_t oldest = finish(fx, kept, LARGE);
    for (int i = 1; i < JOBS_MAX; i++)
        finish(fx, kept, 1000);
    for (size_t round = 0; round < 2 * SORTS; round++) {
        struct sort sort = removed[round % SORTS];
        size_t bytes = round < SORTS ? 1 : LARGE;
        uint64_t first = finish(fx, sort, bytes), previous = first;
        for (int i = 0; i < JOBS_MAX; i++) {
            uint64_t id = finish(fx, sort, bytes);
            struct job_view view = view_of(fx, previous);
            assert_int_equal(view.result.len, bytes);
            assert_int_equal(view.args.len > 0, sort.by_hand || bytes < LARGE);
            previous = id;
        }
        assert_int_equal(view_of(fx, first).error, MUSTER_EGONE);
        assert_int_equal(view_of(fx, oldest).error, 0);
        assert_in_range(fx->store->history.bytes, 0, 2 * BYTES_MAX);
        fx_reopen(fx);
    }
    finish(fx, kept, 0);
    assert_int_equal(view_of(fx, oldest).error, MUSTER_EGONE);
    fx_verify(fx);
}

static void native_jobs_leave_oldest_first_however_they_ended(void **state)
{
    struct fixture *fx = with_small_history(state);
    for (size_t i = 0; i < SORTS; i++) {
        struct sort sort = removed[i];
        sort.native = true;
        uint64_t oldest = finish(fx, kept, 0);
        for (int n = 0; n < JOBS_MAX; n++)
            finish(fx, sort, 0);
        assert_int_equal(view_of(fx, oldest).error, MUSTER_EGONE);
    }
}

/* The library deletes the jobs that are surplus to a count. */
static void deleted_jobs_leave_nothing_that_pushes_others_out(void **state)
{
    struct fixture *fx = with_small_history(state);
    uint64_t oldest = finish(fx, kept, 0);
    for (int i = 0; i < 5 * JOBS_MAX; i++) {
        uint8_t id[sizeof(uint64_t)];
        column_put_u64(id, 0, finish(fx, kept, 0));
        fx_op(fx, OP_DELETE)->jobs.column = slice_of(id, sizeof id);
        fx_commit(fx);
    }
    assert_int_equal(view_of(fx, oldest).error, 0);
    assert_in_range(fx_rows(fx, TABLE_HISTORY), 1, 3 * JOBS_MAX);
}

/* Pushes out everything older, with jobs that have no retain_for. */
static struct history_cut fill_history(struct fixture *fx, size_t bytes)
{
    const struct sort plain = {RETAIN_FOR_UNSET, JOB_COMPLETED, .native = true};
    for (int i = 0; i < (bytes ? BYTES_MAX / LARGE : JOBS_MAX); i++)
        finish(fx, plain, bytes);
    return fx->b->history_cut;
}

static const struct sort forever = {.retain_for_ms = DAY_MS + 1, .state = JOB_COMPLETED};

static void jobs_that_were_promised_nothing_leave_unreported(void **state)
{
    struct fixture *fx = with_small_history(state);
    for (size_t i = 0; i < SORTS; i++)
        finish(fx, removed[i], 0);
    finish(fx, forever, 0);
    fx_reopen(fx);
    assert_int_equal(fill_history(fx, 0).at_ms, 0);

    fx->store->options.retain_jobs = 0; /* so the job is dropped before it can be swept */
    end_job(fx, submit(fx, kept, 0), kept, 0);
    fx->wall_ms += DAY_MS;
    fx_commit(fx);
    assert_int_equal(fx->store->history.jobs, 0);
    assert_int_equal(fx->b->history_cut.at_ms, 0);
}

static void a_retain_for_that_a_limit_ends_early_is_reported(void **state)
{
    struct fixture *fx = with_small_history(state);
    for (size_t bytes = 0; bytes <= LARGE; bytes += LARGE) {
        uint64_t finished_ms = fx->wall_ms;
        end_job(fx, submit(fx, forever, 0), forever, 0); /* small jobs share a row */
        finish(fx, kept, bytes);
        fx->wall_ms += 1000;
        const struct history_cut cut = fill_history(fx, bytes);
        assert_int_equal(cut.at_ms, fx->wall_ms);
        assert_int_equal(cut.retain_for_ms, DAY_MS);
        assert_int_equal(cut.by_bytes, bytes > 0);
        assert_in_range(cut.kept_since_ms, finished_ms, fx->wall_ms);
    }
}

#define ROUNDS    600
#define BURST_MAX 40

/* Ends removed jobs in one commit, with a kept one among them if `ret_kept` is not NULL. */
static void finish_burst(struct fixture *fx, struct rng *rng, uint64_t *ret_kept)
{
    uint64_t ids[BURST_MAX], count = 1 + rng_below(rng, BURST_MAX), place = rng_below(rng, count);
    struct sort sorts[BURST_MAX];
    for (uint64_t i = 0; i < count; i++) {
        sorts[i] = removed[rng_below(rng, SORTS)];
        if (ret_kept && i == place)
            *ret_kept = ids[i] = submit(fx, sorts[i] = kept, 0);
        else
            ids[i] = submit(fx, sorts[i], 0);
    }
    fx_commit(fx);
    for (uint64_t i = 0; i < count; i++)
        end_job(fx, ids[i], sorts[i], rng_below(rng, 2000));
    if (!rng_below(rng, 10))
        engine_fault(fx->engine, FAULT_COMMIT, 1, 1, MUSTER_ENOSPACE);
    fx_commit(fx);
}

static void exactly_the_newest_kept_jobs_stay_through_aborts_and_restarts(void **state)
{
    struct fixture *fx = with_small_history(state);
    struct rng rng = {1};
    uint64_t ids[ROUNDS] = {0};
    size_t count = 0;
    for (int round = 0; round < ROUNDS; round++) {
        fx->wall_ms += rng_below(&rng, 40000);
        finish_burst(fx, &rng, round % 10 ? NULL : &ids[count++]);
        assert_in_range(fx_rows(fx, TABLE_HISTORY), 1, 15 * JOBS_MAX);
        for (size_t i = 0; i < count; i++)
            assert_int_equal(view_of(fx, ids[i]).error, count - i > JOBS_MAX ? MUSTER_EGONE : 0);
        if (round % 47 == 0) {
            struct history_spare spare = fx->store->history.spare;
            fx_reopen(fx);
            assert_memory_equal(&spare, &fx->store->history.spare, sizeof spare);
        }
    }
    fx_verify(fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH(a_full_history_keeps_its_jobs_and_the_newest_removed_ones),
        BOTH(native_jobs_leave_oldest_first_however_they_ended),
        BOTH(deleted_jobs_leave_nothing_that_pushes_others_out),
        BOTH(jobs_that_were_promised_nothing_leave_unreported),
        BOTH(a_retain_for_that_a_limit_ends_early_is_reported),
        cmocka_unit_test_setup_teardown(
            exactly_the_newest_kept_jobs_stay_through_aborts_and_restarts, fixture_memory,
            fixture_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
