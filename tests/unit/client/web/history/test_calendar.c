/* test_calendar.c: on which days the rows of a ledger are counted, also when it is read again. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "client/web/history/calendar_file.h"
#include "proto/wire/map_writer.h"

#define MIDNIGHT INT64_C(1774656000) /* 2026-03-28T00:00:00Z, a Saturday */
#define HOUR     3600

static struct calendar calendar;
static struct calendar_entry *entry;
static const char *job_state; /* of the next rows */

static int setup(void **state)
{
    (void)state;
    calendar_init(&calendar);
    entry = calendar_find_or_add(&calendar, slice_str("nightly"), true);
    entry->plan.every_s = 12 * HOUR;
    entry->planned = true;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    calendar_fini(&calendar);
    return 0;
}

/* Counts one row of a ledger. A row for `count` nominal times begins at `first`. All times are
 * seconds from MIDNIGHT. */
static void count_ledger_row(const char *verdict, const char *reason, int64_t at, int64_t first,
                             int count)
{
    struct buf one;
    buf_init(&one, 1024);
    struct map_writer map = wire_map_begin(&one);
    put_cstr(&map, "verdict", verdict);
    put_cstr(&map, "reason", reason);
    put_cstr(&map, "job_state", job_state);
    put_number(&map, "nominal", (uint64_t)(MIDNIGHT + at) * 1000 + (count != 0));
    put_number(&map, "judged", (uint64_t)(MIDNIGHT + 100 * HOUR) * 1000);
    put_number_or_nil(&map, "first", count != 0, (uint64_t)(MIDNIGHT + first) * 1000);
    put_nonzero(&map, "count", (uint64_t)count);
    wire_map_end(&map);
    assert_int_equal(calendar_count_row(entry, buf_slice(&one)), 0);
    buf_fini(&one);
}

/* Compares the verdicts; returns the number of completed runs. */
static json_int_t assert_days_and_count_completed(const char *days, const char *due)
{
    json_t *shown =
               calendar_schedule_days_json(entry, NULL, (uint64_t)(MIDNIGHT + 3 * HOUR) * 1000),
           *day;
    json_int_t completed = 0;
    size_t i;
    json_array_foreach(json_object_get(shown, "days"), i, day)
    {
        completed += json_integer_value(json_object_get(day, "completed"));
        assert_int_equal(json_object_del(day, "completed"), 0);
    }
    json_t *expected = json_loads(days, 0, NULL);
    assert_true(json_equal(json_object_get(shown, "days"), expected));
    assert_string_equal(json_string_value(json_array_get(json_object_get(shown, "due"), 0)), due);
    json_decref(expected);
    json_decref(shown);
    return completed;
}

static void test_a_row_for_many_times_is_spread_over_their_days(void **state)
{
    (void)state;
    count_ledger_row("missed", "superseded", 36 * HOUR, 0, 4);
    assert_days_and_count_completed(
        "[{\"date\":\"2026-03-28\",\"fired\":0,\"skipped\":0,\"missed\":2,\"waiting\":0},"
        "{\"date\":\"2026-03-29\",\"fired\":0,\"skipped\":0,\"missed\":2,\"waiting\":0}]",
        "2026-03-28");
    /* one of them runs after all: the row for many stays in the ledger */
    count_ledger_row("fired", "backfill", 12 * HOUR, 0, 0);
    assert_days_and_count_completed(
        "[{\"date\":\"2026-03-28\",\"fired\":1,\"skipped\":0,\"missed\":1,\"waiting\":0},"
        "{\"date\":\"2026-03-29\",\"fired\":0,\"skipped\":0,\"missed\":2,\"waiting\":0}]",
        "2026-03-28");
}

static void test_cleared_days_are_recounted_and_old_ones_trimmed(void **state)
{
    (void)state;
    count_ledger_row("fired", "due", 12 * HOUR, 0, 0);
    count_ledger_row("waiting", "due", 24 * HOUR, 0, 0);
    entry->read_ms = UINT64_MAX; /* those rows were there */
    entry->begin_ms = (uint64_t)(MIDNIGHT + 24 * HOUR) * 1000;
    calendar_clear_verdicts_from(entry, entry->begin_ms);
    count_ledger_row("missed", "window", 36 * HOUR, 0, 4); /* the earlier two have been counted */
    count_ledger_row("fired", "due", 24 * HOUR, 0, 0);
    assert_days_and_count_completed(
        "[{\"date\":\"2026-03-28\",\"fired\":1,\"skipped\":0,\"missed\":0,\"waiting\":0},"
        "{\"date\":\"2026-03-29\",\"fired\":1,\"skipped\":0,\"missed\":2,\"waiting\":0}]",
        "2026-03-28");
    calendar_drop_old_cells(entry, (uint64_t)(MIDNIGHT + (CALENDAR_DAYS * 24 + 30) * HOUR) * 1000);
    assert_days_and_count_completed(
        "[{\"date\":\"2026-03-29\",\"fired\":0,\"skipped\":0,\"missed\":1,\"waiting\":0}]",
        "2026-03-28");
}

static void test_completed_runs_outlast_their_jobs(void **state)
{
    static const char *const readings[][2] = {{"failing", "completed"},
                                              {"completed", "completed"},
                                              {"completed", "completed"},
                                              {NULL, NULL}};
    static const char days[] =
        "[{\"date\":\"2026-03-28\",\"fired\":2,\"skipped\":0,\"missed\":0,\"waiting\":0}]";
    (void)state;
    for (int i = 0; i < 4; i++) {
        calendar_clear_verdicts_from(entry, (uint64_t)MIDNIGHT * 1000);
        for (int run = 0; run < 2; run++) {
            job_state = readings[i][run];
            count_ledger_row("fired", "due", 12 * HOUR + 1 - run, 0, 0);
        }
        assert_int_equal(assert_days_and_count_completed(days, "2026-03-28"), i ? 2 : 1);
    }
}

static void test_the_calendar_is_saved_and_loaded(void **state)
{
    char path[] = "/tmp/muster-calendar-XXXXXX";
    int fd = mkstemp(path);
    (void)state;
    assert_true(fd >= 0);
    (void)close(fd);
    count_ledger_row("fired", "due", 12 * HOUR, 0, 0);
    entry->since_ms = 5;
    entry->read_ms = 7;
    calendar_save(&calendar, path);
    (void)teardown(NULL);
    (void)setup(NULL);
    calendar_load(&calendar, path);
    assert_int_equal(entry->since_ms, 5);
    assert_int_equal(entry->read_ms, 7);
    assert_days_and_count_completed(
        "[{\"date\":\"2026-03-28\",\"fired\":1,\"skipped\":0,\"missed\":0,\"waiting\":0}]",
        "2026-03-28");
    /* A damaged file is ignored. */
    FILE *file = fopen(path, "r+");
    assert_int_equal(fseek(file, 40, SEEK_SET), 0);
    assert_int_equal(fputc('x', file), 'x');
    (void)fclose(file);
    (void)teardown(NULL);
    (void)setup(NULL);
    calendar_load(&calendar, path);
    assert_int_equal(entry->since_ms, 0);
    (void)unlink(path);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_row_for_many_times_is_spread_over_their_days, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_cleared_days_are_recounted_and_old_ones_trimmed, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_completed_runs_outlast_their_jobs, setup, teardown),
        cmocka_unit_test_setup_teardown(test_the_calendar_is_saved_and_loaded, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
