/* test_cron.c: cron expressions are read as documented, what is wrong is named, and known times
 * come out. Against a second implementation: test_cron_random.c. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "client/cron/cron.h"
#include "client/cron/cron_quartz.h"
#include "proto/base/rng.h"
#include "proto/base/text/text.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define DAY          INT64_C(86400)

static struct cron parsed(const char *text)
{
    struct cron cron;
    struct cron_error error;
    if (cron_parse(slice_str(text), &cron, &error))
        fail_msg("\"%s\": %s", text, error.text);
    return cron;
}

static int64_t seconds(const char *time)
{
    char text[40];
    uint64_t ms;
    (void)snprintf(text, sizeof text, "%sZ", time);
    assert_int_equal(time_parse(text, &ms), 0);
    return (int64_t)(ms / 1000);
}

/* The next times after `from` are these, and the previous ones of each are those before it. */
static void expect(const char *expression, const char *from, const char *const times[])
{
    struct cron cron = parsed(expression);
    int64_t at = seconds(from), next, previous;
    for (size_t i = 0; times[i]; i++) {
        assert_true(cron_next(&cron, at, &next));
        if (next != seconds(times[i])) {
            char got[TIME_TEXT_BYTES];
            time_format((uint64_t)next * 1000, got);
            fail_msg("\"%s\": %s instead of %s", expression, got, times[i]);
        }
        assert_true(cron_previous(&cron, next, &previous));
        if (i > 0)
            assert_int_equal(previous, at);
        assert_true(cron_matches(&cron, next));
        at = next;
    }
}

#define TIMES(...) ((const char *const[]){__VA_ARGS__, NULL})

static void test_known_times(void **state)
{
    (void)state;
    expect("*/5 * * * *", "2026-03-01 00:55:00",
           TIMES("2026-03-01 01:00:00", "2026-03-01 01:05:00"));
    expect("0 9 * * 1-5", "2026-02-27 09:00:00",
           TIMES("2026-03-02 09:00:00", "2026-03-03 09:00:00"));
    expect("59 23 31 12 *", "2026-12-31 23:58:59",
           TIMES("2026-12-31 23:59:00", "2027-12-31 23:59:00"));
    expect("59 59 23 31 12 *", "2026-12-31 23:59:58", TIMES("2026-12-31 23:59:59"));
    expect("15,45 30 6,18 * * *", "2026-03-01 06:30:15",
           TIMES("2026-03-01 06:30:45", "2026-03-01 18:30:15", "2026-03-01 18:30:45",
                 "2026-03-02 06:30:15"));
    expect("0 0 29 2 *", "2096-02-29 00:00:00", TIMES("2104-02-29 00:00:00"));
    expect("0 0 L * *", "2028-02-01 00:00:00", TIMES("2028-02-29 00:00:00", "2028-03-31 00:00:00"));
    expect("0 0 L-2 * *", "2027-02-01 00:00:00",
           TIMES("2027-02-26 00:00:00", "2027-03-29 00:00:00"));
    expect("0 0 L-30 * *", "2026-01-31 00:00:00",
           TIMES("2026-03-01 00:00:00", "2026-05-01 00:00:00"));
    expect("0 0 LW * *", "2026-05-01 00:00:00",
           TIMES("2026-05-29 00:00:00", "2026-06-30 00:00:00", "2026-07-31 00:00:00",
                 "2026-08-31 00:00:00", "2026-09-30 00:00:00", "2026-10-30 00:00:00"));
    expect("0 0 * * 1#5", "2026-03-01 00:00:00",
           TIMES("2026-03-30 00:00:00", "2026-06-29 00:00:00"));
    expect("0 0 * * 5L", "2026-01-01 00:00:00",
           TIMES("2026-01-30 00:00:00", "2026-02-27 00:00:00"));
    expect("0 0 * * fri#2,monL", "2026-01-01 00:00:00",
           TIMES("2026-01-09 00:00:00", "2026-01-26 00:00:00", "2026-02-13 00:00:00"));
}

