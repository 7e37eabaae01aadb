/* test_unique.c: which submits are merged, what debounce changes, and SUBMITs that keep their
 * order. */
#include "tests/unit/broker/store/fixture.h"

#define PERIOD_MS 1000

static struct slice make_length_column(struct fixture *fx, const char *text)
{
    uint8_t *column = batch_alloc(fx->b, 4);
    column_put_u32(column, 0, (uint32_t)strlen(text));
    return slice_of(column, 4);
}

/* One job with the unique key "u", and the args "<prefix>0". */
static struct op *submit_unique(struct fixture *fx, uint32_t lane, const char *prefix)
{
    struct op *op = fx_submit(fx, lane, 1, prefix);
    op->submit.job_keys.unique_lengths = make_length_column(fx, "u");
    op->submit.job_keys.unique_keys = slice_str("u");
    return op;
}

static struct op *submit_debounced(struct fixture *fx, const char *prefix, uint64_t most_ms)
{
    struct op *op = submit_unique(fx, 1, prefix);
    op->submit.state = JOB_SCHEDULED;
    op->submit.spec->debounce_ms = op->submit.delay_ms = PERIOD_MS;
    op->submit.spec->debounce_max_ms = most_ms;
    op->submit.due_ms = fx->wall_ms + PERIOD_MS;
    return op;
}

/* Commits the submit, and returns the ID that its submitter gets. */
static uint64_t commit_and_get_acked_id(struct fixture *fx, const struct op *op)
{
    fx_commit(fx);
    assert_int_equal(op->result, 0);
    if (!op->submit.outcomes)
        return op->submit.first_id;
    assert_int_equal(op->submit.outcomes[0], SUBMIT_DUPLICATE);
    return op->submit.ids[0];
}

static struct job_head check_args_and_get_head(struct fixture *fx, uint64_t id, const char *args)
{
    struct op read = fx_jobs(fx, id);
    struct job_head head = read.jobs.views[0].head;
    assert_int_equal(read.jobs.views[0].error, 0);
    assert_true(text_is(read.jobs.views[0].args, args));
    blob_unref(read.memory);
    return head;
}

/* Makes the job ready, as the core does when it is due, and returns the head that the store has
 * kept. */
static struct job_head commit_ready_and_read_head(struct fixture *fx, struct job_head head,
                                                  const char *args)
{
    head.state = JOB_READY;
    head.seq = fx_draw(fx, 1);
    fx_update(fx, &head);
    fx_commit(fx);
    return check_args_and_get_head(fx, head.id, args);
}

static void a_waiting_job_absorbs_submits_of_its_lane(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "q", "k");
    fx_lane(fx, 2, "q", "other");
    uint64_t id = commit_and_get_acked_id(fx, submit_unique(fx, 1, "first"));
    fx_reopen(fx);
    assert_int_equal(commit_and_get_acked_id(fx, submit_unique(fx, 1, "second")), id);
    (void)check_args_and_get_head(fx, id, "first0");
    assert_int_not_equal(commit_and_get_acked_id(fx, submit_unique(fx, 2, "third")), id);
    assert_int_equal(fx_counters(fx, "q").submitted, 2);
    fx_verify(fx);
}

static void an_expired_job_absorbs_no_submit(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "q", "k");
    struct op *op = submit_unique(fx, 1, "a");
    op->submit.spec->expires_ms = fx->wall_ms + 10;
    uint64_t id = commit_and_get_acked_id(fx, op);
    fx->wall_ms += 9;
    assert_int_equal(commit_and_get_acked_id(fx, submit_unique(fx, 1, "a")), id);
    fx->wall_ms += 1;
    uint64_t next = commit_and_get_acked_id(fx, submit_unique(fx, 1, "a"));
    assert_int_not_equal(next, id);
    assert_int_equal(commit_and_get_acked_id(fx, submit_unique(fx, 1, "a")), next);
}

static void a_unique_key_lasts_exactly_as_long_as_its_job(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "q", "k");
    uint64_t id = commit_and_get_acked_id(fx, submit_unique(fx, 1, "a"));
    fx->wall_ms += 2 * fx->options.key_age_ms;
    assert_int_equal(commit_and_get_acked_id(fx, submit_unique(fx, 1, "a")), id);
    assert_int_equal(fx_rows(fx, TABLE_KEY), 1);
    fx_end(fx, id, 1, JOB_COMPLETED)->flags = JOB_HAS_ROW;
    fx_commit(fx);
    assert_int_equal(fx_rows(fx, TABLE_KEY), 0);
}

