/* script_hints.c: looks at the first bytes of files. */
#include "worker/exec/script_hints.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/text/encoding_detect.h"

#define HEAD_BYTES 256
#define PATH_BYTES 512
#define WORDS_MOST 64u
#define SEPARATORS " \t\r\n:;|&()<>='\"`"

/* A file mentioned in a command. */
struct script {
    const char *path;
    char text[HEAD_BYTES + 1];
    struct slice line; /* the first line, without byte-order mark and line end */
    bool has_mark, is_dos;
    const char *wide; /* if the script is in UTF-16: the message for that */
};

/* Whether a text begins with #!, with two bytes per character. */
static bool is_wide_script(struct slice text)
{
    char begin[3] = "";
    size_t len = 0;

    for (size_t i = 0; i < text.len && len < 2; i++)
        if (text.data[i] && text.data[i] < 0x80)
            begin[len++] = (char)text.data[i];
    return strcmp(begin, "#!") == 0;
}

static bool read_head(struct script *s)
{
    int fd = open(s->path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    struct stat info;
    ssize_t n = -1;

    if (fd < 0)
        return false;
    if (fstat(fd, &info) == 0 && S_ISREG(info.st_mode))
        n = read(fd, s->text, HEAD_BYTES);
    close(fd);
    if (n < 0)
        return false;
    s->text[n] = 0;
    s->line = slice_of(s->text, (size_t)n);
    return true;
}

static bool look(struct script *s, const char *path)
{
    const uint8_t *end;
    const char *other;
    size_t whole;

    *s = (struct script){.path = path};
    if (!read_head(s))
        return false;
    whole = s->line.len;
    other = encoding_begin(&s->line);
    s->wide = is_wide_script(s->line) ? other : NULL;
    s->has_mark = s->line.len < whole;
    end = memchr(s->line.data, '\n', s->line.len);
    if (end)
        s->line.len = (size_t)(end - s->line.data);
    s->is_dos = end && s->line.len && end[-1] == '\r';
    s->line.len -= s->is_dos;
    return true;
}

/* Returns the interpreter in its #! line, or an empty text. */
static void interpreter(const struct script *s, char out[HEAD_BYTES + 1])
{
    snprintf(out, HEAD_BYTES + 1, "%.*s", SLICE_FMT(s->line));
    if (strncmp(out, "#!", 2) == 0) {
        char *from = out + 2 + strspn(out + 2, " \t");
        from[strcspn(from, " \t")] = 0;
        memmove(out, from, strlen(from) + 1);
    } else {
        *out = 0;
    }
}

static bool ends_with(const char *text, const char *end)
{
    size_t len = strlen(text), end_len = strlen(end);

    return len >= end_len && strcmp(text + len - end_len, end) == 0;
}

/* If the script reports an error in one of its lines, as in "run.sh: 24: muster: not found" or
 * "run.sh: line 24: ...", it is running. */
static bool runs(const char *behind)
{
    return strncmp(behind, ": line ", 7) == 0 ||
           (strncmp(behind, ": ", 2) == 0 && behind[2] >= '0' && behind[2] <= '9');
}

/* Whether the shell has searched its PATH for a file that is here. */
static bool lacks_directory(const struct script *s, const char *behind)
{
    return !strchr(s->path, '/') && (strncmp(behind, ": not found", 11) == 0 ||
                                     strncmp(behind, ": command not found", 19) == 0);
}

/* Whether the shell has read a script of another language. */
static bool is_foreign(const struct script *s, const char *behind)
{
    static const char *const ends[] = {".py", ".rb", ".js", ".pl", ".php"};
    bool foreign = false;

    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++)
        foreign = foreign || ends_with(s->path, ends[i]);
    return foreign && strncmp((const char *)s->line.data, "#!", 2) != 0 && runs(behind) &&
           (strcasestr(behind, ": syntax error") || strstr(behind, ": not found"));
}

/* Writes what is wrong with the script, if that explains a failure. `behind`: what follows its name
 * in a message. `unexecuted`: something could not be executed. */
static bool explain(const struct script *s, const char *behind, bool unexecuted, char *out,
                    size_t out_size)
{
    bool blamed = unexecuted && !runs(behind);
    char program[HEAD_BYTES + 1];

    interpreter(s, program);
    if (blamed && lacks_directory(s, behind))
        snprintf(out, out_size, "write ./%s", s->path);
    else if (is_foreign(s, behind))
        snprintf(out, out_size, "%s has no #! line, so the shell took it for a shell script",
                 s->path);
    else if (s->wide)
        snprintf(out, out_size, "%s is %s", s->path, s->wide);
    else if (s->has_mark && *program)
        snprintf(out, out_size,
                 "%s begins with a byte-order mark, which hides its #! line; remove it with sed -i "
                 "'1s/^\\xEF\\xBB\\xBF//' %s",
                 s->path, s->path);
    else if (s->is_dos && (ends_with(program, "sh") || ends_with(s->path, ".sh") || blamed))
        snprintf(out, out_size,
                 "%s has Windows line endings (CR LF); convert it: sed -i 's/\\r$//' %s", s->path,
                 s->path);
    else if (blamed && *program && access(program, F_OK))
        snprintf(out, out_size, "%s needs %s, which is not installed", s->path, program);
    else if (blamed && access(s->path, X_OK))
        snprintf(out, out_size, "%s is not executable; run chmod +x %s", s->path, s->path);
    else
        return false;
    return true;
}

static bool explain_words(const char *text, bool unexecuted, char *out, size_t out_size)
{
    char path[PATH_BYTES];
    struct script script;

    for (unsigned i = 0; *text && i < WORDS_MOST; i++) {
        size_t len = strcspn(text, SEPARATORS);
        snprintf(path, sizeof path, "%.*s", (int)len, text);
        if (len && len < sizeof path && look(&script, path) &&
            explain(&script, text + len, unexecuted, out, out_size))
            return true;
        text += len;
        text += strspn(text, SEPARATORS);
    }
    return false;
}

void script_hint(const char *command, bool unexecuted, char *message, size_t message_size)
{
    /* with "#!/usr/bin/env python3" and a Windows line end, env does not find the program, and does
     * not name the file */
    bool by_env = unexecuted && strstr(message, "env: ");
    char why[PATH_BYTES * 2 + 128];
    size_t len = strlen(message);

    if (explain_words(message, unexecuted, why, sizeof why) ||
        explain_words(command, by_env, why, sizeof why))
        snprintf(message + len, message_size - len, "; %s", why);
}
