/* test_keys.c: when an idempotency key is still held, for each way in which its job can end. */
#include <stdio.h>

#include "broker/store/tables/value_hash.h"
#include "tests/unit/broker/store/fixture.h"

#define MINUTE_MS 60000ull
#define DAY_MS    86400000ull

static struct op *submit_with_key(struct fixture *fx, const char *key, const char *args)
{
    struct op *op = fx_submit(fx, 1, 1, args);
    fx_keys(fx, op, (const char *const[]){key});
    op->submit.settled = true;
    return op;
}

static int outcome_of(const struct op *op)
{
    return op->submit.outcomes ? op->submit.outcomes[0] : SUBMIT_NEW;
}

static int submit_and_get_outcome(struct fixture *fx, const char *key)
{
    struct op *op = submit_with_key(fx, key, "a");
    fx_commit(fx);
    return outcome_of(op);
}

static uint64_t submit_expecting_new(struct fixture *fx, const char *key)
{
    struct op *op = submit_with_key(fx, key, "a");
    fx_commit(fx);
    assert_int_equal(outcome_of(op), SUBMIT_NEW);
    return op->submit.first_id;
}

static struct end_row *end_job(struct fixture *fx, uint64_t id, uint8_t state, bool by_hand)
{
    struct end_row *r = fx_end(fx, id, 1, state);
    r->flags = JOB_HAS_ROW | JOB_KEYED;
    r->by_hand = by_hand;
    return r;
}

static void park_job(struct fixture *fx, uint64_t id)
{
    fx_update(fx, &(struct job_head){.id = id,
                                     .seq = id,
                                     .lane = 1,
                                     .run = 2,
                                     .failures = 1,
                                     .flags = JOB_HAS_ROW | JOB_KEYED,
                                     .priority = PRIORITY_DEFAULT,
                                     .state = JOB_PARKED});
    fx_commit(fx);
}

static void an_end_by_hand_frees_the_key(void **state)
{
    static const struct {
        const char *key;
        bool parked;
        uint8_t state;
        bool by_hand;
        int then;
    } rows[] = {
        {"cancelled", false, JOB_CANCELLED, true, SUBMIT_NEW},
        {"deleted", true, JOB_STATE_COUNT, true, SUBMIT_NEW},
        {"completed", false, JOB_COMPLETED, false, SUBMIT_DUPLICATE},
        {"discarded by its handler", false, JOB_CANCELLED, false, SUBMIT_DUPLICATE},
        {"expired", false, JOB_EXPIRED, false, SUBMIT_DUPLICATE},
    };
    struct fixture *fx = *state;
    fx_lane(fx, 1, "default", "mail");
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        uint64_t id = submit_expecting_new(fx, rows[i].key);
        assert_int_equal(submit_and_get_outcome(fx, rows[i].key), SUBMIT_DUPLICATE);
        if (rows[i].parked)
            park_job(fx, id);
        end_job(fx, id, rows[i].state, rows[i].by_hand);
        fx_commit(fx);
        fx_reopen(fx);
        assert_int_equal(submit_and_get_outcome(fx, rows[i].key), rows[i].then);
        assert_int_equal(submit_and_get_outcome(fx, rows[i].key), SUBMIT_DUPLICATE);
    }
    fx_verify(fx);
}

/* A submit conflicts only with the job that holds the key now, not with an earlier holder. */
static void another_body_may_take_a_freed_key(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "default", "mail");
    uint64_t id = submit_expecting_new(fx, "k");
    struct op *op = submit_with_key(fx, "k", "other");
    fx_commit(fx);
    assert_int_equal(outcome_of(op), SUBMIT_CONFLICT);
    end_job(fx, id, JOB_CANCELLED, true);
    op = submit_with_key(fx, "k", "other"); /* in the same commit */
    fx_commit(fx);
    assert_int_equal(outcome_of(op), SUBMIT_NEW);
    uint64_t holder = op->submit.first_id;
    op = submit_with_key(fx, "k", "a");
    fx_commit(fx);
    assert_int_equal(outcome_of(op), SUBMIT_CONFLICT);
    assert_true(op->submit.ids[0] == holder);
}

