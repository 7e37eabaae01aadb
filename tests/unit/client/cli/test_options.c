/* Options, near words, and the table of commands. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#include "client/cli/commands.h"
#include "client/cli/relative_time.h"
#include "proto/base/text/text.h"

struct values {
    bool flag;
    const char *text, *name;
    struct option_number wait, count, size, at;
};

static const struct option_row rows[] = {
    {"flag", OPTION_FLAG, NULL, "", offsetof(struct values, flag), 0, 0},
    {"text", OPTION_TEXT, "TEXT", "", offsetof(struct values, text), 0, 0},
    {"name", OPTION_NAME, "NAME", "", offsetof(struct values, name), 0, 0},
    {"wait", OPTION_DURATION, "DURATION", "", offsetof(struct values, wait), 0, 60000},
    {"count", OPTION_COUNT, "N", "", offsetof(struct values, count), 1, 9},
    {"size", OPTION_SIZE, "BYTES", "", offsetof(struct values, size), 0, 0},
    {"at", OPTION_TIME, "TIME", "", offsetof(struct values, at), 0, 0},
    {0},
};

static struct values values;
static char why[256];

static int take(const char *one, const char *two)
{
    char *args[] = {(char *)(uintptr_t)one, (char *)(uintptr_t)two};
    struct option_set set = {rows, &values, false};
    why[0] = '\0';
    return options_take(&set, 1, args, two ? 2 : 1, why, sizeof why);
}

static int setup(void **state)
{
    (void)state;
    values = (struct values){0};
    return 0;
}

static void test_takes_values(void **state)
{
    (void)state;
    assert_int_equal(take("--flag", "x"), 1);
    assert_true(values.flag);
    assert_int_equal(take("--text", "--flag"), 2);
    assert_string_equal(values.text, "--flag");
    assert_int_equal(take("--text=", NULL), 1);
    assert_string_equal(values.text, "");
    assert_int_equal(take("--name=a.b/c", NULL), 1);
    assert_int_equal(take("--wait", "1m"), 2);
    assert_int_equal(values.wait.value, 60000);
    assert_int_equal(take("--count", "9"), 2);
    assert_int_equal(values.count.value, 9);
    assert_int_equal(take("--size", "2KiB"), 2);
    assert_int_equal(values.size.value, 2048);
    assert_int_equal(take("--at", "1970-01-01T00:00:01Z"), 2);
    assert_int_equal(values.at.value, 1000);
}

static void test_past_times(void **state)
{
    static const struct {
        const char *text, *time; /* NULL: refused */
    } cases[] = {
        {"90m", "2026-12-22T21:00:00Z"},
        {"0s", "2026-12-22T22:30:00Z"},
        {"today", "2026-12-22T22:00:00Z"},
        {"yesterday", "2026-12-21T22:00:00Z"},
        {"2026-12-01", "2026-11-30T22:00:00Z"},
        {"00:10", "2026-12-22T22:10:00Z"},
        {"13:00", "2026-12-22T11:00:00Z"},
        {"2026-12-22T01:02:03Z", "2026-12-22T01:02:03Z"},
        {"2026-12-22T13:00", "2026-12-22T11:00:00Z"},
        {"2026-12-22T13:00:05", "2026-12-22T11:00:05Z"},
        {"2026-12-22 13:00", "2026-12-22T11:00:00Z"},
        {"2026-12-22 13:00:05", "2026-12-22T11:00:05Z"},
        {"yesturday", NULL},
        {"2026-13-01", NULL},
        {"25:00", NULL},
        {"", NULL},
    };
    uint64_t now, at, wanted;
    (void)state;
    assert_int_equal(setenv("TZ", "EET-2", 1), 0); /* it is half past midnight there */
    tzset();
    assert_int_equal(time_parse("2026-12-22T22:30:00Z", &now), 0);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        if (relative_time_parse(cases[i].text, now, &at, why)) {
            if (cases[i].time ||
                !strstr(why, "is not a valid time; use a value such as 13:00, yesterday, 90m or"))
                fail_msg("%s: %s", cases[i].text, why);
            continue;
        }
        assert_non_null(cases[i].time);
        assert_int_equal(time_parse(cases[i].time, &wanted), 0);
        if (at != wanted)
            fail_msg("%s", cases[i].text);
    }
    assert_int_equal(relative_time_parse("2026-02-30", now, &at, why), MUSTER_EINVAL);
    assert_non_null(strstr(why, "not a valid date"));
}

