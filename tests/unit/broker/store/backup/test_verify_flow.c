/* test_verify_flow.c: each kind of damage to jobs, limits, groups, keys and batches is found. */
#include "tests/unit/broker/store/sample.h"

#include "broker/store/flow/flow.h"

static struct {
    uint64_t ordered, shared, unique; /* the first job of each group */
} ids;

/* Submits `count` jobs with this one-letter key as their group, or as their unique key. */
static uint64_t submit_grouped_or_unique(struct fixture *fx, const char *key, uint32_t count,
                                         bool ordered, bool unique)
{
    static const uint8_t ones[] = {1, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0};
    struct op *op = fx_submit(fx, 1, count, "job");
    struct slice lengths = slice_of(ones, 4 * (size_t)count);
    struct slice keys = slice_of(memset(batch_alloc(fx->b, count), *key, count), count);
    op->submit.spec->ordered = ordered;
    op->submit.job_keys = unique ? (struct job_keys){.unique_lengths = lengths, .unique_keys = keys}
                                 : (struct job_keys){.group_lengths = lengths, .group_keys = keys};
    return op->submit.first_id;
}

/* Group o is owned, t waits for a worker, a is on the agenda, s has a run that is stopping. */
static void fill_store_with_groups(struct fixture *fx)
{
    static const struct limit_row each_group = {.scope = LIMIT_OF_EACH_GROUP,
                                                .name = {(const uint8_t *)"q", 1},
                                                .limit = {.capped = true, .concurrency = 2}};
    fx_lane(fx, 1, "q", "k");
    fx_op(fx, OP_LIMIT)->limit.row = each_group;
    fx_commit(fx);
    fx_op(fx, OP_UNBLOCK)->unblock.most = 1; /* ends the sweep after the limit */
    ids.ordered = submit_grouped_or_unique(fx, "o", 3, true, false);
    ids.shared = submit_grouped_or_unique(fx, "t", 3, false, false);
    ids.unique = submit_grouped_or_unique(fx, "u", 1, false, true);
    fx_end(fx, submit_grouped_or_unique(fx, "a", 2, false, false), 1, JOB_COMPLETED)->flags =
        JOB_HAS_ROW;
    struct end_row *cancel =
        fx_end(fx, submit_grouped_or_unique(fx, "s", 1, false, false), 1, JOB_CANCELLED);
    cancel->flags = JOB_HAS_ROW;
    cancel->by_hand = cancel->ran = true;
    fx_commit(fx);
    fx_verify(fx);
}

static void begin_and_find_nth_key(struct fixture *fx, enum table table, uint64_t n,
                                   struct key *ret)
{
    assert_int_equal(engine_begin(fx->engine), 0);
    assert_true(sample_find_key(fx, table, n, ret));
}

static void missing_or_unreadable_rows_are_reported(void **state)
{
    static const struct {
        enum table table;
        uint64_t rows;
        const char *missing;
    } tables[] = {
        {TABLE_GROUP, 5, "incorrect job counts"},
        {TABLE_LINE, 5, "blocked in lines: 5 recorded, 4 found"},
        {TABLE_TURN, 2, "the group's index entry is missing"},
        {TABLE_STOPPING, 1, "incorrect job counts"},
        {TABLE_LIMIT, 1, NULL},
        {TABLE_KEY, 1, NULL},
    };
    struct fixture *fx = *state;
    struct key k;
    fill_store_with_groups(fx);
    for (size_t t = 0; t < sizeof tables / sizeof tables[0]; t++) {
        enum table table = tables[t].table;
        assert_int_equal(fx_rows(fx, table), tables[t].rows);
        for (uint64_t n = 0; n < tables[t].rows; n++) {
            begin_and_find_nth_key(fx, table, n, &k);
            assert_int_equal(
                engine_put(fx->engine, table, key_slice(&k), slice_str("garbage"), PUT_SET), 0);
            expect_problem_and_abort(fx, "the record is damaged");
            if (!tables[t].missing)
                continue;
            begin_and_find_nth_key(fx, table, n, &k);
            assert_int_equal(row_del(fx->store, table, key_slice(&k)), 0);
            expect_problem_and_abort(fx, tables[t].missing);
        }
    }
}