/* Saturday goes to Friday and Sunday to Monday, but never into another month. */
static void test_nearest_working_day(void **state)
{
    (void)state;
    expect("0 0 15W * *", "2026-02-01 00:00:00",
           TIMES("2026-02-16 00:00:00", "2026-03-16 00:00:00", "2026-04-15 00:00:00"));
    expect("0 0 1W * *", "2026-07-15 00:00:00",
           TIMES("2026-08-03 00:00:00", "2026-09-01 00:00:00", "2026-10-01 00:00:00",
                 "2026-11-02 00:00:00"));
    expect("0 0 31W * *", "2026-04-01 00:00:00",
           TIMES("2026-05-29 00:00:00", "2026-07-31 00:00:00", "2026-08-31 00:00:00"));
    expect("0 0 28W 2 *", "2026-01-01 00:00:00",
           TIMES("2026-02-27 00:00:00", "2027-02-26 00:00:00"));
}

/* Only "*" and "?" restrict nothing; else a day of either field will do. */
static void test_days_of_both_fields(void **state)
{
    (void)state;
    expect("0 0 13 * 5", "2026-03-01 00:00:00",
           TIMES("2026-03-06 00:00:00", "2026-03-13 00:00:00", "2026-03-20 00:00:00",
                 "2026-03-27 00:00:00", "2026-04-03 00:00:00", "2026-04-10 00:00:00",
                 "2026-04-13 00:00:00"));
    expect("0 0 */10 * 1", "2026-03-01 00:00:00",
           TIMES("2026-03-02 00:00:00", "2026-03-09 00:00:00", "2026-03-11 00:00:00"));
    expect("0 0 ? * 1", "2026-03-01 00:00:00", TIMES("2026-03-02 00:00:00", "2026-03-09 00:00:00"));
    expect("0 0 13 * ?", "2026-03-01 00:00:00",
           TIMES("2026-03-13 00:00:00", "2026-04-13 00:00:00"));
    expect("0 0 30 2 1", "2026-02-01 00:00:00",
           TIMES("2026-02-02 00:00:00", "2026-02-09 00:00:00"));
}

static void test_same_expressions(void **state)
{
    (void)state;
    static const struct {
        const char *one, *other;
    } rows[] = {
        {"@yearly", "0 0 1 1 *"},
        {"@annually", "0 0 0 1 1 *"},
        {"@monthly", "0 0 1 * ?"},
        {"@weekly", "0 0 * * sun"},
        {"@daily", "00 00 * * *"},
        {"@Midnight", "  0\t0  * * *  "},
        {"@hourly", "0 * * * *"},
        {"5/20 * * * *", "5,25,45 * * * *"},
        {"10-40/15 * * * *", "10,25,40 * * * *"},
        {"0 0 * JAN-mar,Dec Mon-FRI", "0 0 * 1-3,12 1-5"},
        {"0 0 * * sat-sun", "0 0 * * 6,7"},
        {"0 0 * * 7", "0 0 * * 0"},
        {"0 0 * * 5/1", "0 0 * * 5,6,0"},
        {"0 0 * * friL,7#1", "0 0 * * 0#1,5l"},
        {"0 0 lw,15w,l-3 * *", "0 0 L-3,LW,15W * *"},
        {"*/60 * * * *", "*/60,0 * * * *"},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct cron one = parsed(rows[i].one), other = parsed(rows[i].other);
        assert_memory_equal(&one, &other, sizeof one);
    }
}

static void test_wildcard(void **state)
{
    (void)state;
    static const char *const wildcard[] = {"* 5 * * *",     "0 * * * *",      "*/7 5 * * *",
                                           "0 0 */3 * * *", "*/15,3 5 * * *", "@hourly"};
    static const char *const fixed[] = {"0 5 * * *", "0-59 0-23 * * *", "* 0 5 * * *",
                                        "3,*/15 5 * * *", "@daily"};
    for (size_t i = 0; i < COUNT(wildcard); i++)
        assert_true(parsed(wildcard[i]).wildcard);
    for (size_t i = 0; i < COUNT(fixed); i++)
        assert_false(parsed(fixed[i]).wildcard);
}

