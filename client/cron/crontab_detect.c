/* crontab_detect.c: reads the first entry, as an example for the others. */
#include "client/cron/crontab_detect.h"

#include <stdio.h>

#include "client/cron/cron_hints.h"
#include "proto/base/text/text.h"

#define BLANKS  " \t\r"
#define LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_"
#define DIGITS  "0123456789"

/* How many bytes at the beginning are among these, or (`not`) are not. */
static size_t span(struct slice s, const char *bytes, bool not )
{
    size_t at = 0;
    while (at < s.len && (memchr(bytes, s.data[at], strlen(bytes)) != NULL) != not )
        at++;
    return at;
}

static struct slice after(struct slice s, size_t bytes)
{
    return slice_of(s.data + bytes, s.len - bytes);
}

static struct slice take_word(struct slice *left)
{
    struct slice word = slice_of(left->data, span(*left, BLANKS, true));
    *left = after(*left, word.len);
    *left = after(*left, span(*left, BLANKS, false));
    return word;
}

/* Empty, a comment, or NAME=VALUE. */
static bool is_ignored(struct slice line)
{
    struct slice left = after(line, span(line, LETTERS DIGITS, false));
    bool named = left.len < line.len;
    left = after(left, span(left, BLANKS, false));
    return !line.len || *line.data == '#' || (named && left.len && *left.data == '=');
}

/* "/usr/bin/backup.sh --all" becomes backup. A user or a shell may precede the path. */
static void name_after(struct slice command, char ret[CRONTAB_NAME_SIZE])
{
    struct slice word = take_word(&command);
    if (command.len && *command.data == '/' && !memchr(word.data, '/', word.len))
        word = take_word(&command);
    for (size_t slash; (slash = span(word, "/", true)) < word.len;)
        word = after(word, slash + 1);
    word.len = span(word, LETTERS DIGITS "-", false);
    bool good = word.len < CRONTAB_NAME_SIZE && name_valid(word);
    (void)snprintf(ret, CRONTAB_NAME_SIZE, "%.*s", SLICE_FMT(good ? word : slice_str("work")));
}

static bool read_line(struct slice line, struct crontab_entry *ret)
{
    struct cron cron;
    struct cron_error ignored;
    struct slice left = line;
    for (int fields = *line.data == '@' ? 1 : 5; fields > 0; fields--)
        (void)take_word(&left);
    struct slice times = slice_of(line.data, line.len - left.len);
    while (times.len && memchr(BLANKS, times.data[times.len - 1], strlen(BLANKS)))
        times.len--;
    if (!left.len || times.len >= sizeof ret->times || cron_read(times, &cron, &ignored))
        return false;
    (void)snprintf(ret->times, sizeof ret->times, "%.*s", SLICE_FMT(times));
    name_after(left, ret->name);
    return true;
}

bool crontab_parse_first_entry(struct slice file, struct crontab_entry *ret)
{
    *ret = (struct crontab_entry){0};
    while (file.len) {
        struct slice line = slice_of(file.data, span(file, "\n", true));
        file = after(file, line.len + (line.len < file.len));
        line = after(line, span(line, BLANKS, false));
        ret->line++;
        if (!is_ignored(line))
            return read_line(line, ret);
    }
    return false;
}