static struct group_record get_group(struct fixture *fx, const char *name)
{
    struct key k;
    struct group_record g;
    assert_int_equal(group_read(fx->store, key_group(&k, slice_str("q"), slice_str(name)), &g), 0);
    return g;
}

static void put_group(struct fixture *fx, const char *name, const struct group_record *g)
{
    struct key k;
    struct enc e;
    struct slice key = key_group(&k, slice_str("q"), slice_str(name));
    assert_int_equal(row_begin(fx->store, GROUP_BOUND, &e), 0);
    group_encode(&e, g);
    assert_int_equal(row_put(fx->store, &e, TABLE_GROUP, key, PUT_SET), 0);
}

#define GROUP_WITH(name, change, words)                                                            \
    do {                                                                                           \
        assert_int_equal(engine_begin(fx->engine), 0);                                             \
        struct group_record g = get_group(fx, name);                                               \
        change;                                                                                    \
        put_group(fx, name, &g);                                                                   \
        expect_problem_and_abort(fx, words);                                                       \
    } while (0)

static void delete_turn_row(struct fixture *fx, struct group_record *g, const char *name)
{
    struct key group, k;
    struct slice key =
        group_current_index_key(&k, g, key_group(&group, slice_str("q"), slice_str(name)));
    assert_int_equal(row_del(fx->store, TABLE_TURN, key), 0);
    g->index_key_len = 0;
}

/* Moves one from a group's count of active jobs to another's, so that the queue's sum stays
 * right. */
static void move_active_between_groups(struct fixture *fx, struct group_record *to,
                                       const char *from)
{
    struct group_record g = get_group(fx, from);
    g.state.active--;
    to->state.active++;
    put_group(fx, from, &g);
}

static void inconsistent_groups_are_reported(void **state)
{
    struct fixture *fx = *state;
    fill_store_with_groups(fx);
    GROUP_WITH("o", g.state.active++, "incorrect job counts");
    GROUP_WITH("o", move_active_between_groups(fx, &g, "s"), "incorrect job counts");
    GROUP_WITH("o", g.state.blocked--, "incorrect job counts");
    GROUP_WITH("o", g.state.reserved++, "incorrect job counts");
    GROUP_WITH("o", g.state.owner = 0, "is not the owner of its group");
    GROUP_WITH("s", g.state.owner = ids.ordered,
               "the group's owner is not one of its ordered jobs");
    GROUP_WITH("t", g.state.owner = ids.shared, "the group's owner is not one of its ordered jobs");
    GROUP_WITH("o", g.line = get_group(fx, "t").line,
               "the entry does not match any blocked job in this group");
    GROUP_WITH("t", g.index_key[KEY_BAND_INDEX_BYTES - 2]++, "does not match its first job");
    GROUP_WITH("t", g.index_key_len = 0, "the index entry does not match any group");
    GROUP_WITH("a", g.index_key_len = 0, "the index entry does not match any group");
    GROUP_WITH("t", delete_turn_row(fx, &g, "t"), "the group's index entry is missing");
    GROUP_WITH("a", delete_turn_row(fx, &g, "a"), "the group's index entry is missing");
}

#define JOB_WITH(id, change, words)                                                                \
    do {                                                                                           \
        struct record r;                                                                           \
        assert_int_equal(engine_begin(fx->engine), 0);                                             \
        assert_int_equal(job_get(fx->store, id, &r), 0);                                           \
        change;                                                                                    \
        assert_int_equal(job_put(fx->store, &r.head, &r.spec, r.args), 0);                         \
        expect_problem_and_abort(fx, words);                                                       \
    } while (0)