static const struct {
    const char *text;
    enum cron_field field;
    size_t position;
    const char *says; /* part of the sentence */
} refused[] = {
    {"", CRON_FIELDS, 0, "0 fields"},
    {" \t", CRON_FIELDS, 0, "0 fields"},
    {"* * * *", CRON_FIELDS, 0, "4 fields; it needs 5"},
    {"* * * * * * * *", CRON_FIELDS, 0, "8 fields"},
    {"60 * * * *", CRON_MINUTE, 1, "\"60\" is out of range; expected 0 to 59"},
    {"* 24 * * *", CRON_HOUR, 3, "0 to 23"},
    {"* * 0 * *", CRON_DAY, 5, "1 to 31"},
    {"* * * 13 *", CRON_MONTH, 7, "1 to 12"},
    {"* * * * 8", CRON_WEEKDAY, 9, "0 to 7"},
    {"1,60 * * * * *", CRON_SECOND, 3, "0 to 59"},
    {"99999999999999999999 * * * *", CRON_MINUTE, 1, "0 to 59"},
    {"* * 1-32 * *", CRON_DAY, 7, "1 to 31"},
    {"-1 * * * *", CRON_MINUTE, 1, "expected a number"},
    {"1- * * * *", CRON_MINUTE, 3, "expected a number"},
    {"1,,2 * * * *", CRON_MINUTE, 3, "a value is missing"},
    {"0 9 * * mon, fri", CRON_FIELDS, 13, "next to the comma"},
    {"0 , 30 * * * *", CRON_FIELDS, 2, "next to the comma"},
    {"1, * * * *", CRON_MINUTE, 3, "a value is missing"},
    {"*/0 * * * *", CRON_MINUTE, 3, "1 to 60 for a step"},
    {"*/ * * * *", CRON_MINUTE, 3, "for a step"},
    {"* */25 * * *", CRON_HOUR, 5, "1 to 24 for a step"},
    {"*5 * * * *", CRON_MINUTE, 2, "\"5\" cannot follow \"*\""},
    {"1-2-3 * * * *", CRON_MINUTE, 4, "cannot follow"},
    {"1/2/3 * * * *", CRON_MINUTE, 4, "cannot follow"},
    {"? * * * *", CRON_MINUTE, 1, "\"?\" is only valid on its own"},
    {"* * ?/2 * *", CRON_DAY, 5, "\"?\" is only valid on its own"},
    {"* * 1,? * *", CRON_DAY, 7, "\"?\" is only valid on its own"},
    {"* 22-2 * * *", CRON_HOUR, 3, "write 22-23,0-2"},
    {"* * * * fri-mon", CRON_WEEKDAY, 9, "write 5-6,0-1"},
    {"* * * * 7-2", CRON_WEEKDAY, 9, "write 0-2"},
    {"* * * * L", CRON_WEEKDAY, 9, "5L for the last Friday"},
    {"* * * * 1-5L", CRON_WEEKDAY, 12, "cannot follow"},
    {"* * * * 1#0", CRON_WEEKDAY, 11, "1 to 5 after #"},
    {"* * * * 1#6", CRON_WEEKDAY, 11, "1 to 5 after #"},
    {"* * * * 1#2/2", CRON_WEEKDAY, 12, "cannot follow"},
    {"* * L-31 * *", CRON_DAY, 7, "0 to 30"},
    {"* * L/2 * *", CRON_DAY, 6, "cannot follow"},
    {"* * W * *", CRON_DAY, 5, "\"W\" is not a number"},
    {"* * 1-5W * *", CRON_DAY, 8, "cannot follow"},
    {"* 5L * * *", CRON_HOUR, 4, "cannot follow"},
    {"* * * foo *", CRON_MONTH, 7, "is not a valid name; use jan to dec"},
    {"* * * * tues", CRON_WEEKDAY, 9, "use the three-letter name tue"},
    {"* * mon * *", CRON_DAY, 5, "is not a number"},
    {"\x1b[2J * * * *", CRON_MINUTE, 1, "expected a number"},
    {"a\xff * * * *", CRON_MINUTE, 1, "is not a number"},
    {"30 2 31 2 *", CRON_DAY, 6, "\"31\" never occurs in month \"2\""},
    {"0 30 2 30,31 2 *", CRON_DAY, 8, "would never fire"},
    {"0 0 31 4,6,9,11 ?", CRON_DAY, 5, "would never fire"},
    {"0 0 L-30 4 *", CRON_DAY, 5, "would never fire"},
    {"0 0 30W 2 *", CRON_DAY, 5, "would never fire"},
    {"@reboot", CRON_FIELDS, 1, "@reboot is not supported"},
    {"  @reboot", CRON_FIELDS, 3, "@reboot is not supported"},
    {"@every 5m", CRON_FIELDS, 1, "this is an interval"},
    {"@hourly 5", CRON_FIELDS, 1, "unknown macro \"@hourly 5\""},
    {"@", CRON_FIELDS, 1, "expected @yearly"},
    {"CRON_TZ=UTC 0 0 * * *", CRON_FIELDS, 9, "set the time zone separately"},
};

