/* test_ring.c: which events a ring returns, and how a reader learns that it has missed some. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "client/web/events/ring.h"
#include "proto/base/rng.h"

#define SIZE 4096

static struct ring ring;

static int setup(void **state)
{
    (void)state;
    return ring_init(&ring, SIZE);
}

static int teardown(void **state)
{
    (void)state;
    ring_fini(&ring);
    return 0;
}

/* Adds a record whose text has `len` bytes and begins with the record's number. Returns that
 * number. */
static uint64_t add_record(size_t len)
{
    static char text[SIZE];
    memset(text, 'x', sizeof text);
    (void)snprintf(text, sizeof text, "%llu:", (unsigned long long)ring.last + 1);
    struct ring_record record = {.topic = slice_str("job.failed.mail"),
                                 .queue = slice_str("mail"),
                                 .text = slice_of(text, len)};
    assert_int_equal(ring_add(&ring, &record), 0);
    return record.number;
}

static void assert_record_is(const struct ring_record *record, uint64_t number)
{
    char text[32];
    int len = snprintf(text, sizeof text, "%llu:", (unsigned long long)number);
    assert_int_equal(record->number, number);
    assert_memory_equal(record->text.data, text, (size_t)len);
    assert_true(slice_is(record->topic, "job.failed.mail"));
    assert_true(slice_is(record->queue, "mail"));
}

static void test_records_are_read_in_order(void **state)
{
    uint64_t place = ring.end;
    struct ring_record record;
    (void)state;
    assert_int_equal(ring_read(&ring, &place, &record), RING_END);
    for (uint64_t i = 1; i <= 5; i++)
        assert_int_equal(add_record(20 + i), i);
    for (uint64_t i = 1; i <= 5; i++) {
        assert_int_equal(ring_read(&ring, &place, &record), RING_RECORD);
        assert_int_equal(record.text.len, 20 + i);
        assert_record_is(&record, i);
    }
    assert_int_equal(ring_read(&ring, &place, &record), RING_END);
    add_record(10);
    assert_int_equal(ring_read(&ring, &place, &record), RING_RECORD);
    assert_record_is(&record, 6);
}

/* A reader gets either the next record or RING_BEHIND; it never skips a record unknowingly. */
static void test_random_readers_never_skip_a_record_unknowingly(void **state)
{
    struct rng rng = {7};
    struct reader {
        uint64_t place, number;
    } readers[8] = {{0}};
    size_t behind = 0, read = 0;
    (void)state;
    for (int turn = 0; turn < 200000; turn++) {
        struct reader *r = &readers[rng_below(&rng, 8)];
        struct ring_record record;
        if (rng_below(&rng, 3) == 0) {
            add_record(10 + rng_below(&rng, 900));
            continue;
        }
        enum ring_found found = ring_read(&ring, &r->place, &record);
        if (found == RING_RECORD) {
            assert_record_is(&record, ++r->number);
            read++;
        } else if (found == RING_END) {
            assert_int_equal(r->number, ring.last);
        } else {
            assert_true(r->number + 1 < ring.first);
            r->place = ring.end;
            r->number = ring.last;
            behind++;
        }
        assert_true(ring.end - ring.begin <= SIZE);
    }
    assert_true(behind > 100 && read > 10000);
}

static void test_a_place_is_found_by_record_number(void **state)
{
    uint64_t place;
    struct ring_record record;
    (void)state;
    assert_true(ring_find_place_after(&ring, 0, &place));
    assert_false(ring_find_place_after(&ring, 1, &place));
    for (int i = 0; i < 100; i++)
        add_record(100);
    assert_true(ring.first > 1);
    for (uint64_t number = 0; number <= 102; number++) {
        bool there = number + 1 >= ring.first && number <= ring.last;
        assert_int_equal(ring_find_place_after(&ring, number, &place), there);
        if (!there)
            continue;
        enum ring_found found = ring_read(&ring, &place, &record);
        assert_int_equal(found, number == ring.last ? RING_END : RING_RECORD);
        if (found == RING_RECORD)
            assert_record_is(&record, number + 1);
    }
    assert_false(ring_find_place_after(&ring, UINT64_MAX, &place));
}

/* A record that is too large is lost, so even a reader that had read everything is behind
 * afterwards. */
static void test_an_oversized_record_is_lost_and_leaves_readers_behind(void **state)
{
    static char text[SIZE];
    struct ring_record record = {.text = slice_of(text, sizeof text)};
    (void)state;
    add_record(30);
    uint64_t place = ring.end;
    assert_int_equal(ring_add(&ring, &record), MUSTER_ETOOBIG);
    assert_int_equal(ring_read(&ring, &place, &record), RING_BEHIND);
    assert_false(ring_find_place_after(&ring, 1, &place));
    assert_true(ring_find_place_after(&ring, 2, &place));
    assert_int_equal(add_record(30), 3);
    assert_int_equal(ring_read(&ring, &place, &record), RING_RECORD);
    assert_record_is(&record, 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_records_are_read_in_order, setup, teardown),
        cmocka_unit_test_setup_teardown(test_random_readers_never_skip_a_record_unknowingly, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_a_place_is_found_by_record_number, setup, teardown),
        cmocka_unit_test_setup_teardown(test_an_oversized_record_is_lost_and_leaves_readers_behind,
                                        setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
