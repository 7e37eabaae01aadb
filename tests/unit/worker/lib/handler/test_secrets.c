/* test_secrets.c: tokens and keys are masked wherever a read or a size limit divides them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "worker/job_io/capture.h"
#include "worker/lib/handler/secrets.h"

#define HALF   "9e107d9d372bb6826bd81d3542a419d6"
#define TOKEN  "muster_" HALF "e4d909c290d0fb1ca068ffaddf22cbd0"
#define KEY    "d7a8fbb307d7809469ca9abcb0082e4f8d5651e46d3cdb762d02d0bf37c9e592"
#define ODD    "a secret of 21 bytes."
#define STARS  "********************************"
#define TEXT   "<" TOKEN "> <" KEY ">\n"
#define MASKED "<muster_" STARS STARS "> <" STARS STARS ">\n"
#define BLOCK  16

static void expect_masked(const char *text, const char *wanted)
{
    char *copy = strdup(text);

    secrets_mask(copy, strlen(copy));
    assert_string_equal(copy, wanted);
    free(copy);
}

static void expect_no_block_of(const char *secret, struct slice kept)
{
    for (size_t at = 0; at + BLOCK <= strlen(secret); at++)
        assert_null(memmem(kept.data, kept.len, secret + at, BLOCK));
}

static void only_secrets_change(void **state)
{
    (void)state;
    expect_masked(TEXT, TEXT); /* as in a C program */
    secrets_enable();
    secrets_add(slice_str(KEY));
    secrets_add(slice_str(ODD));
    secrets_add(slice_str("short"));
    expect_masked(TEXT TEXT, MASKED MASKED);
    expect_masked("muster_" TOKEN "0", "muster_muster_" STARS STARS "0");
    expect_masked("(" ODD ")", "(*********************)");
    expect_masked("short muster_backup muster_" HALF, "short muster_backup muster_" HALF);
    expect_masked("muster_" HALF "e...", "muster_" STARS "*...");
}

/* In msgpack, 0x93 begins an array of three, 0xd9 a string, and "d" is the number 100. */
#define ARRAY_WITH(token)                                                                          \
    "\x93\xd9\x47" token "\xd9\x27"                                                                \
    "muster_" HALF "d"

static void only_the_strings_of_a_result_change(void **state)
{
    char result[] = ARRAY_WITH(TOKEN);

    (void)state;
    secrets_mask_value(result, strlen(result));
    assert_string_equal(result, ARRAY_WITH("muster_" STARS STARS));
}

static void a_secret_may_be_split_over_reads(void **state)
{
    const size_t len = strlen(TEXT);
    struct capture c;

    (void)state;
    for (size_t step = 1; step <= len; step++) {
        capture_init(&c, 1000, step % 2);
        for (size_t at = 0; at < len; at += step)
            capture_add(&c, &TEXT[at], at + step < len ? step : len - at);
        struct slice kept = capture_kept_output(&c);
        assert_int_equal(kept.len, len);
        assert_memory_equal(kept.data, MASKED, strlen("<" TOKEN "> <"));
        expect_no_block_of(KEY, kept);
        capture_fini(&c);
    }
}

static void a_secret_may_be_cut_by_a_limit(void **state)
{
    const size_t len = strlen(TEXT TEXT);
    struct capture c;

    (void)state;
    for (size_t limit = SECRETS_OVERLAP_BYTES; limit <= len; limit++) {
        for (int keep_end = 0; keep_end <= 1; keep_end++) {
            capture_init(&c, limit, keep_end);
            capture_add(&c, TEXT TEXT, len);
            struct slice kept = capture_kept_output(&c);
            assert_null(memmem(kept.data, kept.len, HALF "e", strlen(HALF "e")));
            expect_no_block_of(&TOKEN[strlen("muster_" HALF)], kept);
            expect_no_block_of(KEY, kept);
            capture_fini(&c);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_secrets_change), /* adds the secrets for the others */
        cmocka_unit_test(only_the_strings_of_a_result_change),
        cmocka_unit_test(a_secret_may_be_split_over_reads),
        cmocka_unit_test(a_secret_may_be_cut_by_a_limit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
