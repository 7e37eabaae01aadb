/* Settings as text, from flags and from the file: what is taken, and how what is wrong is
 * explained. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>
#include <unistd.h>

#include "proto/base/text/utf8.h"
#include "proto/conn/endpoint_parse.h"
#include "worker/config.h"

static struct config c;
static char why[700];

static int teardown(void **state)
{
    (void)state;
    config_fini(&c);
    return 0;
}

static int take(const char *key, const char *value)
{
    const struct setting *row = settings_find(&config_settings, slice_str(key));
    assert_non_null(row);
    return config_take(&c, row, value, why, sizeof why);
}

static void a_long_value_is_quoted_in_whole_characters(void **state)
{
    char value[302] = "x";

    (void)state;
    for (size_t i = 1; i < 301; i += 3)
        memcpy(value + i, "\xE6\x97\xA5", 3);
    assert_int_equal(take("queue", value), MUSTER_EINVAL);
    assert_true(utf8_is_text(slice_str(why)));
}

static void values_are_checked(void **state)
{
    static const struct {
        const char *key, *value, *part; /* NULL: it is taken */
    } rows[] = {
        {"queue", "mail", NULL},
        {"queue", "a:b:7", NULL},
        {"queue", "mail", "twice"},
        {"queue", "x:0", "weight"},
        {"queue", "x:99999999999", "weight"},
        {"queue", "-x", "name"},
        {"queue", "", "name"},
        {"slots", "4", NULL},
        {"slots", "0", "slots must be at least 1, not 0"},
        {"slots", "65537", "slots must be at most 65536"},
        {"slots", "4x", "whole number"},
        {"slots", "", "whole number"},
        {"drain-timeout", "2h30m", NULL},
        {"drain-timeout", "", "is not a duration"},
        {"drain-timeout", "-1s", "is not a duration"},
        {"drain-timeout", "90", "write 90s for seconds"},
        {"drain-timeout", "infinity", "is not a duration"},
        {"drain-timeout", "3651d", "at most 3650d"},
        {"drain-timeout", "99999999999999999999d", "is not a duration such as"},
        {"strict", "true", NULL},
        {"strict", "yes", "true or false"},
        {"name", "host-1", NULL},
        {"name", "a b", "name"},
        {"exec", "email.send=./send --all=1", NULL},
        {"exec", "*=cat", NULL},
        {"exec", "*=cat", "already"},
        {"serve", "jobs=exec ./jobs", NULL},
        {"serve", "email.send=cat", "already"},
        {"exec", "jobs=cat", "already"},
        {"serve", "email.send", "KIND=COMMAND"},
        {"exec", "email.send", "\"email.send\": expected KIND=COMMAND"},
        {"exec", "x=", "empty"},
        {"exec", "x=  \t", "empty"},
        {"exec", "=cat", "kind"},
        {"broker", "tcp://h:1", NULL},
        {"broker", "http://h", "tcp:// or ipc://"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        int err = take(rows[i].key, rows[i].value);
        assert_int_equal(err, rows[i].part ? MUSTER_EINVAL : 0);
        if (rows[i].part && !strstr(why, rows[i].part))
            fail_msg("%s=%s: %s", rows[i].key, rows[i].value, why);
    }
    assert_int_equal(c.drain_ms, 9000000);
    assert_int_equal(c.queues.count, 2);
    assert_true(slice_is(c.queues.names[1], "a:b"));
    assert_int_equal(c.queues.weights[1], 7);
    assert_string_equal(c.execs[0].kind, "email.send");
    assert_string_equal(c.execs[0].command, "./send --all=1");
    assert_false(c.execs[0].serve);
    assert_true(c.execs[2].serve);
}

static void endpoints_are_checked(void **state)
{
    static const char *const good[] = {"tcp://127.0.0.1:7671", "tcp://[::1]:7671",
                                       "tcp://a.b-c:65535", "ipc:///run/muster",
                                       "tcp://a:7671,[::1]:7672,10.0.0.1:7671"};
    static const char *const bad[] = {"",
                                      "tcp://",
                                      "tcp://h",
                                      "tcp://h:",
                                      "tcp://:7",
                                      "tcp://*:7",
                                      "tcp://h:0",
                                      "tcp://h:65536",
                                      "tcp://h:x",
                                      "tcp://h:1/x",
                                      "tcp://a b:1",
                                      "ipc://",
                                      "inproc://x",
                                      "127.0.0.1:7671",
                                      "tcp://a:1,b",
                                      "tcp://a:1,",
                                      "tcp://a:1,,b:2",
                                      "tcp://a:1,b:2,c:3,d:4,e:5,f:6,g:7,h:8,i:9"};

    (void)state;
    for (size_t i = 0; i < sizeof good / sizeof *good; i++)
        assert_int_equal(endpoint_check_for_connect(good[i], why, sizeof why), 0);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_int_equal(endpoint_check_for_connect(bad[i], why, sizeof why), MUSTER_EINVAL);
}

