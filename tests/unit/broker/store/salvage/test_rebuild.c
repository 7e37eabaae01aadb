/* test_rebuild.c: what --salvage makes of rows that are lost, unreadable or inconsistent. */
#include "tests/unit/broker/store/sample.h"

#include "broker/store/salvage/rebuild.h"
#include "broker/store/tables/meta.h"
#include "tests/lib/store_mem.h"
#include "tests/lib/sweep_store.h"

#define MISSING JOB_STATE_COUNT

static struct fixture saved; /* the result of the last salvage */
static unsigned notes[NOTE_COUNT];
static struct salvage settings;

static void count_note(void *user, enum note note, const char *line)
{
    (void)user;
    assert_true(line[0] != '\0');
    notes[note]++;
}

static unsigned count_all_notes(void)
{
    unsigned sum = 0;
    for (int note = 0; note < NOTE_COUNT; note++)
        sum += notes[note];
    return sum;
}

static int set_up(void **state)
{
    int error = sample_up(state);
    struct fixture *fx = *state;
    settings = (struct salvage){.now_ms = fx->wall_ms, .on_note = count_note};
    saved = (struct fixture){.options = fx->options, .wall_ms = fx->wall_ms, .b = batch_new()};
    return error;
}

static int tear_down(void **state)
{
    batch_free(saved.b);
    store_close(&saved.store);
    return sample_down(state);
}

/* Salvages into `saved`, which has to pass verification if that succeeds. `sweep` may be NULL. */
static int try_salvage(struct fixture *fx, struct remains *remains, struct sweep *sweep)
{
    memset(notes, 0, sizeof notes);
    store_close(&saved.store);
    assert_int_equal(engine_mem(&saved.engine, 0), 0);
    assert_int_equal(
        store_open_engine(&saved.store, saved.engine, &saved.options, saved.why, sizeof saved.why),
        0);
    saved.why[0] = '\0';
    remains->rows = fx->engine;
    if (sweep)
        sweep_wrap_engine(saved.engine);
    sweep_arm(sweep);
    int error = rebuild_store(remains, saved.store, &settings, saved.why, sizeof saved.why);
    sweep_arm(NULL);
    if (error)
        return error;
    fx_reopen(&saved);
    return fx_try_verify(&saved);
}

static void salvage_remains(struct fixture *fx, struct remains *remains)
{
    if (try_salvage(fx, remains, NULL) != 0)
        fail_msg("salvage: %s", saved.why);
}

static void salvage(struct fixture *fx)
{
    salvage_remains(fx, &(struct remains){0});
}

static uint8_t saved_state(enum sample_job job)
{
    struct op op = fx_jobs(&saved, sample_ids[job]);
    uint8_t state = op.jobs.views[0].error ? MISSING : op.jobs.views[0].head.state;
    blob_unref(op.memory);
    return state;
}

static unsigned count_missing_jobs(void)
{
    unsigned count = 0;
    for (enum sample_job job = 0; job < SAMPLE_JOB_COUNT; job++)
        count += saved_state(job) == MISSING;
    return count;
}

static bool is_saved_queue_paused(const char *name)
{
    const struct queue *queue = strmap_get(&saved.store->queues, slice_str(name));
    assert_non_null(queue);
    return queue->record.paused;
}

/* Only the numbers stay valid. */
static struct job_batch saved_batch(const char *name)
{
    struct job_batch b;
    assert_int_equal(engine_begin(saved.engine), 0);
    assert_int_equal(job_batch_read(saved.store, slice_str(name), &b), 0);
    engine_abort(saved.engine);
    return b;
}

static void an_intact_store_is_saved_whole_and_silently(void **state)
{
    /* A cancelled run does not outlast a salvage, and neither does the group that it kept. The
     * additional worker stands for those that the damaged store may have forgotten. */
    static const int64_t added[TABLE_COUNT] = {
        [TABLE_STOPPING] = -1, [TABLE_GROUP] = -1, [TABLE_WORKER] = 1};
    struct fixture *fx = *state;
    salvage(fx);
    assert_int_equal(count_all_notes(), 0);
    engine_abort(fx->engine);
    for (enum table table = 0; table < TABLE_COUNT; table++) {
        int64_t difference = (int64_t)fx_rows(&saved, table) - (int64_t)fx_rows(fx, table);
        if (table != TABLE_META && difference != added[table])
            fail_msg("table %s differs by %d rows", table_name(table), (int)difference);
    }
    assert_int_equal(count_missing_jobs(), 0);
    assert_int_equal(saved_batch("a").parked, 1);
    assert_false(is_saved_queue_paused("q"));
    assert_int_equal(engine_begin(fx->engine), 0);
}

