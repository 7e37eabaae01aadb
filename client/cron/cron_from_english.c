/* cron_from_english.c: parses an English phrase word by word. It gives up at an unknown word, since
 * guessing the rest could be wrong. */
#include "client/cron/cron_from_english.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/cron/cron_field.h"

#define WORDS_MAX 16
#define WORD_SIZE 24
#define DAY_MS    UINT64_C(86400000)

enum unit { NO_UNIT, SECOND, MINUTE, HOUR, DAY, WEEK, MONTH, YEAR };

struct phrase {
    char words[WORDS_MAX][WORD_SIZE]; /* in lower case */
    size_t count, at;
    uint64_t number; /* how many units, as in "every 5 minutes" */
    enum unit unit;
    char weekdays[32];
    int minute;     /* -1: not given */
    char hours[24]; /* "16,18" */
};

static const struct {
    const char *word;
    enum unit unit;
    uint64_t ms;
} units[] = {
    {"second", SECOND, 1000}, {"minute", MINUTE, 60000},  {"hour", HOUR, 3600000},
    {"day", DAY, DAY_MS},     {"week", WEEK, 7 * DAY_MS}, {"month", MONTH, 0},
    {"year", YEAR, 0},        {"sec", SECOND, 1000},      {"min", MINUTE, 60000},
    {"hr", HOUR, 3600000},    {"minutely", MINUTE, 0},    {"hourly", HOUR, 0},
    {"daily", DAY, 0},        {"weekly", WEEK, 0},        {"monthly", MONTH, 0},
    {"yearly", YEAR, 0},      {"annually", YEAR, 0},
};

/* ---- words ---- */

static bool is_digit_at(struct slice text, size_t at)
{
    return at < text.len && text.data[at] >= '0' && text.data[at] <= '9';
}

/* Whether the character at `at` separates words. Quotes do, and so do the dots and colons of Ruby
 * (1.day, :day, at:), unless they stand between digits. */
static bool is_word_separator(struct slice text, size_t at)
{
    if (at == text.len || strchr(" \t,_'\"[]=>", text.data[at]))
        return true;
    return strchr(":.", text.data[at]) &&
           !(at && is_digit_at(text, at - 1) && is_digit_at(text, at + 1));
}

static bool split_words(struct phrase *p, struct slice text)
{
    size_t len = 0;
    for (size_t i = 0; i <= text.len; i++) {
        uint8_t c = i < text.len ? text.data[i] : ' ';
        if (is_word_separator(text, i)) {
            if (len > 0)
                p->count++;
            len = 0;
        } else if (p->count == WORDS_MAX || len == WORD_SIZE - 1) {
            return false;
        } else {
            p->words[p->count][len++] = (char)(c >= 'A' && c <= 'Z' ? c | 0x20 : c);
        }
    }
    return p->count > 0;
}

static const char *current_word(const struct phrase *p)
{
    return p->at < p->count ? p->words[p->at] : "";
}

/* Consumes the current word if it is the expected one, and returns whether it was. */
static bool accept_word(struct phrase *p, const char *expected)
{
    if (strcmp(current_word(p), expected) != 0)
        return false;
    p->at++;
    return true;
}

/* Whether `text` is the word `singular`, with or without an "s" at its end. */
static bool is_word_or_plural(const char *text, const char *singular)
{
    size_t len = strlen(singular);
    return strncmp(text, singular, len) == 0 && (!text[len] || strcmp(text + len, "s") == 0);
}

/* ---- which days, and how often ---- */

static enum unit time_unit_of_word(const char *text)
{
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++)
        if (is_word_or_plural(text, units[i].word))
            return units[i].unit;
    return NO_UNIT;
}

static bool parse_unit(struct phrase *p)
{
    enum unit unit = time_unit_of_word(current_word(p));
    if (unit == NO_UNIT)
        return false;
    p->unit = unit;
    p->at++;
    return true;
}

/* Consumes a word such as "mon", "monday", "mondays" or "weekday", and appends its cron form to
 * p->weekdays, after the separator `joint`. */
static bool parse_weekday(struct phrase *p, char joint)
{
    static const char *const days[][2] = {
        {"sunday", "sun"},    {"monday", "mon"},      {"tuesday", "tue"},
        {"wednesday", "wed"}, {"thursday", "thu"},    {"friday", "fri"},
        {"saturday", "sat"},  {"weekday", "mon-fri"}, {"weekend", "sat,sun"}};
    size_t used = strlen(p->weekdays);
    for (size_t i = 0; i < sizeof days / sizeof days[0]; i++) {
        if (!is_word_or_plural(current_word(p), days[i][0]) &&
            strcmp(current_word(p), days[i][1]) != 0)
            continue;
        if (used + sizeof ",mon-fri" > sizeof p->weekdays)
            return false;
        if (used)
            p->weekdays[used++] = joint;
        (void)snprintf(p->weekdays + used, sizeof p->weekdays - used, "%s", days[i][1]);
        p->at++;
        return true;
    }
    return false;
}

static bool parse_weekdays(struct phrase *p)
{
    bool more = parse_weekday(p, ','), any = more;
    while (more) {
        bool range = accept_word(p, "to") || accept_word(p, "through");
        (void)accept_word(p, "and");
        more = parse_weekday(p, range ? '-' : ',');
    }
    return any;
}

