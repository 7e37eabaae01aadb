/* test_entry_options.c: schedule entries from the command line: the same fields and checks as in
 * files, by the names of options. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <stdio.h>

#include <cmocka.h>

#include "client/cli/schedule/entry_options.h"
#include "proto/wire/wire.h"

#define NOW INT64_C(1763769600)

struct values {
    const char *source;
    struct entry_options entry;
};

static const struct option_row rows[] = {
    {"source", OPTION_NAME, "NAME", "of another table", offsetof(struct values, source), 0, 0},
#define ENTRY_FIELD(key, option, kind, member, least, most, argument, about)                       \
    ENTRY_OPTION_ROW(struct values, entry, key, option, kind, argument, about),
#include "client/schedules/entry.def"
    {0},
};

static struct zones *zones;
static struct buf out;
static char why[ENTRY_WHY_SIZE];

static int set_up(void **state)
{
    (void)state;
    buf_init(&out, 1 << 20);
    return zones_new(&zones, "/usr/share/zoneinfo");
}

static int tear_down(void **state)
{
    (void)state;
    buf_fini(&out);
    zones_free(zones);
    return 0;
}

/* What was warned of last; "": nothing. */
static char warned[ENTRY_WHY_SIZE];

static void note_warning(void *user, const struct entry_fault *doubt)
{
    (void)user;
    (void)snprintf(warned, sizeof warned, "%s", doubt->text);
}

/* Reads the words as the program would. */
static int read_words(const char *name, char **words, int count)
{
    struct values values = {0};
    const struct option_set set = {rows, &values, false};
    buf_reset(&out);
    warned[0] = '\0';
    for (int at = 0; at < count;) {
        int taken = options_take(&set, 1, words + at, count - at, why, sizeof why);
        assert_true(taken > 0);
        at += taken;
    }
    return entry_options_read(&values.entry, name, zones, NOW, &out, why, note_warning, NULL);
}

#define READ(name, ...)                                                                            \
    read_words(name, (char *[]){__VA_ARGS__},                                                      \
               (int)(sizeof((char *[]){__VA_ARGS__}) / sizeof(char *)))

static void options_are_fields(void **state)
{
    (void)state;
    struct msg_schedule s;
    assert_int_equal(READ("daily", "--cron", "0 9 * * *", "--timezone=Asia/Tokyo", "--kind", "x",
                          "--args", "{\"a\": [1, null]}", "--max-attempts", "3", "--catch-up=all",
                          "--catch-up-window", "2h", "--source", "me", "--paused"),
                     0);
    assert_int_equal(wire_decode_schedule(buf_slice(&out), &s, NULL, 0), 0);
    assert_true(slice_is(s.name, "daily"));
    assert_true(slice_is(s.cron, "0 9 * * *"));
    assert_true(slice_is(s.args, "\x81\xa1"
                                 "a\x92\x01\xc0"));
    assert_true(slice_is(s.queue, "default"));
    assert_int_equal(s.max_attempts, 3);
    assert_int_equal(s.catch_up, CATCH_UP_ALL);
    assert_int_equal(s.catch_up_window_ms, 7200000);
    assert_int_equal(s.paused, 1);
}

/* Whatever default the broker keeps for the kind or queue. */
static void own_values(void **state)
{
    (void)state;
    struct msg_schedule s;
    assert_int_equal(READ("a", "--every=5m", "--kind=x", "--max-attempts=none", "--priority=5",
                          "--backoff=none", "--run-timeout=1h", "--meta=none", "--catch-up=none"),
                     0);
    assert_int_equal(wire_decode_schedule(buf_slice(&out), &s, NULL, 0), 0);
    assert_int_equal(s.no_default, MSG_BIT(schedule, max_attempts) | MSG_BIT(schedule, priority) |
                                       MSG_BIT(schedule, backoff_kind));
    assert_false(s.has & (MSG_BIT(schedule, max_attempts) | MSG_BIT(schedule, backoff_kind)));
    assert_true(slice_is(s.meta, "none"));
    assert_int_equal(s.catch_up, CATCH_UP_NONE);
    assert_int_equal(READ("a", "--every=5m", "--kind=x", "--jitter=none"), MUSTER_EINVAL);
}

static void doubts_name_the_option(void **state)
{
    (void)state;
    assert_int_equal(READ("a", "--cron", "0 9 ? * 2-6", "--kind", "x"), 0);
    assert_non_null(
        strstr(warned, "--cron: day of week field, position 9: \"2-6\" is tue-sat here"));
    assert_int_equal(READ("a", "--cron", "0 9 * * *", "--timezone", "EST", "--kind", "x"), 0);
    assert_non_null(strstr(warned, "--timezone: \"EST\" is 5 hours behind UTC all year"));
    assert_int_equal(READ("a", "--cron", "0 9 * * 2-6", "--timezone", "UTC", "--kind", "x"), 0);
    assert_string_equal(warned, "");
}

static void faults_name_the_option(void **state)
{
    (void)state;
    assert_int_equal(READ("a", "--every", "5m"), MUSTER_EINVAL);
    assert_string_equal(
        why, "`--kind` is required; it specifies which job to run, such as report.daily");
    assert_int_equal(READ("a", "--every", "5m", "--kind", "x", "--run-timeout", "0s"),
                     MUSTER_EINVAL);
    assert_string_equal(why, "--run-timeout must be at least 1ms, not \"0s\"");
    assert_int_equal(READ("a", "--every", "5m", "--kind", "x", "--args", "{a: 1}"), MUSTER_EINVAL);
    assert_string_equal(why, "--args is not valid JSON: line 1, column 2: expected a key in "
                             "double quotes, found 'a' (a string needs quotes: '\"text\"')");
    assert_int_equal(READ("a", "--cron", "0 9 * * *", "--kind", "x", "--timezone", "Asia/Tokio"),
                     MUSTER_EINVAL);
    assert_string_equal(why, "--timezone: time zone \"Asia/Tokio\" not found in "
                             "/usr/share/zoneinfo; did you mean \"Asia/Tokyo\"?");
    assert_int_equal(READ("a b", "--every", "5m", "--kind", "x"), MUSTER_EINVAL);
    assert_string_equal(why, "the name must be 1 to 128 characters from A-Z a-z 0-9 . _ : / -, "
                             "starting with a letter or digit");
    assert_int_equal(out.len, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(options_are_fields, set_up, tear_down),
        cmocka_unit_test_setup_teardown(own_values, set_up, tear_down),
        cmocka_unit_test_setup_teardown(doubts_name_the_option, set_up, tear_down),
        cmocka_unit_test_setup_teardown(faults_name_the_option, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
