/* test_signals.c: when a SIGTERM counts as a mere repeat of the one before. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "proto/base/os/signals.h"

static void test_one_forwarded_sigterm_within_five_seconds_is_an_echo(void **state)
{
    static const struct {
        bool from_parent;
        uint64_t ms; /* 0: no more signals */
        bool is_echo;
    } cases[][3] = {
        {{false, 1, false}, {true, 2, true}, {true, 3, false}},
        {{true, 1, false}, {false, 5000, true}, {true, 5000, false}},
        {{true, 1, false}, {false, 5001, false}},
        {{true, 1, false}, {true, 2, false}},
        {{false, 1, false}, {false, 2, false}},
    };
    (void)state;
    for (size_t c = 0; c < sizeof cases / sizeof *cases; c++) {
        struct sigterm_senders senders = {0};
        for (size_t i = 0; i < 3 && cases[c][i].ms; i++)
            assert_int_equal(
                sigterm_is_duplicate(&senders, cases[c][i].from_parent, cases[c][i].ms),
                cases[c][i].is_echo);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_forwarded_sigterm_within_five_seconds_is_an_echo)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
