/* test_rate.c: rates are read as people write them, and mistakes are explained. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "proto/model/rate.h"

static void test_rates_are_printed_or_explained(void **state)
{
    static const char *const cases[][2] = {
        {"600/1m", "600/1m"},
        {"5/s", "5/1s"},
        {"1/ms", "1/1ms"},
        {"7/90s", "7/1m30s"},
        {"1000000000/366d", "1000000000/366d"},
        {"5", "has no period; write 5/s, 5/1m or 5/1h"},
        {"5/0s", "has a period of 0"},
        {"0/s", "set the concurrency to 0"},
        {"1/367d", "is out of range"},
        {"99999999999999999999999/s", "is out of range"},
        {"", "is not a rate"},
        {"5/", "is not a rate"},
        {"5/1", "is not a rate"},
        {"-5/s", "is not a rate"},
        {"0.5/s", "is not a rate"},
        {"5/min", "is not a rate"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char text[RATE_WHY_SIZE];
        uint64_t count, period_ms;
        if (rate_parse(cases[i][0], &count, &period_ms, text) == 0) {
            rate_format(count, period_ms, text);
            assert_string_equal(text, cases[i][1]);
        } else if (cases[i][1][0] <= '9' || !strstr(text, cases[i][1])) {
            fail_msg("%s: %s", cases[i][0], text);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_rates_are_printed_or_explained)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