/* libc would take it for UTC. */
static void test_local_time_needs_its_zone(void **state)
{
    uint64_t at;
    (void)state;
    assert_int_equal(setenv("TZDIR", "/nonexistent", 1), 0);
    assert_int_equal(setenv("TZ", "Europe/Berlin", 1), 0);
    assert_int_equal(relative_time_parse("13:00", 1766442600000, &at, why), MUSTER_ENOTFOUND);
    assert_non_null(strstr(why, "install the tzdata package"));
    assert_int_equal(relative_time_parse("90m", 1766442600000, &at, why), 0);
    assert_int_equal(setenv("TZ", "UTC", 1), 0);
    assert_int_equal(relative_time_parse("13:00", 1766442600000, &at, why), 0);
    unsetenv("TZDIR");
}

/* With musl, or with the zones that come with the program, libc would not find the file. */
static void test_local_time_uses_the_file_that_was_found(void **state)
{
    uint64_t at;
    (void)state;
    assert_int_equal(setenv("TZDIR", "/usr/share/zoneinfo/Asia", 1), 0);
    assert_int_equal(setenv("TZ", "Tokyo", 1), 0);
    assert_int_equal(relative_time_parse("1970-01-02", 1766442600000, &at, why), 0);
    assert_int_equal(at, (24 - 9) * 3600000);
    assert_non_null(strstr(getenv("TZ"), "/Asia/Tokyo"));
    unsetenv("TZDIR");
}

static void test_leaves_words(void **state)
{
    (void)state;
    assert_int_equal(take("word", NULL), 0);
    assert_int_equal(take("-", NULL), 0);
    assert_int_equal(take("-5", NULL), 0); /* a JSON number */
    assert_int_equal(take("{\"a\":1}", NULL), 0);
}

static void test_says_what_is_wrong(void **state)
{
    (void)state;
    static const struct {
        const char *one, *two, *why;
    } bad[] = {
        {"--flg", NULL, "unknown option --flg; did you mean --flag?"},
        {"--zzzzzz", NULL, "unknown option --zzzzzz"},
        {"--eta=1", NULL, "unknown option --eta; did you mean --at?"},
        {"--args", "{}", "unknown option --args; pass ARGS as a positional argument after KIND"},
        {"-x", NULL, "options begin with two dashes"},
        {"--flag=1", NULL, "--flag takes no value"},
        {"--text", NULL, "--text needs a value: TEXT"},
        {"--name", "a b", "--name: \"a b\" is not a valid name"},
        {"--wait", "5", "--wait: \"5\" is not a duration: it has no unit; write 5s for seconds"},
        {"--wait", "-5s", "--wait: \"-5s\" is not a duration"},
        {"--wait", "1m1h", "and use d, h, m, s and ms in this order, as in 1h30m"},
        {"--wait", "5 minutes", "--wait: \"5 minutes\" is not a duration: write 5m"},
        {"--wait", "5min", "write 5m"},
        {"--wait", "1.5h", "write 1h30m"},
        {"--wait", "1h 30m", "write 1h30m"},
        {"--wait", "2w", "write 14d"},
        {"--wait", "5 months", "such as 250ms"},
        {"--wait", "2m", "--wait: \"2m\" is too long; the maximum is 1m"},
        {"--count", "0", "a number from 1 to 9"},
        {"--count", "3x", "a number from 1 to 9"},
        {"--count", "-1", "a number from 1 to 9"},
        {"--count", "99999999999999999999", "a number from 1 to 9"},
        {"--at", "noon", "--at: \"noon\" is not a time"},
        {"--at", "2030-01-31", "it has no time of day; write it like 2030-01-31T09:00:00Z"},
        {"--at", "2030-01-31 09:00", "it has no time zone; write it like 2030-01-31 09:00Z"},
        {"--at", "2030-01-31T09:00:00", "it has no time zone; write it like 2030-01-31T09:00:00Z"},
    };
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        if (take(bad[i].one, bad[i].two) != -1 || !strstr(why, bad[i].why))
            fail_msg("%s %s: %s", bad[i].one, bad[i].two ? bad[i].two : "", why);
}

