/* test_search.c: words are found in texts and values as people read them, and nowhere else. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "proto/base/rng.h"
#include "proto/base/text/search.h"

#define BYTES(text) slice_of(text, sizeof(text) - 1)

static bool is_found_in_text(const char *words, const char *text)
{
    struct text_search s;
    assert_true(text_search_begin(&s, slice_str(words)));
    return text_search_in_text(&s, slice_str(text));
}

static bool is_found_in_value(const char *words, struct slice value)
{
    struct text_search s;
    assert_true(text_search_begin(&s, slice_str(words)));
    return text_search_in_value(&s, value);
}

static void test_all_words_must_occur_in_any_case(void **state)
{
    (void)state;
    assert_true(is_found_in_text("refused", "Connection REFUSED by peer"));
    assert_true(is_found_in_text("  REFUSED\tconn ", "connection refused"));
    assert_true(is_found_in_text("a", "a"));
    assert_true(is_found_in_text("", ""));
    assert_true(is_found_in_text("aab", "aaaaab"));
    assert_true(is_found_in_text("\xc3\x84rger", "\xc3\x84RGER"));
    assert_false(is_found_in_text("\xc3\x84rger", "\xc3\xa4rger")); /* letters of ASCII alone */
    assert_false(is_found_in_text("refused often", "connection refused"));
    assert_false(is_found_in_text(".*", "anything"));
    assert_false(is_found_in_text("abc", "ab"));
}

/* A word that was found in one text stays found for the next text, until the search is reset for
 * another job. */
static void test_found_words_accumulate_over_texts_until_a_reset(void **state)
{
    (void)state;
    struct text_search s;
    assert_true(text_search_begin(&s, slice_str("ada refused")));
    assert_false(text_search_in_text(&s, slice_str("ada@example.org")));
    assert_true(text_search_in_text(&s, slice_str("refused")));
    text_search_reset(&s);
    assert_false(text_search_in_text(&s, slice_str("refused")));
}

static void test_words_are_found_in_msgpack_values(void **state)
{
    (void)state;
    /* {"to": "Ada", "n": [70000, -5, 12.5, -70000], "ok": true} */
    struct slice value = BYTES("\x83\xa2to\xa3"
                               "Ada\xa1n\x94\xce\x00\x01\x11\x70\xfb\xcb\x40\x29\x00\x00\x00\x00"
                               "\x00\x00\xd2\xff\xfe\xee\x90\xa2ok\xc3");
    static const char *const there[] = {"ada", "to", "70000", "700", "-5", "12.5", "-70000 ok"};
    static const char *const not_there[] = {"toada", "adan", "7000000", "5.5", "true", "\x83"};
    for (size_t i = 0; i < sizeof there / sizeof *there; i++)
        assert_true(is_found_in_value(there[i], value));
    for (size_t i = 0; i < sizeof not_there / sizeof *not_there; i++)
        assert_false(is_found_in_value(not_there[i], value));
    assert_true(
        is_found_in_value("18446744073709551615", BYTES("\xcf\xff\xff\xff\xff\xff\xff\xff\xff")));
    assert_true(is_found_in_value("0.25", BYTES("\xca\x3e\x80\x00\x00")));
    assert_true(is_found_in_value("-128", BYTES("\xd0\x80")));
    assert_true(is_found_in_value("b", BYTES("\xd9\x01"
                                             "b")));
    assert_true(is_found_in_value("c", BYTES("\xc5\x00\x01"
                                             "c")));
    assert_false(
        is_found_in_value("x", BYTES("\xdb\xff\xff\xff\xff"))); /* cut off: nothing is read */
}

static void test_too_long_a_search_or_too_many_words_are_refused(void **state)
{
    (void)state;
    struct text_search s;
    char text[TEXT_SEARCH_BYTES + 1];
    memset(text, 'a', sizeof text);
    assert_false(text_search_begin(&s, slice_of(text, TEXT_SEARCH_BYTES)));
    assert_true(text_search_begin(&s, slice_of(text, TEXT_SEARCH_BYTES - 1)));
    assert_true(text_search_in_text(&s, slice_of(text, TEXT_SEARCH_BYTES)));
    assert_false(text_search_in_text(&s, SLICE_EMPTY) && s.count == 0);
    assert_true(text_search_begin(&s, slice_str("1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16")));
    assert_false(text_search_begin(&s, slice_str("1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17")));
}

/* The search agrees with strstr(), and does not crash on bytes that are not valid msgpack. */
static void test_random_searches_agree_with_strstr(void **state)
{
    (void)state;
    struct rng rng = {.state = 5};
    for (int i = 0; i < 20000; i++) {
        char text[24] = "", word[5] = "";
        uint8_t bytes[24];
        for (size_t at = 0; at < 20; at++)
            text[at] = (char)('a' + rng_below(&rng, 3));
        for (size_t at = 0; at <= rng_below(&rng, 4); at++)
            word[at] = (char)('a' + rng_below(&rng, 3));
        assert_int_equal(is_found_in_text(word, text), strstr(text, word) != NULL);
        for (size_t at = 0; at < sizeof bytes; at++)
            bytes[at] = (uint8_t)rng_below(&rng, 256);
        (void)is_found_in_value("a 1 a:1", slice_of(bytes, sizeof bytes));
    }
}

