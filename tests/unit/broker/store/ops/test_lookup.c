/* test_lookup.c: lists that look for one job, by a key or by an ID in its args, and lists of jobs
 * that are too large to be read whole. */
#include "tests/unit/broker/store/fixture.h"

static struct op *add_list(struct fixture *fx, const char *queue, const char *kind)
{
    struct op *op = fx_op(fx, OP_LIST);
    op->list.state = LIST_ANY;
    op->list.queue = slice_str(queue);
    op->list.kind = slice_str(kind);
    op->list.limit = 10;
    return op;
}

/* Returns the only job that the list finds, or 0 if it finds none. */
static uint64_t commit_and_get_only_id(struct fixture *fx, const struct op *op)
{
    fx_commit(fx);
    assert_in_range(op->list.count, 0, 1);
    return op->list.count ? op->list.views[0].id : 0;
}

static struct op *submit_with_args(struct fixture *fx, struct slice args)
{
    struct op *op = fx_submit(fx, 1, 1, "");
    uint8_t *length = batch_alloc(fx->b, sizeof(uint32_t));
    column_put_u32(length, 0, (uint32_t)args.len);
    op->submit.arg_lengths = slice_of(length, sizeof(uint32_t));
    op->submit.args = args;
    return op;
}

static uint64_t submit_unique(struct fixture *fx, uint32_t lane)
{
    static const uint8_t one[] = {1, 0, 0, 0};
    struct op *op = fx_submit(fx, lane, 1, "job");
    op->submit.job_keys = (struct job_keys){.unique_lengths = slice_of(one, sizeof one),
                                            .unique_keys = slice_str("u")};
    return op->submit.first_id;
}

static uint64_t find_by_unique_key(struct fixture *fx, const char *queue, const char *kind,
                                   const char *key)
{
    struct op *op = add_list(fx, queue, kind);
    op->list.search.unique_key = slice_str(key);
    return commit_and_get_only_id(fx, op);
}

static void a_unique_key_finds_the_live_job_of_its_queue_and_kind(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "q", "mail");
    fx_lane(fx, 2, "q", "report");
    fx_lane(fx, 3, "other", "mail");
    uint64_t mail = submit_unique(fx, 1), report = submit_unique(fx, 2);
    uint64_t other = submit_unique(fx, 3);
    fx_commit(fx);
    assert_int_equal(find_by_unique_key(fx, "q", "mail", "u"), mail);
    assert_int_equal(find_by_unique_key(fx, "q", "report", "u"), report);
    assert_int_equal(find_by_unique_key(fx, "other", "mail", "u"), other);
    assert_int_equal(find_by_unique_key(fx, "other", "report", "u"), 0);
    assert_int_equal(find_by_unique_key(fx, "q", "mail", "v"), 0);
    fx_end(fx, report, 2, JOB_COMPLETED)->flags = JOB_HAS_ROW;
    assert_int_equal(find_by_unique_key(fx, "q", "report", "u"), 0);
    struct op *op = fx_op(fx, OP_LANE);
    op->lane.lane = 2;
    op->lane.drop = true;
    fx_commit(fx);
    fx_lane(fx, 4, "q", "report");
    report = submit_unique(fx, 4);
    assert_int_equal(find_by_unique_key(fx, "q", "report", "u"), report);
}

static void an_idempotency_key_finds_its_job_only_within_the_other_filters(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "q", "k");
    fx_lane(fx, 2, "other", "k");
    fx_keys(fx, fx_submit(fx, 2, 1, "job"), (const char *[]){"key"});
    struct op *op = fx_submit(fx, 1, 1, "job");
    fx_keys(fx, op, (const char *[]){"key"});
    const uint64_t id = op->submit.first_id;
    const struct running_job running = {.id = id, .lane = 1, .priority = PRIORITY_DEFAULT};
    const struct {
        uint64_t after, before, until_ms, found;
        int state;
        uint32_t running_count;
    } cases[] = {
        {.state = LIST_ANY, .after = id - 1, .found = id},
        {.state = LIST_ANY, .after = id},
        {.state = LIST_ANY, .before = id + 1, .found = id},
        {.state = LIST_ANY, .before = id},
        {.state = LIST_ANY, .until_ms = fx->wall_ms + 1, .found = id},
        {.state = LIST_ANY, .until_ms = fx->wall_ms},
        {.state = JOB_RUNNING, .running_count = 1, .found = id},
        {.state = JOB_RUNNING},
        {.state = JOB_READY, .running_count = 1},
        {.state = JOB_PARKED},
    };
    fx_commit(fx);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        op = add_list(fx, "q", "");
        op->list.state = cases[i].state;
        op->list.after = cases[i].after;
        op->list.before = cases[i].before;
        op->list.running = &running;
        op->list.running_count = cases[i].running_count;
        op->list.search =
            (struct job_search){.key = slice_str("key"), .until_ms = cases[i].until_ms};
        if (commit_and_get_only_id(fx, op) != cases[i].found)
            fail_msg("case %zu", i);
    }
}