static void a_cancelled_job_keeps_its_key_while_it_runs(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "default", "mail");
    uint64_t id = submit_expecting_new(fx, "k");
    end_job(fx, id, JOB_CANCELLED, true)->ran = true;
    fx_commit(fx);
    assert_int_equal(submit_and_get_outcome(fx, "k"), SUBMIT_DUPLICATE);
    fx_op(fx, OP_STOPPED)->stopped.id = id;
    struct op *op = submit_with_key(fx, "k", "a");
    fx_commit(fx);
    assert_int_equal(outcome_of(op), SUBMIT_NEW);
    /* An OP_STOPPED for a job that was not cancelled frees no key. */
    fx_op(fx, OP_STOPPED)->stopped.id = op->submit.first_id;
    fx_commit(fx);
    assert_int_equal(submit_and_get_outcome(fx, "k"), SUBMIT_DUPLICATE);
}

/* After a restart, the broker cannot know whether the run goes on until its workers have
 * reported. */
static void a_restart_keeps_the_key_until_all_is_settled(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "default", "mail");
    uint64_t stopping = submit_expecting_new(fx, "stopping"),
             doubt = submit_expecting_new(fx, "doubt");
    end_job(fx, stopping, JOB_CANCELLED, true)->ran = true;
    fx_commit(fx);
    struct boot boot = fx_boot(fx);
    boot_free(&boot);
    end_job(fx, doubt, JOB_CANCELLED, true);
    fx_commit(fx);
    static const char *const keys[] = {"stopping", "doubt"};
    for (int i = 0; i < 2; i++) {
        struct op *op = submit_with_key(fx, keys[i], "a");
        op->submit.settled = false;
        fx_commit(fx);
        assert_int_equal(outcome_of(op), SUBMIT_DUPLICATE);
        assert_int_equal(submit_and_get_outcome(fx, keys[i]), SUBMIT_NEW);
    }
}

/* The row that marks a key as free is deleted by age. That must not make the key, whose row is
 * older, held again. */
static void a_freed_key_stays_free(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "default", "mail");
    uint64_t id = submit_expecting_new(fx, "k");
    fx->wall_ms += DAY_MS / 2;
    end_job(fx, id, JOB_CANCELLED, true);
    fx_commit(fx);
    assert_int_equal(fx_rows(fx, TABLE_KEY), 2);
    fx->wall_ms += DAY_MS + 1;
    assert_int_equal(submit_and_get_outcome(fx, "k"), SUBMIT_NEW);
    for (int i = 0; i < 3; i++)
        assert_int_equal(submit_and_get_outcome(fx, "k"), SUBMIT_DUPLICATE);
    (void)submit_expecting_new(fx, "other");
    assert_int_equal(fx_rows(fx, TABLE_KEY), 2);
}

/* A completed job's key is held for a day, whether or not it has been swept away by then. */
static void a_key_is_held_for_exactly_a_day(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "default", "mail");
    uint64_t id = submit_expecting_new(fx, "k");
    end_job(fx, id, JOB_COMPLETED, false);
    fx_commit(fx);
    fx->wall_ms += DAY_MS;
    assert_int_equal(submit_and_get_outcome(fx, "k"), SUBMIT_DUPLICATE);
    fx->wall_ms += 1;
    assert_int_equal(submit_and_get_outcome(fx, "k"), SUBMIT_NEW);
}

static uint64_t submit_with_temporary_key(struct fixture *fx, const char *key)
{
    struct op *op = submit_with_key(fx, key, "a");
    op->submit.temporary_keys = true;
    fx_commit(fx);
    assert_int_equal(outcome_of(op), SUBMIT_NEW);
    return op->submit.first_id;
}

/* Old keys are swept only in a commit that writes. */
static void trigger_key_sweep(struct fixture *fx)
{
    fx_submit(fx, 1, 1, "plain");
    fx_commit(fx);
}

