/* trace_words.c: splits a script command into words, and parses its options, numbers and
 * durations. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/base/text/text.h"
#include "tests/core/trace/trace.h"

void trace_fail(const struct trace *t, const char *format, ...)
{
    va_list args;
    fprintf(stderr, "%s:%u: ", t->file, t->line);
    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fputc('\n', stderr);
    exit(2);
}

void command_parse(struct trace *t, struct command *c, const char *line)
{
    if (strlen(line) >= sizeof c->text)
        trace_fail(t, "the line is too long");
    memcpy(c->text, line, strlen(line) + 1);
    c->count = 0;
    for (char *at = c->text; *at;) {
        at += strspn(at, " \t\n");
        if (!*at)
            break;
        if (c->count == TRACE_WORDS)
            trace_fail(t, "there are too many words");
        c->words[c->count++] = at;
        at += strcspn(at, " \t\n");
        if (*at)
            *at++ = '\0';
    }
}

const char *command_option(const struct command *c, const char *key)
{
    size_t len = strlen(key);
    for (uint32_t i = 1; i < c->count; i++)
        if (strncmp(c->words[i], key, len) == 0 && c->words[i][len] == '=')
            return c->words[i] + len + 1;
    return NULL;
}

bool command_has_word(const struct command *c, const char *word)
{
    for (uint32_t i = 1; i < c->count; i++)
        if (strcmp(c->words[i], word) == 0)
            return true;
    return false;
}

uint64_t trace_parse_number(const struct trace *t, const char *text)
{
    char *end;
    uint64_t value = strtoull(text, &end, 10);
    if (end == text || *end)
        trace_fail(t, "expected a number, not \"%s\"", text);
    return value;
}

uint64_t trace_parse_duration(const struct trace *t, const char *text)
{
    uint64_t ms;
    if (duration_parse(text, &ms) != 0)
        trace_fail(t, "expected a duration such as 250ms or 10s, not \"%s\"", text);
    return ms;
}

uint64_t command_number_option(const struct trace *t, const struct command *c, const char *key,
                               uint64_t otherwise)
{
    const char *value = command_option(c, key);
    return value ? trace_parse_number(t, value) : otherwise;
}

uint64_t command_duration_option(const struct trace *t, const struct command *c, const char *key,
                                 uint64_t otherwise)
{
    const char *value = command_option(c, key);
    return value ? trace_parse_duration(t, value) : otherwise;
}

const char *command_argument(const struct trace *t, const struct command *c, uint32_t n)
{
    for (uint32_t i = 1; i < c->count; i++)
        if (!strchr(c->words[i], '=') && n-- == 0)
            return c->words[i];
    trace_fail(t, "expected more words after %s; see tests/core/README.md", c->words[0]);
}

uint32_t command_argument_count(const struct command *c)
{
    uint32_t count = 0;
    for (uint32_t i = 1; i < c->count; i++)
        count += strchr(c->words[i], '=') == NULL;
    return count;
}

uint32_t trace_split_list(char *text, char **items, uint32_t max)
{
    uint32_t count = 0;
    while (*text && count < max) {
        items[count++] = text;
        text += strcspn(text, ",");
        if (*text)
            *text++ = '\0';
    }
    return count;
}