/* Consumes a count: "5", "other" (which means 2), or the digits of "5min". */
static bool parse_count_or_other(struct phrase *p)
{
    const char *text = current_word(p);
    size_t digits = strspn(text, "0123456789");
    p->number = 1;
    if (accept_word(p, "other")) {
        p->number = 2;
        return true;
    }
    if (digits == 0 || digits > 6 || (text[digits] && time_unit_of_word(text + digits) == NO_UNIT))
        return false;
    p->number = strtoull(text, NULL, 10);
    if (text[digits])
        memmove(p->words[p->at], text + digits, strlen(text + digits) + 1);
    else
        p->at++;
    return true;
}

/* ---- at what time ---- */

static bool add_time_of_day(struct phrase *p, int hour, int minute)
{
    size_t used = strlen(p->hours);
    if (hour > 23 || minute > 59 || (used && minute != p->minute) || used + 4 > sizeof p->hours)
        return false;
    (void)snprintf(p->hours + used, sizeof p->hours - used, "%s%d", used ? "," : "", hour);
    p->minute = minute;
    return true;
}

/* Returns the hour that a word such as "noon" or "five" means, or -1. */
static int hour_of_word(const char *text)
{
    static const char *const words[] = {"midnight", "one",    "two",   "three", "four",
                                        "five",     "six",    "seven", "eight", "nine",
                                        "ten",      "eleven", "noon"};
    for (int i = 0; i < (int)(sizeof words / sizeof words[0]); i++)
        if (strcmp(text, words[i]) == 0)
            return i;
    return -1;
}

/* Consumes a time of day, such as "9", "09:30", "9am", "9:30pm", "9 pm" or "nine". */
static bool parse_time_of_day(struct phrase *p)
{
    char *end;
    const char *text = current_word(p);
    int named = hour_of_word(text);
    long hour = named < 0 ? strtol(text, &end, 10) : named, minute = 0;
    if (named >= 0)
        end = p->words[p->at] + strlen(text);
    else if (*text < '0' || *text > '9')
        return false;
    if (*end == ':')
        minute = strtol(end + 1, &end, 10);
    p->at++;
    const char *half = *end ? end : current_word(p);
    bool am = strcmp(half, "am") == 0, pm = strcmp(half, "pm") == 0;
    if (*end && !am && !pm)
        return false;
    if (!*end && (am || pm)) /* "am" or "pm" is a word of its own. */
        p->at++;
    if (hour < 0 || hour > 23 || minute < 0 || ((am || pm) && (hour < 1 || hour > 12)))
        return false;
    if (am || pm)
        hour = hour % 12 + (pm ? 12 : 0);
    return add_time_of_day(p, (int)hour, (int)minute);
}

/* Consumes the "minute 12" of "every hour at minute 12". */
static bool parse_minute_of_hour(struct phrase *p)
{
    uint64_t hours = p->number;
    bool parsed = accept_word(p, "minute") && parse_count_or_other(p) && p->number < 60;
    p->minute = (int)p->number;
    p->number = hours;
    return parsed;
}

static bool parse_times(struct phrase *p)
{
    (void)accept_word(p, "at");
    if (p->unit == HOUR)
        return parse_minute_of_hour(p);
    bool parsed = parse_time_of_day(p);
    while (parsed && p->at < p->count) {
        (void)accept_word(p, "and");
        (void)accept_word(p, "at");
        parsed = parse_time_of_day(p);
    }
    return parsed;
}

/* ---- the result ---- */

static bool format_interval_as_duration(const struct phrase *p, struct cron_english *ret)
{
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        if (units[i].unit != p->unit || !units[i].ms || !p->number)
            continue;
        duration_format(p->number * units[i].ms, ret->every);
        return true;
    }
    return false;
}

static bool format_cron_expression(const struct phrase *p, struct cron_english *ret)
{
    static const char *const days[] = {
        [DAY] = "* * *", [WEEK] = "* * sun", [MONTH] = "1 * *", [YEAR] = "1 1 *"};
    const char *hours = *p->hours ? p->hours : "0";
    int minute = p->minute < 0 ? 0 : p->minute;
    if (*p->weekdays)
        (void)snprintf(ret->cron, sizeof ret->cron, "%d %s * * %s", minute, hours, p->weekdays);
    else if (p->unit >= DAY)
        (void)snprintf(ret->cron, sizeof ret->cron, "%d %s %s", minute, hours, days[p->unit]);
    else if (p->unit == HOUR)
        (void)snprintf(ret->cron, sizeof ret->cron, "%d * * * *", minute);
    else if (p->unit == MINUTE)
        (void)snprintf(ret->cron, sizeof ret->cron, "* * * * *");
    else
        return format_interval_as_duration(p, ret);
    return true;
}

bool cron_from_english(struct slice text, struct cron_english *ret)
{
    struct phrase p = {.minute = -1};
    uint64_t ms;
    *ret = (struct cron_english){0};
    while (text.len && (text.data[0] == '@' || text.data[0] == ' '))
        slice_skip(&text, 1);
    if (!split_words(&p, text))
        return false;
    bool every = accept_word(&p, "every") || accept_word(&p, "each");
    if (p.at + 1 == p.count && !duration_parse(current_word(&p), &ms) && ms >= 1000) {
        duration_format(ms, ret->every);
        return true;
    }
    bool counted = parse_count_or_other(&p), days = parse_unit(&p);
    if (!p.number)
        return false;
    (void)accept_word(&p, "on");
    days = parse_weekdays(&p) || days;
    if (!days && !every && strcmp(current_word(&p), "at") != 0)
        return false;
    p.unit = days ? p.unit : DAY;
    bool timed = p.at < p.count;
    if ((timed && !parse_times(&p)) || p.at < p.count)
        return false;
    if (counted && !timed && !*p.weekdays)
        return format_interval_as_duration(&p, ret);
    return p.number == 1 && format_cron_expression(&p, ret);
}
