/* test_progress_text.c: parsing the progress that handlers write as text. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "worker/job_io/progress_text.h"

static void numbers_and_text_are_read(void **state)
{
    static const struct {
        const char *said;
        uint64_t done, total;
        const char *text;
    } rows[] = {
        {" 420/1000  reading march.csv ", 420, 1000, "reading march.csv"},
        {"7/5", 5, 5, ""},
        {"4235 rows so far", 4235, PROGRESS_COUNT, "rows so far"},
        {"0", 0, PROGRESS_COUNT, ""},
        {"42%", 4200, 0, ""},
        {"42.5% half", 4250, 0, "half"},
        {"0.129%", 12, 0, ""},
        {"140%", 10000, 0, ""},
        /* beyond 64 bits, the largest number stands for it */
        {"2000000000000000000/30000000000000000000", 2000000000000000000, UINT64_MAX, ""},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct progress p;
        assert_null(progress_parse_text(slice_str(rows[i].said), &p));
        assert_true(p.done == rows[i].done && p.total == rows[i].total);
        assert_string_equal(p.text, rows[i].text);
        assert_int_equal(p.text_len, strlen(rows[i].text));
    }
}

static void invalid_progress_is_explained(void **state)
{
    static const char *const rows[] = {"",     "much",  "1/",   "/2",  "1/2x",
                                       "42 %", "1 / 2", "42.5", "-1%", "1/0"};

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct progress p;
        assert_non_null(progress_parse_text(slice_str(rows[i]), &p));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(numbers_and_text_are_read),
        cmocka_unit_test(invalid_progress_is_explained),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
