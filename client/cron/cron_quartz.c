/* cron_quartz.c: spells out the weekdays of a cron expression by name, both as cron and as Quartz
 * would read their numbers. */
#include "client/cron/cron_quartz.h"

#include <stdio.h>

#define DAYS_PER_WEEK   7
#define WEEKS_PER_MONTH 5

struct names {
    char *text;
    size_t used;
};

/* Appends "mon", "monL" or "mon#2" to the list, after the separator `joint` unless the list is
 * empty. */
static void append_weekday(struct names *n, char joint, int day, const char *suffix)
{
    const char *words = cron_field_rule(CRON_WEEKDAY)->words;
    char before[2] = {n->used ? joint : '\0'};
    int len = snprintf(n->text + n->used, CRON_QUARTZ_SIZE - n->used, "%s%.3s%s", before,
                       words + (ptrdiff_t)3 * day, suffix);
    n->used += len > 0 && n->used + (size_t)len < CRON_QUARTZ_SIZE ? (size_t)len : 0;
}

/* Whether the bit set `days` has weekday `day` (0 is Sunday), if the set uses the number `sunday`
 * for Sunday. */
static bool has_weekday(uint64_t days, int day, int sunday)
{
    return (days >> ((day + sunday) % DAYS_PER_WEEK)) & 1;
}

static void append_weekday_ranges(struct names *n, uint8_t days, int sunday)
{
    for (int day = 0, end; day < DAYS_PER_WEEK; day = end) {
        for (end = day; end < DAYS_PER_WEEK && has_weekday(days, end, sunday);)
            end++;
        if (end - day > 2) {
            append_weekday(n, ',', day, "");
            append_weekday(n, '-', end - 1, "");
        }
        for (int one = day; end - day <= 2 && one < end; one++)
            append_weekday(n, ',', one, "");
        if (end == day)
            end++;
    }
}

/* Writes the whole field of weekdays with names, reading the number `sunday` as Sunday. */
static void format_weekdays(const struct cron *c, int sunday, char *ret)
{
    struct names n = {.text = ret};
    char suffix[4];
    *ret = '\0';
    append_weekday_ranges(&n, c->weekdays, sunday);
    for (int day = 0; day < DAYS_PER_WEEK; day++) {
        if (has_weekday(c->last_weekdays, day, sunday))
            append_weekday(&n, ',', day, "L");
        for (int week = 0; week < WEEKS_PER_MONTH; week++) {
            (void)snprintf(suffix, sizeof suffix, "#%d", week + 1);
            if (has_weekday(c->nth_weekdays >> (DAYS_PER_WEEK * week) & 0x7f, day, sunday))
                append_weekday(&n, ',', day, suffix);
        }
    }
}

/* Returns the offset of the last field before *end, and moves *end back to the end of that
 * field. */
static size_t find_previous_field(struct slice text, size_t *end)
{
    size_t at;
    while (*end > 0 && (text.data[*end - 1] == ' ' || text.data[*end - 1] == '\t'))
        --*end;
    for (at = *end; at > 0 && text.data[at - 1] != ' ' && text.data[at - 1] != '\t';)
        at--;
    return at;
}

/* Whether the field gives its weekdays only as numbers from 1 to 7. With a 0, it cannot come from
 * Quartz. */
static bool is_quartz_weekday_numbers(struct slice field)
{
    for (size_t i = 0; i < field.len; i++)
        if (!memchr("1234567,-/#lL", field.data[i], 13))
            return false;
    return field.len > 0;
}

bool cron_format_quartz_weekdays(struct slice text, const struct cron *cron,
                                 char ret[CRON_QUARTZ_SIZE])
{
    size_t end = text.len, at = find_previous_field(text, &end);
    if (!is_quartz_weekday_numbers(slice_of(text.data + at, end - at)))
        return false;
    format_weekdays(cron, 1, ret);
    return true;
}

bool cron_detect_ambiguous_weekdays(struct slice text, const struct cron *cron,
                                    struct cron_error *ret)
{
    char here[CRON_QUARTZ_SIZE], there[CRON_QUARTZ_SIZE];
    size_t end = text.len, at = find_previous_field(text, &end), month_end = at;
    size_t day_end = find_previous_field(text, &month_end),
           day = find_previous_field(text, &day_end);
    if (day_end - day != 1 || text.data[day] != '?' ||
        !cron_format_quartz_weekdays(text, cron, there))
        return false;
    format_weekdays(cron, 0, here);
    if (strcmp(here, there) == 0)
        return false;
    *ret = (struct cron_error){.field = CRON_WEEKDAY, .position = at + 1};
    (void)snprintf(ret->text, sizeof ret->text,
                   "day of week field, position %zu: \"%.*s\" is %.100s here, but %.100s in Quartz "
                   "and EventBridge, which also use \"?\"; use day names to avoid ambiguity",
                   at + 1, (int)(end - at), (const char *)text.data + at, here, there);
    return true;
}