static void test_near_words(void **state)
{
    (void)state;
    static const struct {
        const char *word, *near;
    } near[] = {
        {"sumbit", "submit"},           {"subm", "submit"},   {"queue", "queues"},
        {"worker", "workers"},          {"paus", "pause"},    {"xyzzy", NULL},
        {"moniter", "monitor"},         {"requeue", "retry"}, {"ls", "list"},
        {"schedules", "schedule list"},
    };
    for (size_t i = 0; i < sizeof near / sizeof near[0]; i++) {
        char *words[] = {(char *)(uintptr_t)near[i].word};
        const char *best = command_nearest(words, 1);
        if ((best == NULL) != (near[i].near == NULL) || (best && strcmp(best, near[i].near) != 0))
            fail_msg("%s: %s", near[i].word, best ? best : "nothing");
    }
    char *two[] = {"parked", "lst"};
    assert_string_equal(command_nearest(two, 2), "parked list");
    char *pause[] = {"queue", "pause", "mail"}, *list[] = {"queue", "list"},
         *job[] = {"job", "list"};
    assert_string_equal(command_nearest(pause, 3), "pause");
    assert_string_equal(command_nearest(list, 2), "queues");
    assert_string_equal(command_nearest(job, 2), "list");
}

static void test_finds_commands(void **state)
{
    (void)state;
    int used = 0;
    char *one[] = {"show", "parked"}, *two[] = {"parked", "show"}, *none[] = {"parked"};
    assert_string_equal(command_find(one, 2, &used)->name, "show");
    assert_int_equal(used, 1);
    assert_string_equal(command_find(two, 2, &used)->name, "parked show");
    assert_int_equal(used, 2);
    assert_null(command_find(none, 1, &used));
    char *drain[] = {"workers", "drain", "w"}, *typo[] = {"drian", "w"};
    assert_string_equal(command_find(drain, 1, &used)->name, "workers");
    assert_string_equal(command_find(drain, 3, &used)->name, "workers drain");
    assert_int_equal(used, 2);
    assert_string_equal(command_after("workers", typo, 2), "workers drain");
    assert_true(command_is_group("parked"));
    assert_false(command_is_group("show"));
}

static void test_exit_status(void **state)
{
    (void)state;
    assert_int_equal(cli_exit_of(0), 0);
    assert_int_equal(cli_exit_of(MUSTER_EINVAL), 2);
    assert_int_equal(cli_exit_of(MUSTER_ENOTFOUND), 3);
    assert_int_equal(cli_exit_of(MUSTER_EGONE), 3);
    assert_int_equal(cli_exit_of(MUSTER_ENOBROKER), 4);
    assert_int_equal(cli_exit_of(MUSTER_ECONFLICT), 5);
    assert_int_equal(cli_exit_of(MUSTER_ETIMEOUT), 6);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup(name, setup)
        TEST(test_takes_values),
        TEST(test_leaves_words),
        TEST(test_says_what_is_wrong),
        TEST(test_near_words),
        TEST(test_finds_commands),
        TEST(test_exit_status),
        TEST(test_past_times),
        TEST(test_local_time_needs_its_zone),
        TEST(test_local_time_uses_the_file_that_was_found),
    };
    return cmocka_run_group_tests_name("options", tests, NULL, NULL);
}
