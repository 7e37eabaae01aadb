/* test_tokens.c: reading, reloading and adding to the file of tokens. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/web/auth/tokens.h"
#include "proto/conn/curve.h"

/* 64 hex digits */
#define FOUR(text)  text text text text
#define HASH(digit) FOUR(FOUR(FOUR(digit)))

static char folder[] = "/tmp/muster-tokens-XXXXXX";
static char path[100];
static char why[600];

static int set_up(void **state)
{
    (void)state;
    if (!mkdtemp(folder))
        return -1;
    (void)snprintf(path, sizeof path, "%s/tokens", folder);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    (void)unlink(path);
    return rmdir(folder);
}

static struct tokens *load_tokens_from_bytes(const void *bytes, size_t len)
{
    struct tokens *tokens = NULL;
    FILE *out = fopen(path, "we");
    assert_non_null(out);
    assert_int_equal(fchmod(fileno(out), 0600), 0);
    assert_int_equal(fwrite(bytes, 1, len, out), len);
    assert_int_equal(fclose(out), 0);
    why[0] = '\0';
    int error = tokens_read(path, &tokens, why, sizeof why);
    assert_int_equal(error == 0, tokens != NULL);
    return tokens;
}

static struct tokens *load_tokens_from_text(const char *text)
{
    return load_tokens_from_bytes(text, strlen(text));
}

static struct token *token_named(const struct tokens *tokens, const char *name)
{
    return strmap_get(&tokens->by_name, slice_str(name));
}

static void each_line_is_parsed_into_a_token(void **state)
{
    (void)state;
    struct tokens *tokens = load_tokens_from_text("# people\n\nshop submit " HASH(
        "a") " shop.* mail # two\n"
             "cron submit " HASH("b") " schedule=nightly\r\n"
                                      "root operate " HASH("C") "\n");
    assert_non_null(tokens);
    assert_int_equal(tokens->by_name.count, 3);
    const struct token *shop = token_named(tokens, "shop"), *cron = token_named(tokens, "cron");
    assert_int_equal(shop->role, WEB_ROLE_SUBMIT);
    assert_true(access_covers(&shop->queues, slice_str("shop.x")));
    assert_false(access_covers(&shop->queues, slice_str("other")));
    assert_true(access_is_whole(&shop->schedules));
    assert_true(access_is_whole(&cron->queues));
    assert_true(access_covers(&cron->schedules, slice_str("nightly")));
    assert_false(access_covers(&cron->schedules, slice_str("weekly")));
    assert_int_equal(token_named(tokens, "root")->role, WEB_ROLE_OPERATE);
    tokens_free(&tokens);
}

/* The hash in the file is what sha256sum prints for the token's text. */
static void a_token_is_found_by_the_sha256_of_its_text(void **state)
{
    (void)state;
    const char *known = "muster_" HASH("0");
    struct tokens *tokens = load_tokens_from_text(
        "x read 0168e2c278fdcf7bf65ead632b39f600a557cc44f95394d5a1653f2f4dfdc3ff\n"
        "weak operate 5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8\n");
    assert_non_null(tokens);
    assert_null(tokens_find(tokens, slice_str("password"))); /* has the second hash */
    assert_null(tokens_find(tokens, SLICE_EMPTY));
    assert_ptr_equal(tokens_find(tokens, slice_str(known)), token_named(tokens, "x"));
    tokens_free(&tokens);

    char text[TOKEN_TEXT_BYTES], digits[CURVE_TEXT_BYTES], line[200];
    uint8_t hash[TOKEN_HASH_BYTES];
    assert_int_equal(token_generate(text, hash), 0);
    assert_int_equal(strlen(text), TOKEN_TEXT_BYTES - 1);
    curve_format(hash, digits);
    (void)snprintf(line, sizeof line, "other read %s\nx read %s\n", HASH("1"), digits);
    tokens = load_tokens_from_text(line);
    assert_ptr_equal(tokens_find(tokens, slice_str(text)), token_named(tokens, "x"));
    text[20] = text[20] == '0' ? '1' : '0';
    assert_null(tokens_find(tokens, slice_str(text)));
    tokens_free(&tokens);
}

