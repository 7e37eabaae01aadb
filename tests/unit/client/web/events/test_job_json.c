/* test_job_json.c: the JSON for a job that the broker no longer keeps. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "client/web/events/job_json.h"

/* The job's last event gives its state only if that event was an end. After any other event, the
 * state is null. */
static void test_an_absent_job_has_a_state_only_after_an_end_event(void **state)
{
    static const char *const rows[][2] = {
        {"completed", "\"completed\""},
        {"parked", "\"parked\""},
        {"cancelled", "\"cancelled\""},
        {"expired", "\"expired\""},
        {"started", "null"},
        {"submitted", "null"},
        {"ready", "null"},
        {"", "null"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct buf text, want;
        buf_init(&text, 200);
        buf_init(&want, 200);
        job_json_format_missing(0, rows[i][0], &text);
        assert_int_equal(buf_printf(&want, "{\"id\":\"0000000000000\",\"state\":%s}", rows[i][1]),
                         0);
        assert_true(slice_eq(buf_slice(&text), buf_slice(&want)));
        buf_fini(&text);
        buf_fini(&want);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_absent_job_has_a_state_only_after_an_end_event)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
