/* test_curve.c: keys as text and as files: what is written can be read, and what is wrong is said.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/conn/curve.h"

static char folder[] = "/tmp/muster-curve-XXXXXX";
static char path[64], other[64], why[512];

static int set_up(void **state)
{
    (void)state;
    unsetenv("MUSTER_KEY");
    unsetenv("MUSTER_SERVER_KEY");
    if (!mkdtemp(folder))
        return -1;
    (void)snprintf(path, sizeof path, "%s/a.key", folder);
    (void)snprintf(other, sizeof other, "%s/pub", folder);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    (void)unlink(path);
    (void)unlink(other);
    return rmdir(folder);
}

static void write_text(const char *file, const char *text, mode_t mode)
{
    (void)unlink(file);
    FILE *out = fopen(file, "we");
    assert_non_null(out);
    assert_true(fputs(text, out) >= 0);
    assert_int_equal(fclose(out), 0);
    assert_int_equal(chmod(file, mode), 0);
}

static void expect_refused(int error, const char *words)
{
    if (!error || !strstr(why, words))
        fail_msg("%d, not \"%s\": %s", error, words, why);
}

static void text_and_back(void **state)
{
    (void)state;
    uint8_t key[CURVE_KEY_BYTES], back[CURVE_KEY_BYTES];
    char text[CURVE_TEXT_BYTES];
    for (size_t i = 0; i < sizeof key; i++)
        key[i] = (uint8_t)(i * 37 + 200);
    curve_format(key, text);
    assert_int_equal(strlen(text), 64);
    assert_int_equal(curve_parse(slice_str(text), back), 0);
    assert_memory_equal(key, back, sizeof key);
    text[5] = 'g';
    assert_int_equal(curve_parse(slice_str(text), back), MUSTER_EINVAL);
    assert_int_equal(curve_parse(slice_of(text, 63), back), MUSTER_EINVAL);
}

static void a_file_that_its_owner_alone_reads(void **state)
{
    (void)state;
    struct curve_identity made, read;
    struct stat about;
    assert_int_equal(curve_make("alice", &made), 0);
    assert_int_equal(curve_write(path, &made, why, sizeof why), 0);
    assert_int_equal(stat(path, &about), 0);
    assert_int_equal(about.st_mode & 0777, 0600);
    assert_int_equal(curve_read(path, &read, why, sizeof why), 0);
    assert_memory_equal(&made, &read, sizeof made);
    expect_refused(curve_write(path, &made, why, sizeof why), "already exists");
    assert_int_equal(chmod(path, 0640), 0); /* a group of its own is how services share one */
    assert_int_equal(curve_read(path, &read, why, sizeof why), 0);
    assert_int_equal(chmod(path, 0604), 0);
    expect_refused(curve_read(path, &read, why, sizeof why), "chmod 600");
}

static void what_is_no_key_file(void **state)
{
    (void)state;
    struct curve_identity one, two, read;
    char a[CURVE_TEXT_BYTES], b[CURVE_TEXT_BYTES], text[400];
    assert_int_equal(curve_make("one", &one) || curve_make("two", &two), 0);
    curve_format(one.public_key, a);
    curve_format(two.secret_key, b);
    (void)snprintf(text, sizeof text, "one %s %s\n", a, b); /* of two pairs */
    const char *const wrong[] = {"", "\n# nothing\n", "one two three\n", text, "one\n", "\xff\xff"};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        write_text(path, wrong[i], 0600);
        expect_refused(curve_read(path, &read, why, sizeof why), "is not a secret key file");
    }
    assert_int_equal(unlink(path), 0);
    expect_refused(curve_read(path, &read, why, sizeof why), "No such file");
    expect_refused(curve_read(folder, &read, why, sizeof why), folder);
}

/* Both files as other programs save them. */
static void files_that_were_saved_anew(void **state)
{
    (void)state;
    struct curve_identity made, read;
    struct curve_client client;
    char text[500], public_text[CURVE_TEXT_BYTES], secret_text[CURVE_TEXT_BYTES];
    bool given;
    assert_int_equal(curve_make("alice", &made), 0);
    curve_format(made.public_key, public_text);
    curve_format(made.secret_key, secret_text);
    (void)snprintf(text, sizeof text,
                   "\xef\xbb\xbf"
                   "alice %s %s\r\n",
                   public_text, secret_text);
    write_text(path, text, 0600);
    assert_int_equal(curve_read(path, &read, why, sizeof why), 0);
    assert_memory_equal(&made, &read, sizeof made);
    (void)snprintf(text, sizeof text, "\xef\xbb\xbf%s\r\n", public_text);
    write_text(other, text, 0644);
    assert_int_equal(curve_client_read(path, other, &client, &given, why, sizeof why), 0);
    assert_memory_equal(client.server_keys[0], made.public_key, CURVE_KEY_BYTES);
    write_text(other,
               "\xff\xfe"
               "7",
               0644);
    expect_refused(curve_client_read(path, other, &client, &given, why, sizeof why),
                   "pub is UTF-16; save it as UTF-8");
    write_text(path,
               "\xff\xfe"
               "a",
               0600);
    expect_refused(curve_read(path, &read, why, sizeof why), "a.key is UTF-16; save it as UTF-8");
}

