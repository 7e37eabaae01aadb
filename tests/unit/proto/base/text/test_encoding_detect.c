/* test_encoding_detect.c: the start of files as other programs save them. A UTF-8 byte-order mark
 * is removed, and other encodings are named in the error. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "proto/base/text/encoding_detect.h"

#define BYTES(text) slice_of(text, sizeof(text) - 1)

static void readable_files_lose_only_their_bom(void **state)
{
    (void)state;
    const struct {
        struct slice file, text;
    } cases[] = {
        {BYTES("{}"), BYTES("{}")},
        {BYTES("\xef\xbb\xbf{}"), BYTES("{}")},
        {BYTES("\xef\xbb\xbf"), BYTES("")},
        {BYTES("\xef\xbb"), BYTES("\xef\xbb")},
        {BYTES(""), BYTES("")},
        {BYTES("a\0b"), BYTES("a\0b")},
        {BYTES("f\xfcr"), BYTES("f\xfcr")},
        {BYTES("PKZ"), BYTES("PKZ")},
        {BYTES("BZh9"), BYTES("BZh9")},
        /* only the first byte-order mark is removed */
        {BYTES("\xef\xbb\xbf\xef\xbb\xbf"), BYTES("\xef\xbb\xbf")},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct slice text = cases[i].file;
        assert_null(encoding_check_and_skip_bom(&text));
        assert_true(slice_eq(text, cases[i].text));
    }
}

static void other_encodings_are_named(void **state)
{
    (void)state;
    const struct {
        struct slice file;
        const char *word;
    } cases[] = {
        {BYTES("\xff\xfe{\0}\0"), "UTF-16"},
        {BYTES("\xfe\xff\0{\0}"), "UTF-16"},
        {BYTES("\xff\xfe"), "UTF-16"},
        {BYTES("{\0}\0"), "UTF-16"},
        {BYTES("\0{\0}"), "UTF-16"},
        {BYTES("\xff\xfe\0\0{\0\0\0"), "UTF-32"},
        {BYTES("\0\0\xfe\xff\0\0\0{"), "UTF-32"},
        {BYTES("\x1f\x8b\x08\0"), "gzip"},
        {BYTES("\x28\xb5\x2f\xfd\0"), "zstd"},
        {BYTES("\xfd\x37zXZ\0\0\x04"), "compressed with xz"},
        {BYTES("BZh91AY&SY\x94"), "compressed with bzip2"},
        {BYTES("BZh11AY&SY\x94"), "compressed with bzip2"},
        {BYTES("PK\x03\x04\x14"), "spreadsheet"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct slice text = cases[i].file;
        const char *what = encoding_check_and_skip_bom(&text);
        assert_non_null(what);
        assert_non_null(strstr(what, cases[i].word));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(readable_files_lose_only_their_bom),
        cmocka_unit_test(other_encodings_are_named),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