static void test_a_field_is_matched_by_key_and_value(void **state)
{
    (void)state;
    /* {"userId": 170, "to": {"a:b": "Ada", "none": []}, "tags": ["red", {"n": -5}, 7], "ok": true,
     *  "url": "at:home"} */
    struct slice value = BYTES("\x85\xa6userId\xcc\xaa\xa2to\x82\xa3"
                               "a:b\xa3"
                               "Ada\xa4none\x90\xa4tags\x93\xa3red\x81\xa1n\xfb\x07\xa2ok\xc3"
                               "\xa3url\xa7"
                               "at:home");
    const char *found[] = {"userId:170", "USERID:17*",  "userid:*", "a:b:ada",
                           "tags:red",   "tags:7",      "n:-5",     "ok:true",
                           "t:ho",       "url:at:home", "n:-5 ada"};
    const char *others[] = {"userId:17", "id:170",    "userId:", "userId:1700*",
                            "to:ada",    "none:tags", "n:7",     "tags:n",
                            "ok:false",  "userId:to", "true",    ":170"};
    for (size_t i = 0; i < sizeof found / sizeof found[0]; i++)
        assert_true(is_found_in_value(found[i], value));
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        assert_false(is_found_in_value(others[i], value));
}

static void test_whole_words_are_not_found_inside_longer_ones(void **state)
{
    static const char *const found[] = {"471",  "Order/471", "(471)", "is 471.",
                                        "471:", "user_471",  ".471",  "4711 and 471"};
    static const char *const others[] = {"4711",    "1471",     "a471",      "471\xc3\xa9", "471.5",
                                         "02.471Z", "0a-471-b", "order-471", "12:471",      ""};
    struct text_search s;
    (void)state;
    assert_true(text_search_begin(&s, slice_str("471")));
    s.whole_words = true;
    for (size_t i = 0; i < sizeof found / sizeof found[0]; i++) {
        assert_true(text_search_in_text(&s, slice_str(found[i])));
        text_search_reset(&s);
    }
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        assert_false(text_search_in_text(&s, slice_str(others[i])));
    assert_false(text_search_in_value(&s, BYTES("\xcd\x12\x67"))); /* 4711 */
    assert_true(text_search_in_value(&s, BYTES("\xcd\x01\xd7")));
}

static bool has_whole_words(const char *words, struct slice value)
{
    struct text_search s;
    assert_true(text_search_begin(&s, slice_str(words)));
    s.whole_words = true;
    return text_search_in_value(&s, value);
}

static void test_an_address_is_not_found_inside_another(void **state)
{
    (void)state;
    assert_true(has_whole_words("ann@a.org", BYTES("\xab<ann@a.org>")));
    assert_false(has_whole_words("ann@a.org", BYTES("\xacjo_ann@a.org")));
    assert_false(has_whole_words("ann@a.org", BYTES("\xacjo+ann@a.org")));
}

static void test_a_star_lets_a_word_continue_on_its_side(void **state)
{
    /* {"n": 94711, "to": "ada@example.org 12:30:05"} */
    const struct slice value = BYTES("\x82\xa1n\xce\x00\x01\x71\xf7\xa2to\xb8"
                                     "ada@example.org 12:30:05");
    static const char *const found[] = {"*471*",   "947*",      "*711",
                                        "*94711*", "to:ada*",   "*@example.org",
                                        "*12:30*", "*n:94711*", "*471* ada"};
    static const char *const others[] = {"471*", "*471", "9*1",  "*471* ad", "*",
                                         "**",   "***",  "12:*", "*n:9471*"};
    (void)state;
    for (size_t i = 0; i < sizeof found / sizeof found[0]; i++)
        assert_true(has_whole_words(found[i], value));
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        assert_false(has_whole_words(others[i], value));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_all_words_must_occur_in_any_case),
        cmocka_unit_test(test_found_words_accumulate_over_texts_until_a_reset),
        cmocka_unit_test(test_words_are_found_in_msgpack_values),
        cmocka_unit_test(test_too_long_a_search_or_too_many_words_are_refused),
        cmocka_unit_test(test_random_searches_agree_with_strstr),
        cmocka_unit_test(test_a_field_is_matched_by_key_and_value),
        cmocka_unit_test(test_whole_words_are_not_found_inside_longer_ones),
        cmocka_unit_test(test_an_address_is_not_found_inside_another),
        cmocka_unit_test(test_a_star_lets_a_word_continue_on_its_side),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
