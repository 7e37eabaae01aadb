/* test_signed_token.c: a signed token is valid only unchanged, for its own purpose, and with its
 * own signer. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "client/web/auth/signed_token.h"

static struct tokens *tokens;

static int set_up(void **state)
{
    (void)state;
    return tokens_new_anonymous(NULL, &tokens);
}

static int tear_down(void **state)
{
    (void)state;
    tokens_free(&tokens);
    return 0;
}

static void a_token_verifies_only_as_it_was_signed(void **state)
{
    (void)state;
    struct token *by = strmap_get(&tokens->by_name, SLICE_EMPTY);
    const struct signed_token pass = {.job = 0x0123456789abcdef, .until_unix = 1800000000};
    struct signed_token read;
    char text[SIGNED_TOKEN_TEXT_BYTES];
    signed_token_write(by, SIGNED_TOKEN_WATCH, &pass, text);
    assert_ptr_equal(signed_token_verify(tokens, SIGNED_TOKEN_WATCH, slice_str(text), &read), by);
    assert_true(read.job == pass.job);
    assert_true(read.until_unix == pass.until_unix);
    assert_null(signed_token_verify(tokens, SIGNED_TOKEN_SESSION, slice_str(text), &read));
    assert_null(signed_token_verify(tokens, SIGNED_TOKEN_WATCH, slice_of(text, 63), &read));
    assert_null(signed_token_verify(tokens, SIGNED_TOKEN_WATCH, SLICE_EMPTY, &read));
    for (size_t i = 0; i < sizeof text - 1; i++) {
        static const char instead[] = "AZ0_-=";
        for (size_t c = 0; c < sizeof instead; c++) {
            char was = text[i];
            text[i] = instead[c];
            if (was != instead[c])
                assert_null(signed_token_verify(tokens, SIGNED_TOKEN_WATCH,
                                                slice_of(text, sizeof text - 1), &read));
            text[i] = was;
        }
    }
}

static void another_signers_token_is_refused(void **state)
{
    (void)state;
    struct tokens *others;
    struct signed_token read;
    char text[SIGNED_TOKEN_TEXT_BYTES];
    assert_int_equal(tokens_new_anonymous(NULL, &others), 0);
    struct token *by = strmap_get(&others->by_name, SLICE_EMPTY);
    by->number = ((struct token *)strmap_get(&tokens->by_name, SLICE_EMPTY))->number;
    signed_token_write(by, SIGNED_TOKEN_WATCH, &(struct signed_token){1, 2}, text);
    assert_null(signed_token_verify(tokens, SIGNED_TOKEN_WATCH, slice_str(text), &read));
    tokens_free(&others);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_token_verifies_only_as_it_was_signed),
        cmocka_unit_test(another_signers_token_is_refused),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