static void a_temporary_key_lasts_ten_minutes_and_as_long_as_its_job(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "default", "mail");
    uint64_t ended = submit_with_temporary_key(fx, "ended"),
             slow = submit_with_temporary_key(fx, "slow");
    uint64_t chosen = submit_expecting_new(fx, "chosen");
    end_job(fx, ended, JOB_COMPLETED, false);
    end_job(fx, chosen, JOB_COMPLETED, false);
    /* A duplicate changes nothing. */
    submit_with_key(fx, "chosen", "a")->submit.temporary_keys = true;
    fx_commit(fx);
    fx_reopen(fx);
    fx_verify(fx);
    fx->wall_ms += 10 * MINUTE_MS;
    trigger_key_sweep(fx);
    assert_int_equal(submit_and_get_outcome(fx, "ended"), SUBMIT_DUPLICATE);
    fx->wall_ms += 1;
    assert_int_equal(submit_and_get_outcome(fx, "ended"), SUBMIT_NEW);
    assert_int_equal(submit_and_get_outcome(fx, "chosen"), SUBMIT_DUPLICATE);
    fx->wall_ms += 2 * DAY_MS;
    trigger_key_sweep(fx);
    assert_int_equal(submit_and_get_outcome(fx, "slow"), SUBMIT_DUPLICATE);
    end_job(fx, slow, JOB_COMPLETED, false);
    assert_int_equal(submit_and_get_outcome(fx, "slow"), SUBMIT_NEW);
}

static void a_temporary_key_is_freed_like_any_other(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "default", "mail");
    uint64_t waiting = submit_with_temporary_key(fx, "waiting"),
             running = submit_with_temporary_key(fx, "running");
    end_job(fx, waiting, JOB_CANCELLED, true);
    assert_int_equal(submit_and_get_outcome(fx, "waiting"), SUBMIT_NEW);
    fx->wall_ms += 60 * MINUTE_MS;
    end_job(fx, running, JOB_CANCELLED, true)->ran = true;
    fx_commit(fx);
    trigger_key_sweep(fx);
    assert_int_equal(submit_and_get_outcome(fx, "running"), SUBMIT_DUPLICATE);
    fx_op(fx, OP_STOPPED)->stopped.id = running;
    assert_int_equal(submit_and_get_outcome(fx, "running"), SUBMIT_NEW);
}

/* The cancelled run is never reported as stopped. */
static void the_key_of_a_run_that_never_stops_expires_in_a_day(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "default", "mail");
    end_job(fx, submit_with_temporary_key(fx, "k"), JOB_CANCELLED, true)->ran = true;
    fx_commit(fx);
    fx->wall_ms += DAY_MS + 1;
    trigger_key_sweep(fx);
    assert_int_equal(fx_rows(fx, TABLE_KEY), 0);
}

enum { PER_MINUTE = 100 };

/* Submits a minute's jobs with keys in no order, or in rising order, and completes them. */
static void run_minute_of_keyed_jobs(struct fixture *fx, uint32_t minute, bool rising)
{
    char texts[PER_MINUTE][16];
    const char *keys[PER_MINUTE];
    for (uint32_t i = 0; i < PER_MINUTE; i++) {
        uint32_t n = minute * PER_MINUTE + i;
        snprintf(texts[i], sizeof texts[i], "%08x", rising ? n : n * 2654435761u);
        keys[i] = texts[i];
    }
    struct op *op = fx_submit(fx, 1, PER_MINUTE, "a");
    fx_keys(fx, op, keys);
    op->submit.temporary_keys = true;
    uint64_t first_id = op->submit.first_id;
    for (uint64_t i = 0; i < PER_MINUTE; i++)
        end_job(fx, first_id + (i << SHARD_BITS), JOB_COMPLETED, false);
    fx_commit(fx);
    fx->wall_ms += MINUTE_MS;
}

static void temporary_keys_do_not_pile_up(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "default", "mail");
    for (uint32_t minute = 0; minute < 120; minute++) {
        run_minute_of_keyed_jobs(fx, minute, minute >= 60);
        assert_in_range(fx_rows(fx, TABLE_KEY), (minute < 10 ? minute : 10) * PER_MINUTE,
                        23 * PER_MINUTE);
    }
}

static uint64_t hash_of(struct slice value)
{
    uint64_t hash;
    assert_int_equal(value_hash(value, 1, &hash), 0);
    return hash;
}