static void brokers_have_commas_between_them(void **state)
{
    (void)state;
    assert_int_equal(take("broker", "tcp://a:1 , ipc:///run/x,y, tcp://b:2"), 0);
    assert_int_equal(c.brokers.count, 3);
    assert_string_equal(c.brokers.list[0], "tcp://a:1");
    assert_string_equal(c.brokers.list[1], "ipc:///run/x,y");
    assert_string_equal(c.brokers.list[2], "tcp://b:2");
}

/* ---- the file ---- */

static int read_file(const char *path)
{
    return settings_read_file(&config_settings, path, config_take, &c, why, sizeof why);
}

static int read_text(const char *text)
{
    char path[] = "/tmp/muster-settings-XXXXXX";
    int fd = mkstemp(path), err;

    assert_true(fd >= 0);
    assert_int_equal(write(fd, text, strlen(text)), (ssize_t)strlen(text));
    close(fd);
    config_fini(&c);
    err = read_file(path);
    unlink(path);
    return err;
}

static void a_file_is_read(void **state)
{
    (void)state;
    assert_int_equal(
        read_text(
            "# a comment\nbroker:\n  - tcp://a:1\n  - tcp://b:2\nqueue: mail:3\n"
            "strict: true\nslots: 8\nname: host-1\ndrain-timeout: 1h\nexec:\n  email.send: ./send\n"
            "  '*': 'cat | sort'\n"),
        0);
    assert_int_equal(c.brokers.count, 2);
    assert_string_equal(c.brokers.list[1], "tcp://b:2");
    assert_int_equal(c.queues.weights[0], 3);
    assert_true(c.strict);
    assert_int_equal(c.slots, 8);
    assert_int_equal(c.drain_ms, 3600000);
    assert_string_equal(c.name, "host-1");
    assert_int_equal(c.exec_count, 2);
    assert_string_equal(c.execs[1].command, "cat | sort");
    assert_int_equal(read_text("exec: [a=b, c=d]\n"), 0);
    assert_int_equal(c.exec_count, 2);
    assert_int_equal(read_text(""), 0);
    assert_int_equal(read_text("# nothing\n"), 0);
}

static void wrong_files_are_explained(void **state)
{
    static const struct {
        const char *text, *place, *part;
    } rows[] = {
        {"slot: 3\n", ":1:1: ", "closest match is \"slots\""},
        {"name: n\nqueues: a\n", ":2:1: ", "closest match is \"queue\""},
        {"name: n\nname: m\n", ":2:1: ", "\"name\" is already set on line 1"},
        {"slots: -1\n", ":1:8: ", "slots must be a whole number"},
        {"queue:\n  - a\n  - 'b c'\n", ":3:5: ", "a name must be"},
        {"slots: [1]\n", ":1:8: ", "takes one value"},
        {"queue: {mail: 3}\n", ":1:8: ", "queue takes a value or a list of values"},
        {"queue: [a, {b: 3}]\n", ":1:12: ", "queue takes a value or a list of values"},
        {"exec:\n  a: b\n  a: c\n", ":3:3: ", "already"},
        {"exec:\n  a: [b]\n", ":2:3: ", "plain"},
        {"exec:\n  a=b: c\n", ":2:3: ", "plain"},
        {"- a\n", ":1:1: ", "key: value"},
        {"a: b: c\n", ":1:", ""},
        {"name: \"x\n", ":", ""},
        {"? [a]\n: b\n", ":1:3: ", "plain word"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_int_equal(read_text(rows[i].text), MUSTER_EINVAL);
        if (!strstr(why, rows[i].place) || !strstr(why, rows[i].part))
            fail_msg("%s: %s", rows[i].text, why);
    }
    assert_int_equal(read_file("/nonexistent"), MUSTER_EIO);
    assert_non_null(strstr(why, "No such file"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(values_are_checked, teardown),
        cmocka_unit_test_teardown(a_long_value_is_quoted_in_whole_characters, teardown),
        cmocka_unit_test_teardown(endpoints_are_checked, teardown),
        cmocka_unit_test_teardown(brokers_have_commas_between_them, teardown),
        cmocka_unit_test_teardown(a_file_is_read, teardown),
        cmocka_unit_test_teardown(wrong_files_are_explained, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
