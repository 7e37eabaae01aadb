/* crontab_detect.c: recognizes a crontab by its first entry, which error messages use as an
 * example. */
#include "client/cron/crontab_detect.h"

#include <stdio.h>

#include "client/cron/cron_hints.h"
#include "proto/base/text/text.h"

#define BLANKS  " \t\r"
#define LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_"
#define DIGITS  "0123456789"

/* Returns how many leading bytes are in `bytes` or, with `negated`, are not in it. */
static size_t count_leading_bytes_in_set(struct slice s, const char *bytes, bool negated)
{
    size_t at = 0;
    while (at < s.len && (memchr(bytes, s.data[at], strlen(bytes)) != NULL) != negated)
        at++;
    return at;
}

static struct slice drop_front(struct slice s, size_t bytes)
{
    return slice_of(s.data + bytes, s.len - bytes);
}

static struct slice next_word(struct slice *left)
{
    struct slice word = slice_of(left->data, count_leading_bytes_in_set(*left, BLANKS, true));
    *left = drop_front(*left, word.len);
    *left = drop_front(*left, count_leading_bytes_in_set(*left, BLANKS, false));
    return word;
}

/* Whether a line of a crontab is no entry: it is empty, a comment, or NAME=VALUE. */
static bool is_ignored_line(struct slice line)
{
    struct slice left = drop_front(line, count_leading_bytes_in_set(line, LETTERS DIGITS, false));
    bool named = left.len < line.len;
    left = drop_front(left, count_leading_bytes_in_set(left, BLANKS, false));
    return !line.len || *line.data == '#' || (named && left.len && *left.data == '=');
}

/* Derives a name from a command: "/usr/bin/backup.sh --all" gives "backup". A user or a shell may
 * precede the path. */
static void derive_name_from_command(struct slice command, char ret[CRONTAB_NAME_SIZE])
{
    struct slice word = next_word(&command);
    if (command.len && *command.data == '/' && !memchr(word.data, '/', word.len))
        word = next_word(&command);
    for (size_t slash; (slash = count_leading_bytes_in_set(word, "/", true)) < word.len;)
        word = drop_front(word, slash + 1);
    word.len = count_leading_bytes_in_set(word, LETTERS DIGITS "-", false);
    bool good = word.len < CRONTAB_NAME_SIZE && name_valid(word);
    (void)snprintf(ret, CRONTAB_NAME_SIZE, "%.*s", SLICE_FMT(good ? word : slice_str("work")));
}

static bool parse_entry(struct slice line, struct crontab_entry *ret)
{
    struct cron cron;
    struct cron_error ignored;
    struct slice left = line;
    for (int fields = *line.data == '@' ? 1 : 5; fields > 0; fields--)
        (void)next_word(&left);
    struct slice times = slice_of(line.data, line.len - left.len);
    while (times.len && memchr(BLANKS, times.data[times.len - 1], strlen(BLANKS)))
        times.len--;
    if (!left.len || times.len >= sizeof ret->times || cron_read(times, &cron, &ignored))
        return false;
    (void)snprintf(ret->times, sizeof ret->times, "%.*s", SLICE_FMT(times));
    derive_name_from_command(left, ret->name);
    return true;
}

bool crontab_parse_first_entry(struct slice file, struct crontab_entry *ret)
{
    *ret = (struct crontab_entry){0};
    while (file.len) {
        struct slice line = slice_of(file.data, count_leading_bytes_in_set(file, "\n", true));
        file = drop_front(file, line.len < file.len ? line.len + 1 : line.len);
        line = drop_front(line, count_leading_bytes_in_set(line, BLANKS, false));
        ret->line++;
        if (!is_ignored_line(line))
            return parse_entry(line, ret);
    }
    return false;
}
