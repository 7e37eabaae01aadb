/* test_query.c: how the address of a request is decoded, and which addresses are refused. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "client/web/http/query.h"

static char text[256];

static int parse_target(const char *line, struct request *r)
{
    *r = (struct request){0};
    (void)snprintf(text, sizeof text, "%s", line);
    return query_parse_path_and_params(text, r);
}

static void test_parameters_are_split_and_decoded(void **state)
{
    struct request r;
    (void)state;
    assert_int_equal(parse_target("/a%2Fb?x=1&y=a+b%26c&&z&=q&w=1=2", &r), 0);
    assert_string_equal(r.path, "/a%2Fb"); /* the handlers decode a path's parts */
    assert_int_equal(r.param_count, 4);
    assert_string_equal(r.params[0].value, "1");
    assert_string_equal(r.params[1].value, "a b&c");
    assert_string_equal(r.params[2].name, "z");
    assert_string_equal(r.params[2].value, "");
    assert_string_equal(r.params[3].value, "1=2");
}

static void test_bad_escapes_and_too_many_parameters_are_refused(void **state)
{
    static const char *const lines[] = {"/?a=%", "/?a=%4", "/?a=%4g", "/?%00=1",
                                        "/?a&b&c&d&e&f&g&h&i&j&k&l&m&n&o&p&q&r&s&t&u"};
    struct request r;
    (void)state;
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++)
        assert_int_equal(parse_target(lines[i], &r), MUSTER_EINVAL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_parameters_are_split_and_decoded),
        cmocka_unit_test(test_bad_escapes_and_too_many_parameters_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
