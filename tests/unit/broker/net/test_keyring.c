/* test_keyring.c: the keys file, and what changes when it is read again. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/net/keyring.h"
#include "proto/conn/curve.h"

/* 64 hex digits */
#define FOUR(text) text text text text
#define KEY(digit) FOUR(FOUR(FOUR(digit)))

static char path[] = "/tmp/muster-keys-XXXXXX";
static char why[512];
static char gone[200];

static int set_up(void **state)
{
    (void)state;
    int fd = mkstemp(path);
    return fd < 0 ? -1 : close(fd);
}

static int tear_down(void **state)
{
    (void)state;
    return unlink(path);
}

static struct keyring *read_file(const char *text, bool whole)
{
    struct keyring *keys = NULL;
    FILE *out = fopen(path, "we");
    assert_non_null(out);
    assert_true(fputs(text, out) >= 0 && (whole ? fputs("\n", out) : 0) >= 0);
    assert_int_equal(fclose(out), 0);
    int error = keyring_read(path, &keys, why, sizeof why);
    assert_int_equal(error == 0, keys != NULL);
    return keys;
}

static struct keyring *read_text(const char *text)
{
    return read_file(text, true);
}

static struct principal *find(const struct keyring *keys, const char *text)
{
    return keyring_of_user(keys, text);
}

static void a_line_a_key(void **state)
{
    (void)state;
    struct keyring *keys = read_text("# people\n\nalice client " KEY(
        "a") "\n"
             "w1 worker " KEY("b") " mail.* default # of mail\n"
                                   "mon monitor " KEY("c") "\nops admin " KEY("D"));
    assert_non_null(keys);
    assert_int_equal(keyring_count(keys), 4);
    const struct principal *worker = find(keys, KEY("b")), *admin = find(keys, KEY("d"));
    assert_string_equal(worker->name, "w1");
    assert_string_equal(principal_role(worker), "worker");
    assert_int_equal(worker->access.count, 2);
    assert_true(access_covers(&worker->access, slice_str("mail.x")));
    assert_false(access_covers(&worker->access, slice_str("other")));
    assert_string_equal(principal_role(admin), "admin");
    assert_true(access_is_whole(&admin->access));
    assert_null(find(keys, KEY("e")));
    assert_null(find(keys, "nonsense"));
    assert_null(find(keys, NULL));
    keyring_free(&keys);
}

static void where_a_role_may_connect(void **state)
{
    (void)state;
    static const struct {
        const char *line;
        bool backend, frontend, feed;
    } cases[] = {
        {"x worker " KEY("a"), true, false, false},
        {"x client " KEY("a"), false, true, false},
        {"x monitor " KEY("a"), false, true, true},
        {"x admin " KEY("a"), false, true, true},
        {"x monitor " KEY("a") " q", false, true, false}, /* the feed tells of all queues */
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct keyring *keys = read_text(cases[i].line);
        const struct principal *key = find(keys, KEY("a"));
        assert_int_equal(principal_may_connect(key, LISTENER_BACKEND), cases[i].backend);
        assert_int_equal(principal_may_connect(key, LISTENER_FRONTEND), cases[i].frontend);
        assert_int_equal(principal_may_connect(key, LISTENER_FEED), cases[i].feed);
        keyring_free(&keys);
    }
}

