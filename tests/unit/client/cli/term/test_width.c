/* test_width.c: the columns that text takes on a terminal, and where it may be cut. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/cli/term/width.h"

/* Each is one character to a reader. */
static const struct {
    const char *text;
    int width;
} characters[] = {
    {"a", 1},
    {"Ł", 1},
    {"ｱ", 1},
    {"語", 2},
    {"😀", 2},
    {"e\u0323\u0302", 1},      /* two accents */
    {"\u1112\u1161\u11ab", 2}, /* a Korean syllable, as macOS spells it in file names */
    {"👍🏽", 4},
    {"👩\u200d💻", 4},
    {"🇵🇱", 2},
    {"\t", 1},
    {"\xc2\x9b", 1},     /* a control character of two bytes */
    {"\xe2\x80\xac", 1}, /* one that changes the direction */
    {"\xff", 1},
};

static void characters_are_measured_and_never_split(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof characters / sizeof characters[0]; i++) {
        char text[64];
        const char *one = characters[i].text;
        int width = characters[i].width;
        (void)snprintf(text, sizeof text, "%s%s%s", one, one, one);
        assert_int_equal(width_of(text), 3 * width);
        for (int columns = 0; columns < 4 * width; columns++) {
            size_t bytes = strlen(one) * (size_t)(columns / width);
            assert_int_equal(width_head(text, columns).len, bytes);
            assert_int_equal(width_tail(text, columns).len, bytes);
        }
    }
}

static void nothing_fits_without_room(void **state)
{
    (void)state;
    assert_int_equal(width_of(""), 0);
    assert_int_equal(width_head("abc", -1).len, 0);
    assert_int_equal(width_tail("abc", -1).len, 0);
}

static void the_program_stays_in_the_c_locale(void **state)
{
    (void)state;
    size_t before = MB_CUR_MAX;
    assert_int_equal(width_of("語"), 2);
    assert_int_equal(MB_CUR_MAX, before);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_program_stays_in_the_c_locale),
        cmocka_unit_test(characters_are_measured_and_never_split),
        cmocka_unit_test(nothing_fits_without_room),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