static void errors_in_the_file_name_their_line(void **state)
{
    (void)state;
    static const struct {
        const char *text, *said;
    } cases[] = {
        {"a\n", ":1: a: the role is missing"},
        {"\na read\n", ":2: a: the hash is missing"},
        {"a raed " HASH("a") "\n",
         ":1: invalid role \"raed\": use read, submit or operate; did you"},
        {"a read abc\n", ":1: a: the hash must be 64 hex digits"},
        {"a read muster_" HASH("a") "\n", ":1: a: expected the token's hash"},
        {"a read " HASH("a") "\na read " HASH("b") "\n", ":2: duplicate token name a"},
        {"a read " HASH("a") "\nb read " HASH("a") "\n",
         ":2: token b has the same hash as token a"},
        {"a read " HASH("a") " *x\n", ":1: \"*x\" is not a queue pattern"},
        {"a read " HASH("a") " schedule=*x\n", ":1: \"*x\" is not a schedule pattern"},
        {"a read " HASH("a") " schedul=x\n", ":1: \"schedul=x\" is not a queue pattern"},
        {"-a read " HASH("a") "\n", ":1: a name must be 1 to 128 characters"},
        {"a read " HASH("a") " mai", "the last line is incomplete"},
        {"a\u00a0read " HASH("a") "\n", ":1: U+00A0 (no-break space)"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_null(load_tokens_from_text(cases[i].text));
        if (!strstr(why, cases[i].said))
            fail_msg("not \"%s\": %s", cases[i].said, why);
    }
    struct tokens *tokens;
    assert_int_equal(tokens_read("/nowhere/tokens", &tokens, why, sizeof why), MUSTER_EIO);
    assert_int_equal(tokens_read(folder, &tokens, why, sizeof why), MUSTER_EINVAL);
    assert_non_null(strstr(why, "is not a regular file"));
}

static void a_bom_is_accepted_but_not_utf16_or_open_permissions(void **state)
{
    (void)state;
    struct tokens *tokens = load_tokens_from_text("\xef\xbb\xbf"
                                                  "a read " HASH("a") "\r\n\r\n# b\r\n");
    assert_non_null(tokens);
    assert_int_equal(tokens->by_name.count, 1);
    tokens_free(&tokens);
    static const char wide[] = "\xff\xfe"
                               "a\0 \0r\0";
    assert_null(load_tokens_from_bytes(wide, sizeof wide - 1));
    assert_non_null(strstr(why, "UTF-16"));
    tokens = load_tokens_from_text("a read " HASH("a") "\n");
    tokens_free(&tokens);
    assert_int_equal(chmod(path, 0644), 0);
    assert_int_equal(tokens_read(path, &tokens, why, sizeof why), MUSTER_EINVAL);
    assert_non_null(strstr(why, "chmod 600"));
}

static void a_reload_revokes_changed_and_removed_tokens(void **state)
{
    (void)state;
    struct tokens *tokens = load_tokens_from_text("same read " HASH("a") " q\nrole read " HASH(
        "b") "\n"
             "queues read " HASH("c") " q\ngone read " HASH("d") "\n");
    struct token *same = token_named(tokens, "same"),
                 *role = token_add_ref(token_named(tokens, "role")),
                 *queues = token_add_ref(token_named(tokens, "queues")),
                 *gone = token_add_ref(token_named(tokens, "gone"));
    struct tokens *newer = load_tokens_from_text("new read " HASH("e") "\nqueues read " HASH(
        "c") " r\n"
             "role submit " HASH("b") "\nsame read " HASH("a") " q\n");
    tokens_replace(tokens, &newer);
    assert_null(newer);
    assert_int_equal(tokens->by_name.count, 4);
    assert_ptr_equal(token_named(tokens, "same"), same);
    assert_false(same->revoked);
    assert_true(role->revoked && queues->revoked && gone->revoked);
    assert_int_equal(token_named(tokens, "role")->role, WEB_ROLE_SUBMIT);
    assert_null(token_named(tokens, "gone"));
    token_release(role);
    token_release(queues);
    token_release(gone);
    tokens_free(&tokens);
}

static int add_token(const char *name, const char *pattern)
{
    struct token token = {.role = WEB_ROLE_SUBMIT};
    struct slice queue = slice_str(pattern);
    char text[TOKEN_TEXT_BYTES];
    assert_int_equal(token_generate(text, token.hash), 0);
    (void)snprintf(token.name, sizeof token.name, "%s", name);
    if (pattern)
        token.queues = (struct access){.patterns = &queue, .count = 1};
    token.schedules = token.queues;
    return tokens_append_to_file(path, &token, why, sizeof why);
}

static void tokens_are_added(void **state)
{
    (void)state;
    struct tokens *tokens;
    struct stat about;
    (void)unlink(path);
    assert_int_equal(add_token("a", NULL), 0);
    assert_int_equal(stat(path, &about), 0);
    assert_int_equal(about.st_mode & 0777, 0600);
    assert_int_equal(add_token("b", "mail.*"), 0);
    assert_int_equal(add_token("a", NULL), MUSTER_EINUSE);
    assert_non_null(strstr(why, "already has a token named a"));
    assert_int_equal(tokens_read(path, &tokens, why, sizeof why), 0);
    assert_int_equal(tokens->by_name.count, 2);
    assert_true(access_covers(&token_named(tokens, "b")->queues, slice_str("mail.x")));
    assert_false(access_covers(&token_named(tokens, "b")->schedules, slice_str("x")));
    tokens_free(&tokens);
    /* A file with errors is left unchanged. */
    tokens = load_tokens_from_text("nonsense\n");
    assert_int_equal(add_token("c", NULL), MUSTER_EINVAL);
    assert_int_equal(stat(path, &about), 0);
    assert_int_equal(about.st_size, 9);
}

/* If several processes add tokens at the same time, no token is lost. */
static void concurrent_additions_are_all_kept(void **state)
{
    (void)state;
    struct tokens *tokens;
    (void)unlink(path);
    for (int i = 0; i < 16; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "n%d", i);
        if (fork() == 0)
            _exit(add_token(name, NULL) ? 1 : 0);
    }
    for (int i = 0; i < 16; i++) {
        int status;
        assert_true(wait(&status) > 0);
        assert_int_equal(status, 0);
    }
    assert_int_equal(tokens_read(path, &tokens, why, sizeof why), 0);
    assert_int_equal(tokens->by_name.count, 16);
    tokens_free(&tokens);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_line_is_parsed_into_a_token),
        cmocka_unit_test(a_token_is_found_by_the_sha256_of_its_text),
        cmocka_unit_test(errors_in_the_file_name_their_line),
        cmocka_unit_test(a_bom_is_accepted_but_not_utf16_or_open_permissions),
        cmocka_unit_test(a_reload_revokes_changed_and_removed_tokens),
        cmocka_unit_test(tokens_are_added),
        cmocka_unit_test(concurrent_additions_are_all_kept),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