static void test_refused(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT(refused); i++) {
        struct cron cron;
        struct cron_error error;
        if (cron_parse(slice_str(refused[i].text), &cron, &error) != MUSTER_EINVAL)
            fail_msg("\"%s\" is taken", refused[i].text);
        if (error.field != refused[i].field || error.position != refused[i].position ||
            !strstr(error.text, refused[i].says))
            fail_msg("\"%s\": field %d, position %zu: %s", refused[i].text, (int)error.field,
                     error.position, error.text);
    }
}

/* What is right elsewhere, or was typed by a word processor, and what its message ends with. */
static const struct {
    const char *text, *end;
} meant[] = {
    /* fugit, whenever and App Engine have words */
    {"every day at 03:00", "; write cron: \"0 3 * * *\""},
    {"every day at 03:00 Europe/Paris", "; write cron: \"0 3 * * *\" and timezone: Europe/Paris"},
    {"every hour at minute 12", "; write cron: \"12 * * * *\""},
    {"Every Monday and Thursday at 9:30pm", "; write cron: \"30 21 * * mon,thu\""},
    {"every monday to friday at noon", "; write cron: \"0 12 * * mon-fri\""},
    {"every weekday at 12 am", "; write cron: \"0 0 * * mon-fri\""},
    {"every month at 4:05", "; write cron: \"5 4 1 * *\""},
    {"every day at five", "; write cron: \"0 5 * * *\""},
    {"every day at 16:30 and 18:30", "; write cron: \"30 16,18 * * *\""},
    {"every day at 16:30 and 18:00", "\"every\" is not a number from 0 to 59"},
    {"every 1.day, at: '4:30 am'", "; write cron: \"30 4 * * *\""},
    {"every :sunday, :at => '12pm'", "; write cron: \"0 12 * * sun\""},
    {"every 1.day, at: ['4:30 am', '6:30 pm']", "; write cron: \"30 4,18 * * *\""},
    {"every :day, at: \"12:20am\"", "; write cron: \"20 0 * * *\""},
    {"every 3.hours", "; write every: 3h"},
    {"'every day at 4:30'", "; write cron: \"30 4 * * *\""},
    {"daily", "; write cron: \"0 0 * * *\""},
    {"every minute", "; write cron: \"* * * * *\""},
    /* intervals */
    {"@every 5m", "; write every: 5m"},
    {"@every 1h30m", "; write every: 1h30m"},
    {"@every_15_minutes", "; write every: 15m"},
    {"every 2 hours", "; write every: 2h"},
    {"every other day", "; write every: 2d"},
    {"every 5min", "; write every: 5m"},
    {"5m", "; write every: 5m"},
    {"rate(5 minutes)", "; write every: 5m"},
    {"rate(1 day)", "; write every: 1d"},
    /* EventBridge and Quartz: years, and weekdays from Sunday = 1 */
    {"cron(0 10 * * ? *)", "; write cron: \"0 10 * * ?\""},
    {"cron(0 18 ? * MON-FRI *)", "; write cron: \"0 18 ? * MON-FRI\""},
    {"cron(15 10 ? * 6L 2019-2022)", "; write cron: \"15 10 ? * friL\""},
    {"0 18 ? * 2-6 *", "; write cron: \"0 18 ? * mon-fri\""},
    {"0 0 12 ? * 1,7 2030", "; write cron: \"0 0 12 ? * sun,sat\""},
    {"0 0 12 ? * 6#3 *", "; write cron: \"0 0 12 ? * fri#3\""},
    /* Jenkins */
    {"H H * * *", "; write cron: \"0 0 * * *\""},
    {"H/15 * * * *", "; write cron: \"*/15 * * * *\""},
    {"H(0-29)/10 * * * *", "; write cron: \"0-29/10 * * * *\""},
    {"H H(2-7) H * 1-5", "; write cron: \"0 2 1 * 1-5\""},
    /* lines of a crontab */
    {"0 22 * * 1-5 root /usr/bin/backup", "; write cron: \"0 22 * * 1-5\""},
    {"0 5 * * 1 tar -zcf /var/backups/home.tgz /home/", "; write cron: \"0 5 * * 1\""},
    {"0 9 * * mon-fri # weekdays", "; write cron: \"0 9 * * mon-fri\""},
    {"0 0 9 * 5 monday", "use the three-letter name mon"},
    /* other fields, quotes, ends of lines */
    {"TZ=Europe/London\nH 8 * * *", "; write cron: \"0 8 * * *\" and timezone: Europe/London"},
    {"CRON_TZ=\"Europe/London\" 0 8 * * *",
     "; write cron: \"0 8 * * *\" and timezone: Europe/London"},
    {"TZ=Asia/Tokyo 0 9 * * *", "; write cron: \"0 9 * * *\" and timezone: Asia/Tokyo"},
    {"0 9 * * 1-5 America/New_York",
     "; write cron: \"0 9 * * 1-5\" and timezone: America/New_York"},
    {"'0 9 * * *'", "; write cron: \"0 9 * * *\""},
    {"0 9 * * *\n", "; write cron: \"0 9 * * *\""},
    {"0 9 * * *\n0 10 * * *\n", "each expression needs its own schedule"},
    /* characters that look like others */
    {"0 9 * * 1\u20135",
     "position 10: U+2013 (en dash) is not allowed here; write -, as in \"0 9 * * 1-5\""},
    {"0\u00a09\u00a0* * *",
     "position 2: U+00A0 (no-break space) is not allowed here; write a space, as in \"0 9 * * *\""},
    {"\u201c0 9 * * *\u201d", "write a straight quote, as in \"0 9 * * *\""},
    {"0 9 * * *\r", "U+000D (carriage return) is not allowed here; delete it, as in \"0 9 * * *\""},
    {"0 9 \u2217 * *",
     "U+2217 (asterisk operator) is not allowed here; write *, as in \"0 9 * * *\""},
    {"0 9 * * \uff11",
     "U+FF11 (fullwidth character) is not allowed here; write 1, as in \"0 9 * * 1\""},
    {"60 9 * * 1\u20135", "U+2013 (en dash) is not allowed here; write -"},
    /* nothing is known that was meant */
    {"every now and then", "or 6 with seconds first"},
    {"every 0 minutes", "or 6 with seconds first"},
    {"every other hour at minute 12", "is not a number from 0 to 59"},
    {"every 3 months", "or 6 with seconds first"},
    {"every day at 25:00", "or 6 with seconds first"},
    {"cron(60 10 * * ? *)", "\"cron\" is not a number from 0 to 59"},
};