/* ---- any one row ---- */

enum harm { LOST, BAD_CHECKSUM, EMPTIED, COPIED_TO_LONGER_KEY, HARM_COUNT };

static void harm_row(struct fixture *fx, enum table table, struct slice key, enum harm harm)
{
    struct key longer;
    if (harm == LOST)
        sample_delete_row(fx, table, key);
    else if (harm == BAD_CHECKSUM)
        assert_int_equal(engine_put(fx->engine, table, key, slice_str("garbage"), PUT_SET), 0);
    else if (harm == EMPTIED)
        sample_put_row(fx, table, key, SLICE_EMPTY);
    else
        sample_copy_row(fx, table, key, key_after(&longer, key));
}

/* Whether the row is the only one that has the args of a job. */
static bool holds_job(struct fixture *fx, enum table table, struct slice key)
{
    struct slice value;
    assert_int_equal(engine_get(fx->engine, table, key, &value), 0);
    return table == TABLE_JOB || (table == TABLE_READY && row_kind(value) != ROW_REF);
}

static void damage_to_one_row_costs_only_the_job_in_it(void **state)
{
    struct fixture *fx = *state;
    struct key k;
    for (enum table table = 0; table < TABLE_COUNT; table++) {
        for (uint64_t n = 0; sample_find_key(fx, table, n / HARM_COUNT, &k); n++) {
            enum harm harm = (enum harm)(n % HARM_COUNT);
            bool loses_job = harm != COPIED_TO_LONGER_KEY && holds_job(fx, table, key_slice(&k));
            harm_row(fx, table, key_slice(&k), harm);
            int error = try_salvage(fx, &(struct remains){0}, NULL);
            if (error || count_missing_jobs() != loses_job || (loses_job && !notes[NOTE_LOSS]))
                fail_msg("table %s, row %u, harm %d: %s", table_name(table),
                         (unsigned)(n / HARM_COUNT), harm, error ? saved.why : "wrong losses");
            sample_undo_damage(fx);
        }
    }
}

/* ---- queues and lanes ---- */

static void a_queue_is_paused_if_it_was_or_may_have_been(void **state)
{
    struct fixture *fx = *state;
    sample_delete_row(fx, TABLE_QUEUE, slice_str("q"));
    salvage(fx);
    assert_true(is_saved_queue_paused("q"));
    assert_int_equal(notes[NOTE_PAUSED], 1);
    engine_abort(fx->engine);
    struct op *op = fx_op(fx, OP_QUEUE);
    op->queue.name = slice_str("q");
    op->queue.paused = true;
    fx_commit(fx);
    assert_int_equal(engine_begin(fx->engine), 0);
    salvage(fx);
    assert_true(is_saved_queue_paused("q"));
    assert_int_equal(count_all_notes(), 0);
}

static void jobs_of_an_uncertain_lane_are_kept_in_a_paused_queue(void **state)
{
    static const struct {
        const char *queue, *kind; /* in an older copy of the lane's row */
        bool disputed, row_lost, commits_lost;
        const char *saved_in;
        bool paused;
    } cases[] = {
        {"q", "k", .commits_lost = true, .saved_in = "q"},
        {"old", "k", .saved_in = "q"},
        {"old", "k", .commits_lost = true, .saved_in = "q", .paused = true},
        {"q", "old", .commits_lost = true, .saved_in = "q", .paused = true},
        {"q", "k", .disputed = true, .commits_lost = true, .saved_in = "q", .paused = true},
        {"old", "k", .row_lost = true, .saved_in = "old", .paused = true},
        {"old", "k", .disputed = true, .row_lost = true, .saved_in = "salvaged", .paused = true},
    };
    struct fixture *fx = *state;
    struct key k;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct remains remains = {.commits_lost = cases[i].commits_lost};
        struct lane_copy copy = {
            .record = {.queue = slice_str(cases[i].queue), .kind = slice_str(cases[i].kind)},
            .disputed = cases[i].disputed};
        assert_int_equal(idmap_put(&remains.lanes, 1, &copy), 0);
        if (cases[i].row_lost)
            sample_delete_row(fx, TABLE_LANE, key_u32(&k, 1));
        salvage_remains(fx, &remains);
        idmap_fini(&remains.lanes);
        assert_true(text_is(lane_row_find(saved.store, 1)->queue_name, cases[i].saved_in));
        assert_int_equal(is_saved_queue_paused(cases[i].saved_in), cases[i].paused);
        assert_int_equal(count_missing_jobs(), 0);
        sample_undo_damage(fx);
    }
}