static void debounce_postpones_up_to_the_first_maximum(void **state)
{
    struct fixture *fx = *state;
    uint64_t began_ms = fx->wall_ms;
    fx_lane(fx, 1, "q", "k");
    uint64_t id = commit_and_get_acked_id(fx, submit_debounced(fx, "a", 2000));
    struct job_head head = check_args_and_get_head(fx, id, "a0");
    fx->wall_ms += 600;
    assert_int_equal(commit_and_get_acked_id(fx, submit_debounced(fx, "longer", 9000)), id);
    fx_reopen(fx);
    fx->wall_ms = head.due_ms;
    head = commit_ready_and_read_head(fx, head, "longer0");
    assert_int_equal(head.state, JOB_SCHEDULED);
    assert_int_equal(head.due_ms, began_ms + 1600);
    fx->wall_ms += 500;
    assert_int_equal(commit_and_get_acked_id(fx, submit_debounced(fx, "c", 9000)), id);
    fx->wall_ms = head.due_ms;
    head = commit_ready_and_read_head(fx, head, "c0");
    assert_int_equal(head.due_ms, began_ms + 2000);
    fx->wall_ms = head.due_ms;
    assert_int_equal(commit_ready_and_read_head(fx, head, "c0").state, JOB_READY);
    assert_int_equal(commit_and_get_acked_id(fx, submit_debounced(fx, "d", 9000)),
                     id); /* it is due: only the args change */
    assert_int_equal(check_args_and_get_head(fx, id, "d0").state, JOB_READY);
    fx_verify(fx);
}

static void a_debounced_job_gets_ready_after_the_clock_is_set_back(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "q", "k");
    uint64_t id = commit_and_get_acked_id(fx, submit_debounced(fx, "a", 9000));
    struct job_head head = check_args_and_get_head(fx, id, "a0");
    fx->wall_ms += 600;
    assert_int_equal(commit_and_get_acked_id(fx, submit_debounced(fx, "b", 9000)), id);
    head.due_ms = fx->wall_ms -= 3600000; /* the clock was corrected */
    assert_int_equal(commit_ready_and_read_head(fx, head, "b0").state, JOB_READY);
}

static void nothing_is_merged_within_the_disk_reserve(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "q", "k");
    uint64_t id = commit_and_get_acked_id(fx, submit_debounced(fx, "a", 9000));
    fx->store->options.disk_reserve = UINT64_MAX;
    struct op *op = submit_debounced(fx, "b", 9000);
    fx_commit(fx);
    assert_int_equal(op->result, MUSTER_EDISK_RESERVE);
    (void)check_args_and_get_head(fx, id, "a0");
}

static void an_in_order_submit_is_busy_until_all_earlier_ones_are_stored(void **state)
{
    static const struct {
        uint64_t number, confirmed;
        bool in_order;
        int result;
    } steps[] = {{2, 0, true, MUSTER_EBUSY},
                 {3, 0, false, 0},
                 {4, 0, true, MUSTER_EBUSY},
                 {1, 0, true, 0},
                 {4, 0, true, MUSTER_EBUSY},
                 {2, 0, true, 0},
                 {4, 0, true, 0},
                 {6, 4, true, MUSTER_EBUSY},
                 {6, 5, true, 0},
                 {7, 0, true, 0}};
    const size_t count = sizeof steps / sizeof steps[0];
    struct fixture *fx = *state;
    fx_lane(fx, 1, "q", "k");
    fx_commit(fx);
    for (size_t i = 0; i < 2 * count; i++) { /* all in one commit, then one in each */
        struct op *op = fx_submit(fx, 1, 1, "a");
        fx_session(op, (uint8_t)(1 + i / count), steps[i % count].number,
                   steps[i % count].confirmed);
        op->submit.in_order = steps[i % count].in_order;
        if (i + 1 >= count)
            fx_commit(fx);
        for (size_t n = 0; i + 1 == count && n < count; n++)
            assert_int_equal(fx->b->ops[n].result, steps[n].result);
        if (i >= count)
            assert_int_equal(op->result, steps[i % count].result);
    }
    assert_int_equal(fx_counters(fx, "q").submitted, 12);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH(a_waiting_job_absorbs_submits_of_its_lane),
        BOTH(an_expired_job_absorbs_no_submit),
        BOTH(a_unique_key_lasts_exactly_as_long_as_its_job),
        BOTH(debounce_postpones_up_to_the_first_maximum),
        BOTH(a_debounced_job_gets_ready_after_the_clock_is_set_back),
        BOTH(nothing_is_merged_within_the_disk_reserve),
        BOTH(an_in_order_submit_is_busy_until_all_earlier_ones_are_stored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