static void test_what_was_meant(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT(meant); i++) {
        struct cron cron;
        struct cron_error error;
        char told[CRON_ERROR_SIZE];
        assert_int_equal(cron_parse(slice_str(meant[i].text), &cron, &error), MUSTER_EINVAL);
        cron_error_print(&error, false, told, sizeof told);
        size_t len = strlen(told), end = strlen(meant[i].end);
        if (len < end || strcmp(told + len - end, meant[i].end) != 0)
            fail_msg("\"%s\": %s", meant[i].text, told);
    }
    struct cron cron;
    struct cron_error error;
    char told[CRON_ERROR_SIZE];
    (void)cron_parse(slice_str("0 9 * * * Asia/Tokyo"), &cron, &error);
    cron_error_print(&error, true, told, sizeof told);
    assert_non_null(strstr(told, "write \"0 9 * * *\" and --timezone Asia/Tokyo"));
}

/* Whatever is put together: what a message says to write can be read. */
static void test_advice_is_right(void **state)
{
    (void)state;
    static const char *const parts[] = {
        "every ", "day ",  "at ",  "9:30pm ", "monday ", "and ",  "5 ",     "minutes ", "cron(",
        "rate(",  ")",     "H ",   "H/5 ",    "H(1-9) ", "* ",    "? ",     "1-5 ",     "6L ",
        "2#1 ",   "2030 ", "\n",   "\r",      "\"",      "'",     "\u2013", "\u00a0",   "\u201c",
        "TZ=",    "UTC ",  "A/B ", "@",       "#",       "root ", "0 9 ",   "",         "\xff"};
    struct rng rng = {27};
    int advised = 0;
    for (int i = 0; i < 30000; i++) {
        char text[200] = "", told[CRON_ERROR_SIZE];
        size_t len = 0;
        for (uint64_t n = rng_below(&rng, 12); n > 0; n--)
            len += (size_t)snprintf(text + len, sizeof text - len, "%s",
                                    parts[rng_below(&rng, COUNT(parts))]);
        struct cron cron;
        struct cron_error error, ignored;
        if (!cron_parse(slice_str(text), &cron, &error))
            continue;
        cron_error_print(&error, false, told, sizeof told);
        const char *advice = strstr(told, "; write cron: \""),
                   *end = advice ? strchr(advice + 15, '"') : 0;
        if (!end)
            continue;
        advised++;
        if (cron_parse(slice_of(advice + 15, (size_t)(end - advice - 15)), &cron, &ignored))
            fail_msg("\"%s\": %s", text, told);
    }
    assert_in_range(advised, 100, 30000);
}

