/* cron_from_english.c: reads word by word, and gives up at an unknown one, since guessing the rest
 * could be wrong. */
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
    uint64_t number; /* of units */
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

static bool is_digit(struct slice text, size_t at)
{
    return at < text.len && text.data[at] >= '0' && text.data[at] <= '9';
}

/* Characters between words, including quotes and, in Ruby (1.day, :day, at:), some that otherwise
 * belong to numbers. */
static bool is_between(struct slice text, size_t at)
{
    if (at == text.len || strchr(" \t,_'\"[]=>", text.data[at]))
        return true;
    return strchr(":.", text.data[at]) && !(at && is_digit(text, at - 1) && is_digit(text, at + 1));
}

static bool split(struct phrase *p, struct slice text)
{
    size_t len = 0;
    for (size_t i = 0; i <= text.len; i++) {
        uint8_t c = i < text.len ? text.data[i] : ' ';
        if (is_between(text, i)) {
            p->count += len > 0;
            len = 0;
        } else if (p->count == WORDS_MAX || len == WORD_SIZE - 1) {
            return false;
        } else {
            p->words[p->count][len++] = (char)(c >= 'A' && c <= 'Z' ? c | 0x20 : c);
        }
    }
    return p->count > 0;
}

static const char *word(const struct phrase *p)
{
    return p->at < p->count ? p->words[p->at] : "";
}

static bool take(struct phrase *p, const char *expected)
{
    bool found = strcmp(word(p), expected) == 0;
    p->at += found;
    return found;
}

/* Whether it is this word, or its plural. */
static bool is_plural(const char *text, const char *singular)
{
    size_t len = strlen(singular);
    return strncmp(text, singular, len) == 0 && strcmp(text + len + (text[len] == 's'), "") == 0;
}

/* ---- which days, and how often ---- */

static enum unit unit_of(const char *text)
{
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++)
        if (is_plural(text, units[i].word))
            return units[i].unit;
    return NO_UNIT;
}

static bool take_unit(struct phrase *p)
{
    enum unit unit = unit_of(word(p));
    if (unit == NO_UNIT)
        return false;
    p->unit = unit;
    p->at++;
    return true;
}