static void faults_have_their_line(void **state)
{
    (void)state;
    static const struct {
        const char *text, *said;
    } cases[] = {
        {"a client", ":1: a: the public key is missing"},
        {"\na", ":2: a: the role is missing"},
        {"a clint " KEY("a"),
         ":1: invalid role \"clint\": use worker, client, monitor or admin; did you"},
        {"a client abc", ":1: a: the public key must be 64 hex digits"},
        {"a client " KEY("a") "\nb admin " KEY("a"), ":2: b has the same public key as a"},
        {"a client " KEY("a") " ok *no", ":1: \"*no\" is not a queue pattern"},
        {"- client " KEY("a"), ":1: a name must be 1 to 128 characters"},
        {"a client \u201c" KEY("a") "\u201d", ":1: U+201C (left double quotation mark) is not"},
        {"a client\u00a0" KEY("a"), ":1: U+00A0 (no-break space) is not allowed here"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_null(read_text(cases[i].text));
        if (!strstr(why, cases[i].said))
            fail_msg("not \"%s\": %s", cases[i].said, why);
    }
    assert_null(read_file("a client " KEY("a") " shop.", false));
    assert_non_null(strstr(why, "the last line is incomplete"));
    struct keyring *keys;
    assert_int_equal(keyring_read("/nowhere/keys", &keys, why, sizeof why), MUSTER_EIO);
    assert_non_null(strstr(why, "cannot read /nowhere/keys: No such file"));
}

static void a_file_that_was_saved_anew(void **state)
{
    (void)state;
    struct keyring *keys = read_text("\xef\xbb\xbf"
                                     "alice client " KEY("a") "\r\n# K\xf6ln\r");
    assert_non_null(keys);
    assert_string_equal(find(keys, KEY("a"))->name, "alice");
    keyring_free(&keys);
    assert_null(read_text("\xff\xfe"
                          "a"));
    assert_non_null(strstr(why, "is UTF-16; save it as UTF-8"));
    assert_null(read_text("\x1f\x8b\x08"));
    assert_non_null(strstr(why, "is compressed with gzip"));
}

static void note_gone(void *user, struct principal *key)
{
    assert_ptr_equal(user, gone);
    (void)snprintf(gone + strlen(gone), sizeof gone - strlen(gone), "%s ", key->name);
}

static void reading_again(void **state)
{
    (void)state;
    struct keyring *keys = read_text("same client " KEY("a") " q\nrole client " KEY(
        "b") "\n"
             "queues client " KEY("c") " q\nremoved client " KEY("d"));
    const struct principal *stays = find(keys, KEY("a"));
    struct keyring *newer = read_text("new client " KEY("e") "\nsame client " KEY(
        "a") " q\n"
             "role admin " KEY("b") "\nqueues client " KEY("c") " r");
    gone[0] = '\0';
    keyring_replace(keys, &newer, note_gone, gone);
    assert_null(newer);
    assert_non_null(strstr(gone, "role "));
    assert_non_null(strstr(gone, "queues "));
    assert_non_null(strstr(gone, "removed "));
    assert_null(strstr(gone, "same "));
    assert_ptr_equal(find(keys, KEY("a")), stays);
    assert_string_equal(principal_role(find(keys, KEY("b"))), "admin");
    assert_int_equal(keyring_count(keys), 4);
    /* what was removed may do nothing, and is known by its name */
    const struct principal *removed = find(keys, KEY("d"));
    assert_string_equal(removed->name, "removed");
    assert_int_equal(removed->roles, 0);
    assert_false(principal_may_connect(removed, LISTENER_FRONTEND));
    /* and may come back */
    newer = read_text("removed client " KEY("d"));
    gone[0] = '\0';
    keyring_replace(keys, &newer, note_gone, gone);
    assert_null(strstr(gone, "removed "));
    assert_true(principal_may_connect(find(keys, KEY("d")), LISTENER_FRONTEND));
    assert_int_equal(keyring_count(keys), 1);
    keyring_free(&keys);
}

static uint64_t digest_of(const char *text)
{
    struct keyring *keys = read_text(text);
    assert_non_null(keys);
    uint64_t digest = keyring_digest(keys);
    keyring_free(&keys);
    return digest;
}

static void digest_follows_the_meaning(void **state)
{
    (void)state;
    static const char *const others[] = {
        "ops admin " KEY("a"),
        "ops admin " KEY("a") "\nshop client " KEY("c") " mail sms",
        "ops admin " KEY("b") "\nshop client " KEY("a") " mail sms",
        "ops admin " KEY("a") "\nshop worker " KEY("b") " mail sms",
        "ops admin " KEY("a") "\nblog client " KEY("b") " mail sms",
        "ops admin " KEY("a") "\nshop client " KEY("b") " mail",
        "ops admin " KEY("a") " mail sms\nshop client " KEY("b"),
    };
    uint64_t digest = digest_of("ops admin " KEY("a") "\nshop client " KEY("b") " mail sms");
    assert_int_equal(digest, 0x3560d76f80b479edu); /* as in 0.4.0 */
    assert_int_equal(digest,
                     digest_of("# x\r\nshop  client " KEY("b") " sms mail\r\nops admin " KEY("a")));
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        assert_int_not_equal(digest, digest_of(others[i]));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_line_a_key),           cmocka_unit_test(where_a_role_may_connect),
        cmocka_unit_test(faults_have_their_line), cmocka_unit_test(a_file_that_was_saved_anew),
        cmocka_unit_test(reading_again),          cmocka_unit_test(digest_follows_the_meaning),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