/* ---- jobs ---- */

static void a_lost_job_is_named_once_and_frees_its_key_and_checkpoint(void **state)
{
    static const enum sample_job jobs[] = {SAMPLE_KEYED,    SAMPLE_UNIQUE, SAMPLE_RETRYING,
                                           SAMPLE_FOLLOWER, SAMPLE_PARKED, SAMPLE_WAITER};
    struct fixture *fx = *state;
    struct key k;
    for (size_t i = 0; i < sizeof jobs / sizeof jobs[0]; i++) {
        sample_delete_row(fx, TABLE_JOB, key_u64(&k, sample_ids[jobs[i]]));
        salvage(fx);
        assert_int_equal(notes[NOTE_LOST_JOB], 1);
        assert_int_equal(saved_state(jobs[i]), MISSING);
        bool had_key = jobs[i] == SAMPLE_KEYED || jobs[i] == SAMPLE_UNIQUE;
        assert_int_equal(fx_rows(&saved, TABLE_KEY), had_key ? 1 : 2);
        assert_int_equal(fx_rows(&saved, TABLE_CHECKPOINT), jobs[i] != SAMPLE_UNIQUE);
        sample_undo_damage(fx);
    }
}

static void an_outdated_copy_in_the_lane_does_not_revive_a_parked_job(void **state)
{
    struct fixture *fx = *state;
    struct record job = sample_get_job(fx, SAMPLE_PARKED);
    job.head = (struct job_head){.id = job.head.id,
                                 .seq = job.head.id,
                                 .lane = 1,
                                 .run = 1,
                                 .priority = PRIORITY_DEFAULT,
                                 .state = JOB_READY};
    assert_int_equal(ready_put_inline(fx->store, &job.head, &job.spec, job.args), 0);
    salvage(fx);
    assert_int_equal(saved_state(SAMPLE_PARKED), JOB_PARKED);
    assert_int_equal(saved_batch("a").pending, 1);
}

static void attempts_that_the_job_does_not_count_are_dropped(void **state)
{
    struct fixture *fx = *state;
    const struct attempt newer = {.number = 2, .run = 2, .outcome = ATTEMPT_FAILED};
    assert_int_equal(attempt_put(fx->store, sample_ids[SAMPLE_RETRYING], &newer), 0);
    salvage(fx);
    struct op op = fx_jobs(&saved, sample_ids[SAMPLE_RETRYING]);
    assert_int_equal(op.jobs.views[0].attempt_count, 1);
    assert_int_equal(op.jobs.views[0].attempts[0].number, 1);
    blob_unref(op.memory);
}

static uint32_t saved_flags(enum sample_job job)
{
    struct op op = fx_jobs(&saved, sample_ids[job]);
    uint32_t flags = op.jobs.views[0].head.flags;
    blob_unref(op.memory);
    return flags;
}

static void a_job_gives_way_to_a_newer_one_unless_it_gets_parked(void **state)
{
    const uint32_t marks = JOB_OVERTAKEN | JOB_SUPERSEDED;
    struct fixture *fx = *state;
    struct remains remains = {0};
    struct record job = sample_get_job(fx, SAMPLE_UNIQUE);
    job.head.flags |= marks;
    sample_put_job(fx, &job);
    salvage(fx);
    assert_int_equal(saved_flags(SAMPLE_UNIQUE) & marks, marks);

    assert_int_equal(idmap_put(&remains.origins[1], job.head.id, number_to_pointer(ORIGIN_UNSURE)),
                     0);
    salvage_remains(fx, &remains);
    idmap_fini(&remains.origins[1]);
    assert_int_equal(saved_state(SAMPLE_UNIQUE), JOB_PARKED);
    assert_int_equal(saved_flags(SAMPLE_UNIQUE) & marks, 0);
}

/* ---- batches ---- */