/* Adds "mon", "monday", "mondays" or "weekday" as in a cron expression, after `joint`. */
static bool take_weekday(struct phrase *p, char joint)
{
    static const char *const days[][2] = {
        {"sunday", "sun"},    {"monday", "mon"},      {"tuesday", "tue"},
        {"wednesday", "wed"}, {"thursday", "thu"},    {"friday", "fri"},
        {"saturday", "sat"},  {"weekday", "mon-fri"}, {"weekend", "sat,sun"}};
    size_t used = strlen(p->weekdays);
    for (size_t i = 0; i < sizeof days / sizeof days[0]; i++) {
        if (!is_plural(word(p), days[i][0]) && strcmp(word(p), days[i][1]) != 0)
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

static bool take_weekdays(struct phrase *p)
{
    bool more = take_weekday(p, ','), any = more;
    while (more) {
        bool range = take(p, "to") || take(p, "through");
        (void)take(p, "and");
        more = take_weekday(p, range ? '-' : ',');
    }
    return any;
}

/* "5", "other", or the number in "5min". */
static bool take_number(struct phrase *p)
{
    const char *text = word(p);
    size_t digits = strspn(text, "0123456789");
    p->number = 1;
    if (take(p, "other")) {
        p->number = 2;
        return true;
    }
    if (digits == 0 || digits > 6 || (text[digits] && unit_of(text + digits) == NO_UNIT))
        return false;
    p->number = strtoull(text, NULL, 10);
    if (text[digits])
        memmove(p->words[p->at], text + digits, strlen(text + digits) + 1);
    else
        p->at++;
    return true;
}

/* ---- at what time ---- */

static bool add_hour(struct phrase *p, int hour, int minute)
{
    size_t used = strlen(p->hours);
    if (hour > 23 || minute > 59 || (used && minute != p->minute) || used + 4 > sizeof p->hours)
        return false;
    (void)snprintf(p->hours + used, sizeof p->hours - used, "%s%d", used ? "," : "", hour);
    p->minute = minute;
    return true;
}

/* "noon", "five": -1 for others. */
static int hour_word(const char *text)
{
    static const char *const words[] = {"midnight", "one",    "two",   "three", "four",
                                        "five",     "six",    "seven", "eight", "nine",
                                        "ten",      "eleven", "noon"};
    for (int i = 0; i < (int)(sizeof words / sizeof words[0]); i++)
        if (strcmp(text, words[i]) == 0)
            return i;
    return -1;
}

/* "9", "09:30", "9am", "9:30pm", "9 pm", "nine". */
static bool take_clock(struct phrase *p)
{
    char *end;
    const char *text = word(p);
    int named = hour_word(text);
    long hour = named < 0 ? strtol(text, &end, 10) : named, minute = 0;
    if (named >= 0)
        end = p->words[p->at] + strlen(text);
    else if (*text < '0' || *text > '9')
        return false;
    if (*end == ':')
        minute = strtol(end + 1, &end, 10);
    p->at++;
    const char *half = *end ? end : word(p);
    bool am = strcmp(half, "am") == 0, pm = strcmp(half, "pm") == 0;
    if (*end && !am && !pm)
        return false;
    p->at += !*end && (am || pm);
    if (hour < 0 || hour > 23 || minute < 0 || ((am || pm) && (hour < 1 || hour > 12)))
        return false;
    return add_hour(p, (int)(am || pm ? hour % 12 + 12 * pm : hour), (int)minute);
}

/* "every hour at minute 12" */
static bool take_minute(struct phrase *p)
{
    uint64_t hours = p->number;
    bool taken = take(p, "minute") && take_number(p) && p->number < 60;
    p->minute = (int)p->number;
    p->number = hours;
    return taken;
}

static bool take_time(struct phrase *p)
{
    (void)take(p, "at");
    if (p->unit == HOUR)
        return take_minute(p);
    bool taken = take_clock(p);
    while (taken && p->at < p->count) {
        (void)take(p, "and");
        (void)take(p, "at");
        taken = take_clock(p);
    }
    return taken;
}

/* ---- what it means ---- */

static bool tell_interval(const struct phrase *p, struct cron_english *ret)
{
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        if (units[i].unit != p->unit || !units[i].ms || !p->number)
            continue;
        duration_format(p->number * units[i].ms, ret->every);
        return true;
    }
    return false;
}

static bool tell_times(const struct phrase *p, struct cron_english *ret)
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
        return tell_interval(p, ret);
    return true;
}

bool cron_from_english(struct slice text, struct cron_english *ret)
{
    struct phrase p = {.minute = -1};
    uint64_t ms;
    *ret = (struct cron_english){0};
    while (text.len && (text.data[0] == '@' || text.data[0] == ' '))
        slice_skip(&text, 1);
    if (!split(&p, text))
        return false;
    bool every = take(&p, "every") || take(&p, "each");
    if (p.at + 1 == p.count && !duration_parse(word(&p), &ms) && ms >= 1000) {
        duration_format(ms, ret->every);
        return true;
    }
    bool counted = take_number(&p), days = take_unit(&p);
    if (!p.number)
        return false;
    (void)take(&p, "on");
    days = take_weekdays(&p) || days;
    if (!days && !every && strcmp(word(&p), "at") != 0)
        return false;
    p.unit = days ? p.unit : DAY;
    bool timed = p.at < p.count;
    if ((timed && !take_time(&p)) || p.at < p.count)
        return false;
    if (counted && !timed && !*p.weekdays)
        return tell_interval(&p, ret);
    return p.number == 1 && tell_times(&p, ret);
}
