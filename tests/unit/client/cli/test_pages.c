/* test_pages.c: paging through the lists of schedules and of their runs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "client/schedules/answers.h"
#include "client/schedules/status.h"
#include "proto/json/json.h"

static int advance_cursor(struct schedules_cursor *c, uint64_t revision, bool reset, bool more)
{
    const struct schedules_answer page = {
        .epoch = 7, .revision = revision, .newest = 90, .reset = reset};
    return schedules_cursor_advance(c, &page, more);
}

static void the_schedules_cursor_advances_with_each_page(void **state)
{
    (void)state;
    struct schedules_cursor c = {0};
    assert_int_equal(advance_cursor(&c, 10, true, true), 0);
    assert_int_equal(c.at.epoch, 7);
    assert_int_equal(c.at.after, 10);
    assert_int_equal(c.at.since, 90);
    assert_int_equal(advance_cursor(&c, 11, false, true), 0);
    assert_int_equal(advance_cursor(&c, 11, false, false), 0); /* nothing new at the end */
    assert_int_equal(c.at.after, 11);
}

static void a_page_of_schedules_that_does_not_advance_is_refused(void **state)
{
    (void)state;
    struct schedules_cursor c = {0};
    assert_int_equal(advance_cursor(&c, 10, true, true), 0);
    assert_int_equal(advance_cursor(&c, 10, false, true), MUSTER_EPROTO);
}

/* After a restart of the broker, revisions begin again. */
static void the_schedules_cursor_restarts_only_a_few_times(void **state)
{
    (void)state;
    struct schedules_cursor c = {0};
    int error = 0, restarts = -1;
    assert_int_equal(advance_cursor(&c, 10, true, true), 0);
    assert_int_equal(advance_cursor(&c, 3, true, true), 0);
    assert_int_equal(c.at.after, 3);
    for (; !error && restarts < 1000; restarts++)
        error = advance_cursor(&c, 3, true, true);
    assert_int_equal(error, MUSTER_EPROTO);
    assert_in_range(restarts, 1, 100);
}

static int read_ledger_page(const char *text, uint64_t *before_ms)
{
    struct buf packed;
    char why[256];
    buf_init(&packed, 1024);
    assert_int_equal(json_to_msgpack(text, strlen(text), &packed, why, sizeof why), 0);
    struct field_list rows;
    int error = ledger_page_read(buf_slice(&packed), before_ms, &rows);
    buf_fini(&packed);
    return error;
}

static void ledger_pages_must_advance(void **state)
{
    (void)state;
    static const struct {
        const char *page;
        uint64_t before_ms, next_ms; /* 0: not readable */
    } rows[] = {
        {"[{\"nominal\":9},{\"nominal\":5}]", 0, 5},
        {"[{\"nominal\":4}]", 5, 4},
        {"[]", 5, 5},
        {"[{\"nominal\":5}]", 5, 0}, /* it would never end */
        {"[{}]", 5, 0},
        {"{}", 5, 0},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        uint64_t before_ms = rows[i].before_ms;
        int error = read_ledger_page(rows[i].page, &before_ms);
        assert_int_equal(error, rows[i].next_ms ? 0 : MUSTER_EPROTO);
        assert_int_equal(before_ms, !error ? rows[i].next_ms : rows[i].before_ms);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_schedules_cursor_advances_with_each_page),
        cmocka_unit_test(a_page_of_schedules_that_does_not_advance_is_refused),
        cmocka_unit_test(the_schedules_cursor_restarts_only_a_few_times),
        cmocka_unit_test(ledger_pages_must_advance),
    };
    return cmocka_run_group_tests_name("pages", tests, NULL, NULL);
}