static void a_waiter_is_parked_only_if_it_needs_a_batch_that_lost_a_member(void **state)
{
    static const struct {
        enum run_if run_if;
        uint8_t state;
    } cases[] = {{RUN_IF_COMPLETED, JOB_PARKED}, {RUN_IF_ENDED, JOB_SCHEDULED}};
    struct fixture *fx = *state;
    struct key k;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct record waiter = sample_get_job(fx, SAMPLE_WAITER);
        waiter.spec.run_if = cases[i].run_if;
        sample_put_job(fx, &waiter);
        sample_delete_row(fx, TABLE_JOB, key_u64(&k, sample_ids[SAMPLE_PARKED]));
        salvage(fx);
        assert_int_equal(notes[NOTE_BATCH], 1);
        assert_int_equal(saved_batch("a").lost, 1);
        assert_int_equal(saved_state(SAMPLE_WAITER), cases[i].state);
        sample_undo_damage(fx);
    }
}

static void lost_commits_spoil_only_the_batches_that_could_grow(void **state)
{
    salvage_remains(*state, &(struct remains){.commits_lost = true});
    assert_int_equal(notes[NOTE_BATCH], 1);
    assert_int_equal(saved_batch("a").lost, 1);
    assert_int_equal(saved_batch("done").lost, 0);
}

static void batches_that_share_a_number_get_different_ones(void **state)
{
    struct fixture *fx = *state;
    sample_copy_row(fx, TABLE_BATCH, slice_str("done"), slice_str("twin"));
    salvage(fx);
    assert_int_not_equal(saved_batch("twin").number, saved_batch("done").number);
    assert_int_equal(saved_batch("twin").completed, 1);
}

static void an_unreadable_result_is_counted_as_dropped(void **state)
{
    struct fixture *fx = *state;
    struct key k;
    assert_true(sample_find_key(fx, TABLE_RESULT, 0, &k));
    sample_put_row(fx, TABLE_RESULT, key_slice(&k), SLICE_EMPTY);
    salvage(fx);
    assert_int_equal(saved_batch("a").results, 0);
    assert_int_equal(saved_batch("a").results_dropped, 1);
}

/* ---- schedules and the store as a whole ---- */

static void a_schedule_without_its_state_is_paused(void **state)
{
    struct fixture *fx = *state;
    struct key k;
    sample_delete_row(fx, TABLE_SCHEDULE_STATE, key_u32(&k, 1));
    salvage(fx);
    assert_int_equal(notes[NOTE_PAUSED], 1);
    struct boot_schedule schedule = sx_booted(&saved, 1);
    assert_true(schedule.paused);
    assert_int_equal(schedule.through_ms, settings.now_ms);
    assert_int_equal(fx_rows(&saved, TABLE_LEDGER), 2);
    sx_done(&saved);
}

static struct forgotten_times forgotten_times_of(struct fixture *fx)
{
    struct schedule_state state;
    assert_int_equal(schedule_state_get(fx->store, 1, &state), 0);
    return state.forgotten;
}

static void expect_saved_forgotten_times(struct forgotten_times expected)
{
    assert_int_equal(engine_begin(saved.engine), 0);
    struct forgotten_times found = forgotten_times_of(&saved);
    engine_abort(saved.engine);
    assert_memory_equal(&found, &expected, sizeof found);
}

/* Otherwise a backfill would repeat the runs whose rows are lost. */
static void the_past_counts_as_forgotten_if_a_ledger_may_have_lost_rows(void **state)
{
    const struct forgotten_times all = {.through_ms = settings.now_ms};
    struct fixture *fx = *state;
    struct key k;
    salvage(fx);
    expect_saved_forgotten_times(forgotten_times_of(fx));
    salvage_remains(fx, &(struct remains){.commits_lost = true});
    expect_saved_forgotten_times(all);
    assert_true(sample_find_key(fx, TABLE_LEDGER, 0, &k));
    harm_row(fx, TABLE_LEDGER, key_slice(&k), BAD_CHECKSUM);
    salvage(fx);
    expect_saved_forgotten_times(all);
}

static bool reject_definition(struct slice name, struct slice definition)
{
    (void)name;
    (void)definition;
    return false;
}