static void inconsistent_jobs_are_reported(void **state)
{
    struct fixture *fx = *state;
    struct key k;
    fill_store_with_groups(fx);
    uint64_t blocked = ids.shared + 256;
    JOB_WITH(ids.shared, r.head.flags |= JOB_BLOCKED, "the record is damaged");
    JOB_WITH(ids.shared, r.spec.group_key = SLICE_EMPTY, "the record is damaged");
    JOB_WITH(ids.shared, r.spec.group_key = slice_str("x"), "incorrect job counts");
    JOB_WITH(blocked, r.head.flags &= ~(uint32_t)JOB_BLOCKED, "blocked: 5 recorded, 4 found");
    JOB_WITH(blocked, r.head.priority++, "the entry does not match any blocked job in this group");
    JOB_WITH(ids.unique, r.spec.unique_key = slice_str("x"), "does not have this unique key");
    JOB_WITH(ids.shared, r.head.state = JOB_PARKED, "different state or queue position");
    JOB_WITH(ids.shared, r.head.lane++, "different state or queue position");
    JOB_WITH(ids.shared, r.head.priority++, "different state or queue position");
    JOB_WITH(ids.shared, r.head.seq++, "different state or queue position");
    assert_int_equal(engine_begin(fx->engine), 0);
    struct record r;
    assert_int_equal(job_get(fx->store, blocked, &r), 0);
    assert_int_equal(row_put_empty(fx->store, TABLE_DUE, key_pair(&k, r.head.due_ms, blocked)), 0);
    expect_problem_and_abort(fx, "the index entry does not match any scheduled job");
    begin_and_find_nth_key(fx, TABLE_STOPPING, 0, &k);
    assert_int_equal(job_get(fx->store, blocked, &r), 0);
    r.head.id = key_u64_at(key_slice(&k), 0);
    assert_int_equal(job_put(fx->store, &r.head, &r.spec, r.args), 0);
    expect_problem_and_abort(fx, "the run is marked as stopping, but its job has not ended");
}

static struct op *submit_to_batch(struct fixture *fx, const char *batch, const char *after,
                                  uint32_t count)
{
    struct op *op = fx_submit(fx, 1, count, "job");
    op->submit.spec->batch = slice_str(batch);
    op->submit.spec->after = slice_str(after);
    op->submit.spec->keep_result = *batch != 0;
    return op;
}

/* Batch a has a member in each state, and b waits for it. Batch c is on the agenda. */
static void each_missing_row_of_a_batch_is_reported(void **state)
{
    static const enum table tables[] = {TABLE_BATCH, TABLE_UNFINISHED, TABLE_RESULT,
                                        TABLE_LINE,  TABLE_TURN,       TABLE_STOPPING};
    struct fixture *fx = *state;
    struct key k;
    fx_lane(fx, 1, "q", "k");
    uint64_t id = submit_to_batch(fx, "a", "", 4)->submit.first_id;
    fx_end(fx, id, 1, JOB_COMPLETED);
    struct end_row *cancel = fx_end(fx, id + ID_STEP, 1, JOB_CANCELLED);
    cancel->by_hand = cancel->ran = true;
    struct job_head parked = fx_failed_head(fx, id + 2 * ID_STEP, JOB_PARKED);
    fx_update(fx, &parked);
    fx_end(fx, submit_to_batch(fx, "c", "", 1)->submit.first_id, 1, JOB_COMPLETED);
    submit_to_batch(fx, "b", "a", 2)->submit.spec->run_if = RUN_IF_ENDED;
    fx_commit(fx);
    fx_verify(fx);
    for (size_t t = 0; t < sizeof tables / sizeof tables[0]; t++) {
        assert_true(fx_rows(fx, tables[t]) > 0);
        for (uint64_t n = 0; n < fx_rows(fx, tables[t]); n++) {
            begin_and_find_nth_key(fx, tables[t], n, &k);
            assert_int_equal(row_del(fx->store, tables[t], key_slice(&k)), 0);
            expect_problem_and_abort(fx,
                                     tables[t] == TABLE_UNFINISHED ? "is inconsistent" : "batch");
        }
    }
}