static void what_a_client_is_told(void **state)
{
    (void)state;
    struct curve_identity own, server;
    struct curve_client client;
    char text[CURVE_TEXT_BYTES];
    bool given;
    assert_int_equal(curve_client_read(NULL, NULL, &client, &given, why, sizeof why), 0);
    assert_false(given);
    assert_int_equal(curve_make("own", &own) || curve_make("broker", &server), 0);
    (void)unlink(path);
    assert_int_equal(curve_write(path, &own, why, sizeof why), 0);
    curve_format(server.public_key, text);
    assert_int_equal(curve_client_read(path, text, &client, &given, why, sizeof why), 0);
    assert_true(given);
    assert_memory_equal(client.server_keys[0], server.public_key, CURVE_KEY_BYTES);
    write_text(other, text, 0644);
    assert_int_equal(curve_client_read(path, other, &client, &given, why, sizeof why), 0);
    expect_refused(curve_client_read(path, NULL, &client, &given, why, sizeof why), "server-key");
    expect_refused(curve_client_read(NULL, text, &client, &given, why, sizeof why),
                   "key is missing");
    expect_refused(curve_client_read(path, "abc", &client, &given, why, sizeof why),
                   "neither a public key (64 hex digits) nor a file containing one: No such file");
    write_text(other, "", 0644);
    expect_refused(curve_client_read(path, other, &client, &given, why, sizeof why), "is empty");
    write_text(other, "hello", 0644);
    expect_refused(curve_client_read(path, other, &client, &given, why, sizeof why), "begin with");
    assert_false(given);
    setenv("MUSTER_KEY", path, 1);
    setenv("MUSTER_SERVER_KEY", text, 1);
    assert_int_equal(curve_client_read(NULL, NULL, &client, &given, why, sizeof why), 0);
    assert_true(given);
    unsetenv("MUSTER_KEY");
    unsetenv("MUSTER_SERVER_KEY");
}

/* While the broker's key is changed, its peers know the old one and the new one. */
static void several_server_keys(void **state)
{
    (void)state;
    struct curve_identity own, servers[2];
    struct curve_client client;
    char keys[2][CURVE_TEXT_BYTES], text[1000];
    bool given;
    (void)unlink(path);
    assert_int_equal(curve_make("own", &own) || curve_write(path, &own, why, sizeof why), 0);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(curve_make("broker", &servers[i]), 0);
        curve_format(servers[i].public_key, keys[i]);
    }
    static const struct {
        const char *before, *between, *behind;
        int digits;          /* of the second key */
        const char *refused; /* NULL: both keys are taken */
    } cases[] = {
        {"", "\n", "\n", 64, NULL},
        {"# old, new\n", " # old\n\n  ", "", 64, NULL},
        {"", "\n", "\n", 63, "invalid key"}, /* missed only when the broker has that one */
        {"", ",", "\n", 64, "begin with"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        (void)snprintf(text, sizeof text, "%s%s%s%.*s%s", cases[i].before, keys[0],
                       cases[i].between, cases[i].digits, keys[1], cases[i].behind);
        write_text(other, text, 0644);
        int error = curve_client_read(path, other, &client, &given, why, sizeof why);
        if (cases[i].refused) {
            expect_refused(error, cases[i].refused);
            continue;
        }
        assert_int_equal(error, 0);
        assert_int_equal(client.server_count, 2);
        assert_memory_equal(client.server_keys[1], servers[1].public_key, CURVE_KEY_BYTES);
    }
    (void)snprintf(text, sizeof text, "%s, %s", keys[0], keys[1]);
    assert_int_equal(curve_client_read(path, text, &client, &given, why, sizeof why), 0);
    assert_int_equal(client.server_count, 2);
    assert_memory_equal(client.server_keys[0], servers[0].public_key, CURVE_KEY_BYTES);
    assert_memory_equal(client.server_keys[1], servers[1].public_key, CURVE_KEY_BYTES);
    text[strlen(text) - 1] = '\0';
    expect_refused(curve_client_read(path, text, &client, &given, why, sizeof why), "neither");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(text_and_back),
        cmocka_unit_test(a_file_that_its_owner_alone_reads),
        cmocka_unit_test(what_is_no_key_file),
        cmocka_unit_test(files_that_were_saved_anew),
        cmocka_unit_test(what_a_client_is_told),
        cmocka_unit_test(several_server_keys),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
