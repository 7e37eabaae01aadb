/* cron_quartz.c: moves the bits by one day. */
#include "client/cron/cron_quartz.h"

#include <stdio.h>

#define WEEK  7
#define WEEKS 5

struct names {
    char *text;
    size_t used;
};

/* Adds "mon", "monL" or "mon#2", after a comma or a dash. */
static void add(struct names *n, char joint, int day, const char *suffix)
{
    const char *words = cron_field_rule(CRON_WEEKDAY)->words;
    char before[2] = {n->used ? joint : '\0'};
    int len = snprintf(n->text + n->used, CRON_QUARTZ_SIZE - n->used, "%s%.3s%s", before,
                       words + (ptrdiff_t)3 * day, suffix);
    n->used += len > 0 && n->used + (size_t)len < CRON_QUARTZ_SIZE ? (size_t)len : 0;
}

/* Returns bit i of the weekdays, which begin `back` days earlier. */
static bool has(uint64_t days, int day, int back)
{
    return days >> (day + back) % WEEK & 1;
}

static void add_days(struct names *n, uint8_t days, int back)
{
    for (int day = 0, end; day < WEEK; day = end) {
        for (end = day; end < WEEK && has(days, end, back);)
            end++;
        if (end - day > 2) {
            add(n, ',', day, "");
            add(n, '-', end - 1, "");
        }
        for (int one = day; end - day <= 2 && one < end; one++)
            add(n, ',', one, "");
        end += end == day;
    }
}

/* Converts everything in the field of weekdays, with Sunday as `back`. */
static void name_days(const struct cron *c, int back, char *ret)
{
    struct names n = {.text = ret};
    char suffix[4];
    *ret = '\0';
    add_days(&n, c->weekdays, back);
    for (int day = 0; day < WEEK; day++) {
        if (has(c->last_weekdays, day, back))
            add(&n, ',', day, "L");
        for (int week = 0; week < WEEKS; week++) {
            (void)snprintf(suffix, sizeof suffix, "#%d", week + 1);
            if (has(c->nth_weekdays >> (WEEK * week) & 0x7f, day, back))
                add(&n, ',', day, suffix);
        }
    }
}

/* Finds the beginning of the field before `end`. */
static size_t field_before(struct slice text, size_t *end)
{
    size_t at;
    while (*end > 0 && (text.data[*end - 1] == ' ' || text.data[*end - 1] == '\t'))
        --*end;
    for (at = *end; at > 0 && text.data[at - 1] != ' ' && text.data[at - 1] != '\t';)
        at--;
    return at;
}

/* Whether there are only numbers from 1 to 7, since Quartz has no 0. */
static bool is_numbers(struct slice field)
{
    for (size_t i = 0; i < field.len; i++)
        if (!memchr("1234567,-/#lL", field.data[i], 13))
            return false;
    return field.len > 0;
}

bool cron_quartz_weekdays(struct slice text, const struct cron *cron, char ret[CRON_QUARTZ_SIZE])
{
    size_t end = text.len, at = field_before(text, &end);
    if (!is_numbers(slice_of(text.data + at, end - at)))
        return false;
    name_days(cron, 1, ret);
    return true;
}

bool cron_check_quartz_weekdays(struct slice text, const struct cron *cron, struct cron_error *ret)
{
    char here[CRON_QUARTZ_SIZE], there[CRON_QUARTZ_SIZE];
    size_t end = text.len, at = field_before(text, &end), month_end = at;
    size_t day_end = field_before(text, &month_end), day = field_before(text, &day_end);
    if (day_end - day != 1 || text.data[day] != '?' || !cron_quartz_weekdays(text, cron, there))
        return false;
    name_days(cron, 0, here);
    if (strcmp(here, there) == 0)
        return false;
    *ret = (struct cron_error){.field = CRON_WEEKDAY, .position = at + 1};
    (void)snprintf(
        ret->text, sizeof ret->text,
        "day of week field, position %zu: \"%.*s\" is %.100s here, but %.100s in Quartz and "
        "EventBridge, where \"?\" comes from; write the names that you mean",
        at + 1, (int)(end - at), (const char *)text.data + at, here, there);
    return true;
}
