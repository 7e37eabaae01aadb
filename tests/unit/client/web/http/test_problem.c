/* test_problem.c: each error of err.def has an HTTP status that says whose fault it is. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "client/web/http/problem.h"

static void test_each_error_has_an_http_status(void **state)
{
    static const struct {
        int error;
        unsigned status;
    } rows[] = {
#define PROBLEM(error, status) {MUSTER_##error, status},
#include "client/web/http/problem.def"
    };
    size_t count = 0;
    (void)state;
#define ERR(symbol, number, code, text)                                                            \
    assert_int_equal(rows[count].error, MUSTER_##symbol);                                          \
    assert_int_equal(problem_status(MUSTER_##symbol), rows[count++].status);
#include "proto/base/err.def"
    assert_int_equal(count, sizeof rows / sizeof rows[0]);
    assert_int_equal(problem_status(-1000), 500);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_error_has_an_http_status)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
