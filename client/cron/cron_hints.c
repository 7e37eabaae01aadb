/* cron_hints.c: rewrites an invalid cron expression step by step, to suggest a valid one. Each step
 * undoes a convention of other programs, and the first that applies provides the reason. The result
 * is suggested only if it is valid. */
#include "client/cron/cron_hints.h"

#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

#include "client/cron/cron_from_english.h"
#include "client/cron/cron_quartz.h"
#include "proto/base/text/lookalike.h"

#define TEXT_SIZE  300 /* longer expressions get no hint; they are refused for their length */
#define FIELDS_MAX 7

struct rewrite {
    char text[TEXT_SIZE];
    size_t len;
    char why[200]; /* the reason for the first change; empty if there was none */
    /* where the reason applies, from 1; how many leading spaces were cut */
    size_t position, skipped;
    bool certain; /* the reason is shown even if the result is not valid */
    bool example; /* the result is shown within the reason, as an example */
    bool quartz;  /* weekdays count from Sunday = 1 */
    bool years;   /* with six fields, the last one is a year */
    char every[DURATION_TEXT_BYTES], timezone[CRON_ZONE_SIZE];
};

__attribute__((format(printf, 3, 4))) static void set_reason_if_unset(struct rewrite *a, size_t at,
                                                                      const char *format, ...)
{
    va_list args;
    if (*a->why)
        return;
    a->position = at + a->skipped + 1;
    va_start(args, format);
    (void)vsnprintf(a->why, sizeof a->why, format, args);
    va_end(args);
}

/* ---- text ---- */

static void replace_range(struct rewrite *a, size_t at, size_t len, const char *instead)
{
    /* `instead` has 0 or 1 bytes, and is never longer than what it replaces. */
    size_t more = strlen(instead);
    memcpy(a->text + at, instead, more);
    memmove(a->text + at + more, a->text + at + len, a->len - at - len + 1);
    a->len -= len - more;
}

static void trim_blanks(struct rewrite *a)
{
    while (a->len && strchr(" \t", a->text[a->len - 1]))
        a->text[--a->len] = '\0';
    a->skipped += strspn(a->text, " \t");
    replace_range(a, 0, strspn(a->text, " \t"), "");
}

static bool starts_with_any_case(const char *text, const char *word)
{
    return strncasecmp(text, word, strlen(word)) == 0;
}

/* Finds the offset and length of each field, and returns their number. Fields beyond FIELDS_MAX are
 * only counted. */
static size_t split_fields(const struct rewrite *a, size_t begins_at[FIELDS_MAX],
                           size_t lens[FIELDS_MAX])
{
    size_t count = 0;
    for (size_t at = strspn(a->text, " \t"); a->text[at];) {
        size_t len = strcspn(a->text + at, " \t");
        if (count < FIELDS_MAX) {
            begins_at[count] = at;
            lens[count] = len;
        }
        count++;
        at += len;
        at += strspn(a->text + at, " \t");
    }
    return count;
}

/* ---- typing and copying ---- */

/* Removes a newline at the end, which comes from a block scalar in YAML or from a file. */
static void remove_trailing_newline(struct rewrite *a)
{
    size_t end = strcspn(a->text, "\r\n");
    bool last = end + strspn(a->text + end, "\r\n\t ") == a->len;
    if (!strchr(a->text + end, '\n'))
        return;
    a->certain = true;
    set_reason_if_unset(a, end,
                        last ? "the expression ends with a newline, probably from a YAML | block"
                             : "unexpected second line; each expression needs its own schedule");
    end = last ? end : 0; /* Of several lines, none is the obvious one to suggest. */
    replace_range(a, end, a->len - end, "");
}

static void replace_lookalike_characters(struct rewrite *a)
{
    struct lookalike found;
    while (lookalike_find(slice_of(a->text, a->len), 0, &found)) {
        char what[LOOKALIKE_TEXT_SIZE];
        lookalike_describe(&found, what);
        set_reason_if_unset(a, found.at, "%s", what);
        a->example = a->example || !a->certain;
        a->certain = true;
        replace_range(a, found.at, found.len, found.instead);
    }
    trim_blanks(a);
}

