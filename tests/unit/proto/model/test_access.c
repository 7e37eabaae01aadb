/* test_access.c: patterns of queues, and the words that they are read from. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "proto/base/quota.h"
#include "proto/base/text/words.h"
#include "proto/model/access.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static void patterns(void **state)
{
    (void)state;
    static const struct {
        const char *pattern;
        bool valid;
    } cases[] = {{"mail", true}, {"mail.*", true}, {"*", true},     {"", true},
                 {"*x", false},  {"a*b", false},   {".*", false},   {"a b", false},
                 {"**", false},  {"-x", false},    {"mail*", true}, {"a/b:*", true}};
    for (size_t i = 0; i < COUNT(cases); i++)
        if (access_pattern_valid(slice_str(cases[i].pattern)) != cases[i].valid)
            fail_msg("\"%s\"", cases[i].pattern);
}

static void queues_that_a_key_reaches(void **state)
{
    (void)state;
    const struct slice two[] = {slice_str("mail.*"), slice_str("default")};
    const struct access some = {.owner = 1, .patterns = two, .count = 2}, all = {.owner = 2};
    static const struct {
        const char *queue;
        bool reached;
    } cases[] = {{"mail.a", true},    {"mail.", true},   {"mail", false},    {"default", true},
                 {"defaults", false}, {"defaul", false}, {"xmail.a", false}, {"", false}};
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct slice queue = slice_str(cases[i].queue);
        if (access_covers(&some, queue) != cases[i].reached)
            fail_msg("\"%s\"", cases[i].queue);
        assert_true(access_covers(&all, queue));
        assert_true(access_covers(NULL, queue));
        assert_false(access_covers(&access_none, queue) && queue.len);
    }
    assert_true(access_is_whole(&all) && access_is_whole(NULL));
    assert_false(access_is_whole(&some) || access_is_whole(&access_none));
}

static void lines_and_words(void **state)
{
    (void)state;
    struct slice text = slice_str("one  two\tthree # four\r\n\n#x\nlast"), line, rest;
    assert_true(line_take(&text, &line));
    assert_true(slice_is(word_take(&line), "one"));
    assert_true(slice_is(word_take(&line), "two"));
    assert_true(slice_is(word_take(&line), "three"));
    assert_int_equal(word_take(&line).len, 0);
    assert_true(line_take(&text, &line) && line.len == 0);
    assert_true(line_take(&text, &line) && word_take(&line).len == 0);
    assert_true(line_take(&text, &line));
    rest = line;
    assert_true(slice_is(word_take(&rest), "last"));
    assert_int_equal(word_take(&rest).len, 0);
    assert_false(line_take(&text, &line));
}

static void so_many_a_second(void **state)
{
    (void)state;
    struct quota q = {0};
    assert_true(quota_take(&q, 2, 5000) && quota_take(&q, 2, 5500));
    assert_false(quota_take(&q, 2, 5999));
    assert_int_equal(q.refused, 1);
    assert_true(quota_take(&q, 2, 6000));
    for (int i = 0; i < 100; i++)
        assert_true(quota_take(&q, 0, 6000));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(patterns),
        cmocka_unit_test(queues_that_a_key_reaches),
        cmocka_unit_test(lines_and_words),
        cmocka_unit_test(so_many_a_second),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