/* The stray row has a valid checksum. */
static void a_stray_row_is_reported_in_every_table(void **state)
{
    struct fixture *fx = *state;
    for (enum table table = 0; table < TABLE_COUNT; table++) {
        assert_int_equal(engine_begin(fx->engine), 0);
        assert_int_equal(row_put_empty(fx->store, table, slice_str("abc")), 0);
        expect_problem_in_table(fx, table);
    }
}

/* Copies a row, with a right checksum, to a key that differs in one byte. */
static void copy_row_to_altered_key(struct fixture *fx, enum table table, struct key *k,
                                    size_t byte)
{
    struct slice value;
    struct dec d;
    struct enc e;
    assert_int_equal(engine_get(fx->engine, table, key_slice(k), &value), 0);
    assert_true(frame_open(table, key_slice(k), value, &d));
    assert_int_equal(row_begin(fx->store, value.len, &e), 0);
    enc_raw(&e, dec_rest(&d));
    k->bytes[byte] ^= byte % 2 ? 0x40 : 0x01;
    assert_int_equal(row_put(fx->store, &e, table, key_slice(k), PUT_NEW), 0);
}

static void rows_under_wrong_keys_are_reported(void **state)
{
    static const enum table tables[] = {TABLE_LANE,      TABLE_CLIENT,  TABLE_CLIENT_USE,
                                        TABLE_READY,     TABLE_JOB,     TABLE_DUE,
                                        TABLE_PARKED_AT, TABLE_ATTEMPT, TABLE_PARKED};
    static struct attempt attempt = {.number = 1, .run = 1, .outcome = ATTEMPT_FAILED};
    struct fixture *fx = *state;
    struct key k;
    fx_lane(fx, 1, "q", "k");
    struct op *op = fx_submit(fx, 1, 3, "job");
    fx_session(op, 1, 1, 0);
    uint64_t id = op->submit.first_id;
    struct job_head parked = fx_failed_head(fx, id, JOB_PARKED);
    struct job_head scheduled = fx_failed_head(fx, id + 2 * ID_STEP, JOB_SCHEDULED);
    parked.attempts = 1;
    fx_update(fx, &parked)->update.attempt = &attempt;
    fx_update(fx, &scheduled);
    fx_commit(fx);
    fx_verify(fx);
    for (size_t t = 0; t < sizeof tables / sizeof tables[0]; t++) {
        size_t byte = 0;
        do {
            begin_and_find_nth_key(fx, tables[t], 0, &k);
            copy_row_to_altered_key(fx, tables[t], &k, byte);
            expect_problem_in_table(fx, tables[t]);
        } while (++byte < k.len);
    }
    JOB_WITH(id, r.head.state = JOB_SCHEDULED, "the record does not match any parked job");
    JOB_WITH(id, r.head.lane++, "the record does not match any parked job");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(missing_or_unreadable_rows_are_reported, fixture_memory,
                                        fixture_down),
        cmocka_unit_test_setup_teardown(inconsistent_groups_are_reported, fixture_memory,
                                        fixture_down),
        cmocka_unit_test_setup_teardown(inconsistent_jobs_are_reported, fixture_memory,
                                        fixture_down),
        cmocka_unit_test_setup_teardown(each_missing_row_of_a_batch_is_reported, fixture_memory,
                                        fixture_down),
        cmocka_unit_test_setup_teardown(a_stray_row_is_reported_in_every_table, fixture_memory,
                                        fixture_down),
        cmocka_unit_test_setup_teardown(rows_under_wrong_keys_are_reported, fixture_memory,
                                        fixture_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