/* Removes quotes around the whole expression. Those in "at: '4:30'" stay. */
static void remove_surrounding_quotes(struct rewrite *a)
{
    bool first = a->len && strchr("\"'`", a->text[0]);
    bool last = a->len > 1 && strchr("\"'`", a->text[a->len - 1]) &&
                (first || !memchr(a->text, a->text[a->len - 1], a->len - 1));
    if (!first && !last)
        return;
    set_reason_if_unset(a, first ? 0 : a->len - 1,
                        "remove the quotes; they are being read as part of the expression");
    if (last)
        replace_range(a, a->len - 1, 1, "");
    if (first)
        replace_range(a, 0, 1, "");
    trim_blanks(a);
}

/* ---- parts that belong into other fields ---- */

static void save_time_zone(struct rewrite *a, size_t at, size_t len)
{
    set_reason_if_unset(a, at, "set the time zone separately");
    (void)snprintf(a->timezone, sizeof a->timezone, "%.*s", (int)len, a->text + at);
}

/* Moves the time zone out of "TZ=Asia/Tokyo 0 9 * * *". In Jenkins, the zone has a line of its
 * own. */
static void extract_leading_zone(struct rewrite *a)
{
    size_t name = starts_with_any_case(a->text, "CRON_TZ=") ? 8
                  : starts_with_any_case(a->text, "TZ=")    ? 3
                                                            : 0;
    if (!name)
        return;
    name += strspn(a->text + name, "\"'");
    size_t len = strcspn(a->text + name, "\"' \t\r\n");
    save_time_zone(a, name, len);
    replace_range(a, 0, name + len + strspn(a->text + name + len, "\"' \t\r\n"), "");
}

/* Moves the time zone out of "0 9 * * * Asia/Tokyo" or "every day at 9 Europe/Paris". */
static void extract_trailing_zone(struct rewrite *a)
{
    size_t at = a->len;
    while (at > 0 && !strchr(" \t", a->text[at - 1]))
        at--;
    const char *word = a->text + at, *slash = strchr(word, '/');
    bool letter = (*word | 0x20) >= 'a' && (*word | 0x20) <= 'z';
    bool place = letter && slash && slash > word + 2 && (slash[1] | 0x20) >= 'a';
    if (at == 0 || (!place && strcasecmp(word, "UTC") != 0 && strcasecmp(word, "GMT") != 0))
        return;
    save_time_zone(a, at, a->len - at);
    replace_range(a, at, a->len - at, "");
    trim_blanks(a);
}

/* ---- other schedulers ---- */

/* Removes the cron(...) or rate(...) that EventBridge puts around an expression. */
static void unwrap_eventbridge_call(struct rewrite *a)
{
    bool cron = starts_with_any_case(a->text, "cron("),
         rate = starts_with_any_case(a->text, "rate(");
    if ((!cron && !rate) || a->text[a->len - 1] != ')')
        return;
    set_reason_if_unset(a, 0, "%.4s(...) is EventBridge syntax", a->text);
    a->quartz = a->years = cron;
    replace_range(a, a->len - 1, 1, "");
    replace_range(a, 0, 5, "");
    trim_blanks(a);
}

static void translate_english(struct rewrite *a)
{
    struct cron_english words;
    if (!cron_from_english(slice_of(a->text, a->len), &words))
        return;
    set_reason_if_unset(a, 0,
                        *words.every ? "this is an interval, not a cron expression"
                                     : "this is not a cron expression");
    memcpy(a->every, words.every, sizeof a->every);
    a->len = (size_t)snprintf(a->text, sizeof a->text, "%s", words.cron);
}

/* Removes the year, which is the seventh field in Quartz and the sixth in EventBridge. An
 * expression of EventBridge has no seconds, and is recognized by its "?". */
static void remove_year_field(struct rewrite *a)
{
    size_t at[FIELDS_MAX], len[FIELDS_MAX], count = split_fields(a, at, len);
    if (count < 6 || count > FIELDS_MAX)
        return;
    bool amazon = count == 6 && (a->years || a->text[at[2]] == '?' || a->text[at[4]] == '?') &&
                  a->text[at[3]] != '?' && a->text[at[5]] != '?';
    const char *year = a->text + at[count - 1];
    if ((count != FIELDS_MAX && !amazon) || year[strspn(year, "0123456789*-,/")])
        return;
    set_reason_if_unset(a, at[count - 1], "years are not supported%s",
                        *year == '*' ? "" : "; use \"start\" and \"end\" instead");
    a->quartz = true;
    replace_range(a, at[count - 1], a->len - at[count - 1], "");
    trim_blanks(a);
}