/* Otherwise the scheduler would skip its file, and the schedule would stay lost. */
static void an_unreadable_schedule_takes_the_hashes_of_files_with_it(void **state)
{
    struct fixture *fx = *state;
    sample_put_row(fx, TABLE_META, slice_str(META_SOURCE "file"), slice_str("its hash"));
    salvage(fx);
    uint64_t with_hash = fx_rows(&saved, TABLE_META);
    settings.damaged.verify.schedule_valid = reject_definition;
    salvage(fx);
    assert_int_equal(notes[NOTE_LOSS], 1);
    assert_int_equal(fx_rows(&saved, TABLE_META), with_hash - 1);
    assert_int_equal(fx_rows(&saved, TABLE_SCHEDULE), 0);
    assert_int_equal(fx_rows(&saved, TABLE_LEDGER), 0);
    assert_int_equal(saved_state(SAMPLE_RUN), JOB_READY);
}

static void a_store_of_a_newer_version_is_refused(void **state)
{
    struct fixture *fx = *state;
    assert_int_equal(meta_put_number(fx->store, META_FORMAT, STORE_FORMAT + 1), 0);
    assert_int_equal(try_salvage(fx, &(struct remains){0}, NULL), MUSTER_ENEWER);
    sample_undo_damage(fx);
    assert_int_equal(meta_put_number(fx->store, META_ID_HIGH, ID_MAX + 1), 0);
    assert_int_equal(try_salvage(fx, &(struct remains){0}, NULL), MUSTER_ENEWER);
    assert_int_equal(fx_rows(&saved, TABLE_JOB), 0);
}

/* ---- failing calls ---- */

static void fail_each_call(struct fixture *fx)
{
    uint64_t rows[TABLE_COUNT];
    salvage(fx);
    for (enum table table = 0; table < TABLE_COUNT; table++)
        rows[table] = fx_rows(&saved, table);
    for (struct sweep s = {.new_stacks_only = true}; sweep_next(&s);) {
        int error = try_salvage(fx, &(struct remains){0}, &s);
        if (error && (!s.failed || (error != MUSTER_ENOMEM && error != MUSTER_EIO)))
            fail_msg("call %u: %s: %s", s.failing, err_code(error), saved.why);
        for (enum table table = 0; table < TABLE_COUNT && !error; table++)
            if (fx_rows(&saved, table) != rows[table])
                fail_msg("call %u: table %s lacks rows", s.failing, table_name(table));
    }
}

static void a_failing_call_ends_the_salvage_or_costs_no_row(void **state)
{
    struct fixture *fx = *state;
    struct key k;
    fail_each_call(fx);
    sample_delete_row(fx, TABLE_LANE, key_u32(&k, 1));
    sample_delete_row(fx, TABLE_BATCH, slice_str("a"));
    sample_delete_row(fx, TABLE_JOB, key_u64(&k, sample_ids[SAMPLE_UNIQUE]));
    sample_delete_row(fx, TABLE_STEP, key_step(&k, sample_ids[SAMPLE_STEPPING], slice_str("step")));
    fail_each_call(fx);
}

#define DAMAGE(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        DAMAGE(an_intact_store_is_saved_whole_and_silently),
        DAMAGE(damage_to_one_row_costs_only_the_job_in_it),
        DAMAGE(a_queue_is_paused_if_it_was_or_may_have_been),
        DAMAGE(jobs_of_an_uncertain_lane_are_kept_in_a_paused_queue),
        DAMAGE(a_lost_job_is_named_once_and_frees_its_key_and_checkpoint),
        DAMAGE(an_outdated_copy_in_the_lane_does_not_revive_a_parked_job),
        DAMAGE(attempts_that_the_job_does_not_count_are_dropped),
        DAMAGE(a_job_gives_way_to_a_newer_one_unless_it_gets_parked),
        DAMAGE(a_waiter_is_parked_only_if_it_needs_a_batch_that_lost_a_member),
        DAMAGE(lost_commits_spoil_only_the_batches_that_could_grow),
        DAMAGE(batches_that_share_a_number_get_different_ones),
        DAMAGE(an_unreadable_result_is_counted_as_dropped),
        DAMAGE(a_schedule_without_its_state_is_paused),
        DAMAGE(the_past_counts_as_forgotten_if_a_ledger_may_have_lost_rows),
        DAMAGE(an_unreadable_schedule_takes_the_hashes_of_files_with_it),
        DAMAGE(a_store_of_a_newer_version_is_refused),
        DAMAGE(a_failing_call_ends_the_salvage_or_costs_no_row),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