/* Quartz counts weekdays from Sunday = 1, and has a "?" in each expression. */
static void test_days_that_may_be_others(void **state)
{
    (void)state;
    static const struct {
        const char *text, *here, *there; /* NULL: no doubt */
    } cases[] = {
        {"0 0 12 ? * 2-6", "\"2-6\" is tue-sat here", "but mon-fri in"},
        {"0 15 10 ? * 6L", "\"6L\" is satL here", "but friL in"},
        {"0 9 ? * 1,4", "\"1,4\" is mon,thu here", "but sun,wed in"},
        {"0 9 ? * 7", "\"7\" is sun here", "but sat in"},
        {"0 9 ? * 2#1", "\"2#1\" is tue#1 here", "but mon#1 in"},
        {"0 9 ? * mon-fri", NULL, NULL},
        {"0 9 ? * 0", NULL, NULL},
        {"0 9 ? * 1-7", NULL, NULL},
        {"0 9 ? * *", NULL, NULL},
        {"0 9 * * 1-5", NULL, NULL},
        {"0 9 1 * ?", NULL, NULL},
        {"@daily", NULL, NULL},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct cron cron = parsed(cases[i].text);
        struct cron_error doubt = {.text = ""};
        if (cron_detect_ambiguous_weekdays(slice_str(cases[i].text), &cron, &doubt) !=
                (cases[i].here != NULL) ||
            (cases[i].here &&
             (!strstr(doubt.text, cases[i].here) || !strstr(doubt.text, cases[i].there))))
            fail_msg("\"%s\": %s", cases[i].text, doubt.text);
    }
}

/* No expression, however long or odd, is more than a sentence. */
static void test_long_texts(void **state)
{
    (void)state;
    static char text[100000];
    static const char *const parts[] = {"0,",   "*",      "@", "a", "L",  "-",
                                        "\xc3", "1-5/2,", "?", "#", "0 ", "\t"};
    for (size_t i = 0; i < COUNT(parts); i++) {
        struct cron cron;
        struct cron_error error;
        size_t len = strlen(parts[i]), at;
        for (at = 0; at + len <= sizeof text; at += len)
            memcpy(text + at, parts[i], len);
        assert_int_equal(cron_parse(slice_of(text, at), &cron, &error), MUSTER_EINVAL);
        assert_in_range(strlen(error.text), 1, CRON_ERROR_SIZE - 1);
    }
    struct cron cron;
    struct cron_error error;
    assert_int_equal(cron_parse(SLICE_EMPTY, &cron, &error), MUSTER_EINVAL);
    assert_int_equal(cron_parse(slice_of("0 0 * *\0*", 9), &cron, &error), MUSTER_EINVAL);
}

static void test_far_times(void **state)
{
    (void)state;
    struct cron cron = parsed("0 0 29 2 *");
    int64_t got;
    assert_false(cron_next(&cron, INT64_MAX, &got));
    assert_false(cron_next(&cron, INT64_MIN, &got));
    assert_false(cron_previous(&cron, INT64_MAX, &got));
    assert_false(cron_previous(&cron, INT64_MIN, &got));
    assert_true(cron_previous(&cron, 0, &got));
    assert_int_equal(got, -672 * DAY); /* 1968-02-29 */
    assert_true(cron_next(&cron, got - 1, &got));
    assert_int_equal(got, -672 * DAY);
    assert_true(cron_next(&cron, -100 * 365 * DAY, &got));
    assert_true(got < -97 * 365 * DAY);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_known_times),
        cmocka_unit_test(test_nearest_working_day),
        cmocka_unit_test(test_days_of_both_fields),
        cmocka_unit_test(test_same_expressions),
        cmocka_unit_test(test_wildcard),
        cmocka_unit_test(test_refused),
        cmocka_unit_test(test_what_was_meant),
        cmocka_unit_test(test_advice_is_right),
        cmocka_unit_test(test_days_that_may_be_others),
        cmocka_unit_test(test_long_texts),
        cmocka_unit_test(test_far_times),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
