/* cron_hints.c: converts the text step by step to a valid expression. Each step handles a
 * convention of other programs, and the first one that applies provides the reason. The result is
 * suggested only if it is valid. */
#include "client/cron/cron_hints.h"

#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

#include "client/cron/cron_from_english.h"
#include "client/cron/cron_quartz.h"
#include "proto/base/text/lookalike.h"

#define TEXT_SIZE  300 /* longer texts are refused for that reason */
#define FIELDS_MAX 7

struct attempt {
    char text[TEXT_SIZE];
    size_t len;
    char why[200];            /* "": nothing was changed so far */
    size_t position, skipped; /* skipped: spaces before the text */
    bool certain;             /* the reason is right, whatever the result is */
    bool example;             /* the reason says what to write, with the expression as an example */
    bool quartz;              /* weekdays count from Sunday = 1 */
    bool years;               /* with six fields, the last one is a year */
    char every[DURATION_TEXT_BYTES], timezone[CRON_ZONE_SIZE];
};

__attribute__((format(printf, 3, 4))) static void note(struct attempt *a, size_t at,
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

static void cut(struct attempt *a, size_t at, size_t len, const char *instead)
{
    size_t more = strlen(instead); /* 0 or 1, and never longer than what it replaces */
    memcpy(a->text + at, instead, more);
    memmove(a->text + at + more, a->text + at + len, a->len - at - len + 1);
    a->len -= len - more;
}

static void trim(struct attempt *a)
{
    while (a->len && strchr(" \t", a->text[a->len - 1]))
        a->text[--a->len] = '\0';
    a->skipped += strspn(a->text, " \t");
    cut(a, 0, strspn(a->text, " \t"), "");
}

static bool begins(const char *text, const char *word)
{
    return strncasecmp(text, word, strlen(word)) == 0;
}

/* Finds the words; above FIELDS_MAX, they are only counted. */
static size_t split(const struct attempt *a, size_t begins_at[FIELDS_MAX], size_t lens[FIELDS_MAX])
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

/* Line ends come from "
 * " in YAML, and from files. */
static void take_lines(struct attempt *a)
{
    size_t end = strcspn(a->text, "\r\n");
    bool last = end + strspn(a->text + end, "\r\n\t ") == a->len;
    if (!strchr(a->text + end, '\n'))
        return;
    a->certain = true;
    note(a, end,
         last ? "the expression ends with a newline, as | makes one in YAML"
              : "a second line begins here; each expression needs its own schedule");
    end = last ? end : 0; /* if there are several lines, none is the obvious choice */
    cut(a, end, a->len - end, "");
}

static void take_characters(struct attempt *a)
{
    struct lookalike found;
    while (lookalike_find(slice_of(a->text, a->len), 0, &found)) {
        char what[LOOKALIKE_TEXT_SIZE];
        lookalike_describe(&found, what);
        note(a, found.at, "%s", what);
        a->example = a->example || !a->certain;
        a->certain = true;
        cut(a, found.at, found.len, found.instead);
    }
    trim(a);
}

/* Quotes around the expression; those in "at: '4:30'" are inside. */
static void take_quotes(struct attempt *a)
{
    size_t first = a->len && strchr("\"'`", a->text[0]);
    size_t last = a->len > 1 && strchr("\"'`", a->text[a->len - 1]) &&
                  (first || !memchr(a->text, a->text[a->len - 1], a->len - 1));
    if (!first && !last)
        return;
    note(a, first ? 0 : a->len - 1, "remove the quotes; they are part of the expression here");
    cut(a, a->len - last, last, "");
    cut(a, 0, first, "");
    trim(a);
}

/* ---- parts that belong into other fields ---- */

static void keep_zone(struct attempt *a, size_t at, size_t len)
{
    note(a, at, "set the time zone separately");
    (void)snprintf(a->timezone, sizeof a->timezone, "%.*s", (int)len, a->text + at);
}

/* "TZ=Asia/Tokyo 0 9 * * *"; in Jenkins, this is a line of its own. */
static void take_zone_before(struct attempt *a)
{
    size_t name = begins(a->text, "CRON_TZ=") ? 8 : begins(a->text, "TZ=") ? 3 : 0;
    if (!name)
        return;
    name += strspn(a->text + name, "\"'");
    size_t len = strcspn(a->text + name, "\"' \t\r\n");
    keep_zone(a, name, len);
    cut(a, 0, name + len + strspn(a->text + name + len, "\"' \t\r\n"), "");
}

/* "0 9 * * * Asia/Tokyo", "every day at 9 Europe/Paris" */
static void take_zone_behind(struct attempt *a)
{
    size_t at = a->len;
    while (at > 0 && !strchr(" \t", a->text[at - 1]))
        at--;
    const char *word = a->text + at, *slash = strchr(word, '/');
    bool letter = (*word | 0x20) >= 'a' && (*word | 0x20) <= 'z';
    bool place = letter && slash && slash > word + 2 && (slash[1] | 0x20) >= 'a';
    if (at == 0 || (!place && strcasecmp(word, "UTC") != 0 && strcasecmp(word, "GMT") != 0))
        return;
    keep_zone(a, at, a->len - at);
    cut(a, at, a->len - at, "");
    trim(a);
}

/* ---- other schedulers ---- */

/* cron(...) and rate(...) of EventBridge */
static void take_call(struct attempt *a)
{
    bool cron = begins(a->text, "cron("), rate = begins(a->text, "rate(");
    if ((!cron && !rate) || a->text[a->len - 1] != ')')
        return;
    note(a, 0, "%.4s(...) is EventBridge's syntax", a->text);
    a->quartz = a->years = cron;
    cut(a, a->len - 1, 1, "");
    cut(a, 0, 5, "");
    trim(a);
}

static void take_words(struct attempt *a)
{
    struct cron_english words;
    if (!cron_from_english(slice_of(a->text, a->len), &words))
        return;
    note(a, 0,
         *words.every ? "this is an interval, not a cron expression"
                      : "this is not a cron expression");
    memcpy(a->every, words.every, sizeof a->every);
    a->len = (size_t)snprintf(a->text, sizeof a->text, "%s", words.cron);
}

/* The seventh field of Quartz, or the sixth of EventBridge, which has no seconds, but always a
 * "?". */
static void take_year(struct attempt *a)
{
    size_t at[FIELDS_MAX], len[FIELDS_MAX], count = split(a, at, len);
    if (count < 6 || count > FIELDS_MAX)
        return;
    bool amazon = count == 6 && (a->years || a->text[at[2]] == '?' || a->text[at[4]] == '?') &&
                  a->text[at[3]] != '?' && a->text[at[5]] != '?';
    const char *year = a->text + at[count - 1];
    if ((count != FIELDS_MAX && !amazon) || year[strspn(year, "0123456789*-,/")])
        return;
    note(a, at[count - 1], "years are not supported%s",
         *year == '*' ? "" : "; use start and end instead");
    a->quartz = true;
    cut(a, at[count - 1], a->len - at[count - 1], "");
    trim(a);
}

/* H, H/15, H(0-29) and H(0-29)/10 of Jenkins: a value that it chooses to spread the load. */
static void take_hashes(struct attempt *a)
{
    size_t at[FIELDS_MAX], len[FIELDS_MAX], count = split(a, at, len);
    if (count != 5)
        return;
    for (size_t i = 0; i < count; i++)
        if (a->text[at[i]] == 'H')
            note(a, at[i], "H is a value that Jenkins chooses; here jitter spreads the runs");
    for (size_t i = count; i-- > 0;) {
        char *field = a->text + at[i], *close = memchr(field, ')', len[i]);
        if (*field != 'H')
            continue;
        if (field[1] == '(' && close) {
            bool steps = close[1] == '/';
            size_t end = steps ? (size_t)(close - field) : strcspn(field, "-)");
            cut(a, at[i] + end, (size_t)(close - field) + 1 - end, "");
            cut(a, at[i], 2, "");
        } else {
            *field = field[1] == '/' ? '*' : i < 2 ? '0' : '1';
        }
    }
}

/* A line of a crontab: a user, a command, a comment. */
static void take_command(struct attempt *a)
{
    size_t at[FIELDS_MAX], len[FIELDS_MAX];
    if (split(a, at, len) < 6)
        return;
    const char *word = a->text + at[5];
    bool letter = (*word | 0x20) >= 'a' && (*word | 0x20) <= 'z';
    bool day = len[5] >= 3 && cron_field_word(CRON_WEEKDAY, slice_of(word, 3)) >= 0;
    if (!strchr("#/.~", *word) && (!letter || len[5] < 2 || day))
        return;
    note(a, at[5], "an expression only says when; set what runs with kind");
    cut(a, at[5], a->len - at[5], "");
    trim(a);
}

/* ---- the result ---- */

static void tell(const struct attempt *a, struct cron_error *error)
{
    struct cron cron;
    struct cron_error ignored;
    char names[CRON_QUARTZ_SIZE];
    bool good = !cron_read(slice_of(a->text, a->len), &cron, &ignored);
    size_t at[FIELDS_MAX], len[FIELDS_MAX], count = split(a, at, len);
    int kept = (int)a->len;
    *names = '\0';
    if (good && a->quartz && cron_quartz_weekdays(slice_of(a->text, a->len), &cron, names))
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
    static void (*const steps[])(struct attempt * a) = {
        take_zone_before, take_lines, take_characters, take_quotes,  take_zone_behind,
        take_call,        take_words, take_year,       take_command, take_hashes,
    };
    struct attempt a = {.len = text.len};
    if (text.len == 0 || text.len >= sizeof a.text || memchr(text.data, '\0', text.len))
        return;
    memcpy(a.text, text.data, text.len);
    for (size_t i = 0; i < sizeof steps / sizeof steps[0] && a.len; i++)
        steps[i](&a);
    if (*a.why)
        tell(&a, error);
}