/* Whoever may not search values must not learn anything about other parts of the args. */
static void without_values_only_whole_ids_at_the_given_paths_are_found(void **state)
{
    static const struct {
        const char *args, *paths, *words;
        bool found;
    } cases[] = {
        {"\x81\xa2no\xa2x7", "no", "x7", true},
        {"\x81\xa2no\xa2x7", "no", "NO:X7", true},
        {"\x81\xa2no\xa2x7", "no", "x", false},
        {"\x81\xa2no\xa2x7", "no", "x*", false},
        {"\x81\xa2no\xa2x7", "", "x7", false},
        {"\x81\xa2no\xa2x7", "other", "x7", false},
        {"\x81\xa2no\xa2x7", "other no", "x7", true},
        {"\x81\xa2no\xa2x7", "no.more", "x7", false},
        {"\x82\xa3pin\xa2y8\xa2no\xa2x7", "no", "x7", true},
        {"\x82\xa3pin\xa2y8\xa2no\xa2x7", "no", "y8", false},
        {"\x81\xa4opts\x81\xa2no\xa2x7", "opts.no", "x7", true},
        {"\x81\xa4opts\x81\xa2no\xa2x7", "opts", "x7", false},
        {"\x92\xa2no\xa2x7", "no", "x7", false}, /* an array */
        {"\x81\x01\xa2x7", "no", "x7", false},   /* a key that is a number */
        {"", "no", "x7", false},
        {"\x81", "no", "x7", false}, /* these three are truncated */
        {"\x81\xa2no", "no", "x7", false},
        {"\x82\xa3pin\xa9x7", "no", "x7", false},
    };
    struct fixture *fx = *state;
    fx_lane(fx, 1, "q", "k");
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint64_t id = submit_with_args(fx, slice_str(cases[i].args))->submit.first_id;
        struct op *op = add_list(fx, "", "");
        op->list.after = id - 1;
        op->list.search = (struct job_search){.text = slice_str(cases[i].words),
                                              .no_values = true,
                                              .id_paths = slice_str(cases[i].paths)};
        if (commit_and_get_only_id(fx, op) != (cases[i].found ? id : 0))
            fail_msg("case %zu", i);
    }
}

static void a_running_job_is_found_by_its_current_worker_only(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "q", "k");
    uint64_t id = fx_submit(fx, 1, 1, "job")->submit.first_id;
    const struct attempt failed = {
        .number = 1, .run = 1, .outcome = ATTEMPT_FAILED, .worker = slice_str("former")};
    const struct running_job running = {id, 1, PRIORITY_DEFAULT, slice_str("current")};
    struct job_head head = fx_failed_head(fx, id, JOB_READY);
    head.attempts = 1;
    fx_update(fx, &head)->update.attempt = &failed;
    for (unsigned i = 0; i < 4; i++) {
        bool runs = i & 1u, asks_for_current = i & 2u;
        struct op *op = add_list(fx, "", "");
        op->list.running = &running;
        op->list.running_count = runs;
        op->list.search.text = slice_str(asks_for_current ? "worker:current" : "worker:former");
        assert_int_equal(commit_and_get_only_id(fx, op), runs == asks_for_current ? id : 0);
    }
}

static void damage_last_byte_of_ready_job(struct fixture *fx, uint64_t id)
{
    static uint8_t row[2 * SKIM_BYTES];
    struct key k;
    struct slice key = key_ready(&k, 1, PRIORITY_DEFAULT, id), value;
    assert_int_equal(engine_begin(fx->engine), 0);
    assert_int_equal(engine_get(fx->engine, TABLE_READY, key, &value), 0);
    memcpy(row, value.data, value.len);
    row[value.len - 1] ^= 1;
    assert_int_equal(engine_put(fx->engine, TABLE_READY, key, slice_of(row, value.len), PUT_SET),
                     0);
    assert_int_equal(engine_commit(fx->engine), 0);
}

static void damage_to_large_args_is_found_unless_the_list_only_glances_at_the_job(void **state)
{
    static const uint8_t args[SKIM_BYTES + 1];
    static const struct {
        uint64_t expires_ms, total_timeout_ms;
        uint32_t preview;
        bool only_counts, for_order;
        int error;
    } cases[] = {
        {.only_counts = true},
        {.preview = PREVIEW_MIN},
        {.error = MUSTER_EDAMAGED},
        {.preview = sizeof args, .error = MUSTER_EDAMAGED},
        {.preview = PREVIEW_MIN, .for_order = true, .error = MUSTER_EDAMAGED},
        {.preview = PREVIEW_MIN, .expires_ms = 1800000000000, .error = MUSTER_EDAMAGED},
        {.preview = PREVIEW_MIN, .total_timeout_ms = 60000, .error = MUSTER_EDAMAGED},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        fixture_again(state);
        struct fixture *fx = *state;
        fx_lane(fx, 1, "q", "k");
        struct op *op = submit_with_args(fx, slice_of(args, sizeof args));
        op->submit.spec->expires_ms = cases[i].expires_ms;
        op->submit.spec->total_timeout_ms = cases[i].total_timeout_ms;
        fx_commit(fx);
        damage_last_byte_of_ready_job(fx, op->submit.first_id);
        op = add_list(fx, "", "");
        op->list.preview = cases[i].preview;
        op->list.only_counts = cases[i].only_counts;
        op->list.for_order = cases[i].for_order;
        assert_int_equal(fx_try_commit(fx), cases[i].error);
        assert_int_equal(op->list.count, cases[i].error ? 0 : 1);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH(a_unique_key_finds_the_live_job_of_its_queue_and_kind),
        BOTH(an_idempotency_key_finds_its_job_only_within_the_other_filters),
        BOTH(without_values_only_whole_ids_at_the_given_paths_are_found),
        BOTH(a_running_job_is_found_by_its_current_worker_only),
        cmocka_unit_test_setup_teardown(
            damage_to_large_args_is_found_unless_the_list_only_glances_at_the_job, fixture_memory,
            fixture_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