/* These hashes are stored on disk, so a change would break existing data. */
static void value_hashes_never_change(void **state)
{
    (void)state;
    /* {"a": [null, true, 1, -1, 1.5], bin "b": {1: 2, 1: 3}} */
    static const char value[] = "\x82\xa1\x61\x95\xc0\xc3\x01\xff\xca\x3f\xc0\x00\x00"
                                "\xc4\x01\x62\x82\x01\x02\x01\x03";
    assert_int_equal(hash_of(slice_of(value, sizeof value - 1)), 0xfb395f30681b0bfe);
}

#define HASH(literal) hash_of(slice_of(literal, sizeof(literal) - 1))

static void equal_values_have_one_hash(void **state)
{
    (void)state;
    assert_int_equal(HASH("\xca\x40\x00\x00\x00"), HASH("\x02"));     /* 2.0 */
    assert_int_equal(HASH("\xca\xc0\x00\x00\x00"), HASH("\xfe"));     /* -2.0 */
    assert_int_not_equal(HASH("\xca\xc0\x20\x00\x00"), HASH("\xfe")); /* -2.5 */
    /* 2^64 and 2^65, and their negatives, fit no integer. */
    assert_int_not_equal(HASH("\xca\x5f\x80\x00\x00"), HASH("\xca\x60\x00\x00\x00"));
    assert_int_not_equal(HASH("\xca\xdf\x80\x00\x00"), HASH("\xca\xe0\x00\x00\x00"));
}

/* Returns the hash of the map {i % keys: i} for 40 numbers i, beginning at `first`. */
static uint64_t hash_of_rotated_map(unsigned keys, unsigned first)
{
    uint8_t map[3 + 2 * 40] = {0xde, 0, 40};
    for (unsigned i = 0; i < 40; i++) {
        unsigned number = (first + i) % 40;
        map[3 + 2 * i] = (uint8_t)(number % keys);
        map[4 + 2 * i] = (uint8_t)number;
    }
    return hash_of(slice_of(map, sizeof map));
}

static void the_hash_of_a_large_map_ignores_order_unless_a_key_repeats(void **state)
{
    (void)state;
    assert_int_equal(hash_of_rotated_map(40, 0), hash_of_rotated_map(40, 7));
    assert_int_not_equal(hash_of_rotated_map(30, 0), hash_of_rotated_map(30, 7));
}

static void invalid_msgpack_is_hashed_as_bytes(void **state)
{
    (void)state;
    static uint8_t deep[1 << 20];
    memset(deep, 0x91, sizeof deep);
    assert_int_not_equal(hash_of(slice_of(deep, sizeof deep)), hash_of(slice_of(deep, 1000)));
    assert_int_not_equal(hash_of(slice_str("\x01\x02")), hash_of(slice_str("\x01\x03")));
    assert_int_not_equal(hash_of(slice_str("\xdf\xff\xff\xff\xff")), hash_of(SLICE_EMPTY));
    assert_int_not_equal(HASH("\x92\xc1\x01"), HASH("\x92\xc1\x02"));
    assert_int_not_equal(HASH("\x81\xc1\x01"), HASH("\x81\xc1\x02"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH(an_end_by_hand_frees_the_key),
        BOTH(another_body_may_take_a_freed_key),
        BOTH(a_cancelled_job_keeps_its_key_while_it_runs),
        BOTH(a_restart_keeps_the_key_until_all_is_settled),
        BOTH(a_freed_key_stays_free),
        BOTH(a_key_is_held_for_exactly_a_day),
        BOTH(a_temporary_key_lasts_ten_minutes_and_as_long_as_its_job),
        BOTH(a_temporary_key_is_freed_like_any_other),
        BOTH(the_key_of_a_run_that_never_stops_expires_in_a_day),
        BOTH(temporary_keys_do_not_pile_up),
        cmocka_unit_test(value_hashes_never_change),
        cmocka_unit_test(equal_values_have_one_hash),
        cmocka_unit_test(the_hash_of_a_large_map_ignores_order_unless_a_key_repeats),
        cmocka_unit_test(invalid_msgpack_is_hashed_as_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