/* Replaces H, H/15, H(0-29) and H(0-29)/10 by fixed values. In Jenkins, H is a value that Jenkins
 * chooses to spread the load. */
static void replace_jenkins_hashes(struct rewrite *a)
{
    size_t at[FIELDS_MAX], len[FIELDS_MAX], count = split_fields(a, at, len);
    if (count != 5)
        return;
    for (size_t i = 0; i < count; i++)
        if (a->text[at[i]] == 'H')
            set_reason_if_unset(a, at[i],
                                "H is Jenkins syntax; use the jitter option to spread out runs");
    for (size_t i = count; i-- > 0;) {
        char *field = a->text + at[i], *close = memchr(field, ')', len[i]);
        if (*field != 'H')
            continue;
        if (field[1] == '(' && close) {
            bool steps = close[1] == '/';
            size_t end = steps ? (size_t)(close - field) : strcspn(field, "-)");
            replace_range(a, at[i] + end, (size_t)(close - field) + 1 - end, "");
            replace_range(a, at[i], 2, "");
        } else {
            *field = field[1] == '/' ? '*' : i < 2 ? '0' : '1';
        }
    }
}

/* Removes the user, command or comment that follows the five fields in a line of a crontab. */
static void remove_crontab_command(struct rewrite *a)
{
    size_t at[FIELDS_MAX], len[FIELDS_MAX];
    if (split_fields(a, at, len) < 6)
        return;
    const char *word = a->text + at[5];
    bool letter = (*word | 0x20) >= 'a' && (*word | 0x20) <= 'z';
    bool day = len[5] >= 3 && cron_field_word(CRON_WEEKDAY, slice_of(word, 3)) >= 0;
    if (!strchr("#/.~", *word) && (!letter || len[5] < 2 || day))
        return;
    set_reason_if_unset(
        a, at[5],
        "a cron expression cannot include a command; use the kind option to specify the job");
    replace_range(a, at[5], a->len - at[5], "");
    trim_blanks(a);
}

/* ---- the result ---- */

static void copy_hint_to_error(const struct rewrite *a, struct cron_error *error)
{
    struct cron cron;
    struct cron_error ignored;
    char names[CRON_QUARTZ_SIZE];
    bool good = !cron_read(slice_of(a->text, a->len), &cron, &ignored);
    size_t at[FIELDS_MAX], len[FIELDS_MAX], count = split_fields(a, at, len);
    int kept = (int)a->len;
    *names = '\0';
    if (good && a->quartz && cron_format_quartz_weekdays(slice_of(a->text, a->len), &cron, names))
        kept = (int)at[count - 1];
    if (!good && !*a->every && !a->certain)
        return;
    error->field = CRON_FIELDS;
    error->position = a->position;
    (void)snprintf(error->cron, sizeof error->cron, "%.*s%s", good ? kept : 0, a->text, names);
    int shown = a->example ? (int)strlen(error->cron) : 0;
    (void)snprintf(error->text, sizeof error->text, "position %zu: %s%s%.*s%s", a->position, a->why,
                   shown ? ", as in \"" : "", shown, error->cron, shown ? "\"" : "");
    if (shown)
        *error->cron = '\0';
    memcpy(error->every, a->every, sizeof error->every);
    if (good)
        memcpy(error->timezone, a->timezone, sizeof error->timezone);
}

void cron_add_hint(struct slice text, struct cron_error *error)
{
    static void (*const steps[])(struct rewrite * a) = {
        extract_leading_zone,      remove_trailing_newline, replace_lookalike_characters,
        remove_surrounding_quotes, extract_trailing_zone,   unwrap_eventbridge_call,
        translate_english,         remove_year_field,       remove_crontab_command,
        replace_jenkins_hashes,
    };
    struct rewrite a = {.len = text.len};
    if (text.len == 0 || text.len >= sizeof a.text || memchr(text.data, '\0', text.len))
        return;
    memcpy(a.text, text.data, text.len);
    for (size_t i = 0; i < sizeof steps / sizeof steps[0] && a.len; i++)
        steps[i](&a);
    if (*a.why)
        copy_hint_to_error(&a, error);
}
