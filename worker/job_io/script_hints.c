/* script_hints.c: finds out from the first bytes of a script why it could not be run. */
#include "worker/job_io/script_hints.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "proto/base/os/file.h"
#include "proto/base/text/encoding_detect.h"
#include "worker/process/shell.h"

#define HEAD_BYTES 256
#define PATH_BYTES 512
#define WORDS_MAX  64u
#define SEPARATORS " \t\r\n:;|&()<>='\"`"

/* A file mentioned in a command. */
struct script {
    const char *path;
    char text[HEAD_BYTES + 1];
    struct slice line; /* the first line, without byte-order mark and line end */
    bool has_bom, has_crlf;
    const char *utf16_message; /* for a script in UTF-16, the message that says so; or NULL */
};

/* Whether a text begins with #!, with two bytes per character. */
static bool is_utf16_script(struct slice text)
{
    char begin[3] = "";
    size_t len = 0;

    for (size_t i = 0; i < text.len && len < 2; i++)
        if (text.data[i] && text.data[i] < 0x80)
            begin[len++] = (char)text.data[i];
    return strcmp(begin, "#!") == 0;
}

static bool read_shebang_and_encoding(struct script *s, const char *path)
{
    const uint8_t *end;
    const char *other;

    *s = (struct script){.path = path};
    ssize_t whole = file_read_start(path, s->text, sizeof s->text);
    if (whole < 0)
        return false;
    s->line = slice_of(s->text, (size_t)whole);
    other = encoding_check_and_skip_bom(&s->line);
    s->utf16_message = is_utf16_script(s->line) ? other : NULL;
    s->has_bom = s->line.len < (size_t)whole;
    end = memchr(s->line.data, '\n', s->line.len);
    if (end)
        s->line.len = (size_t)(end - s->line.data);
    s->has_crlf = end && s->line.len && end[-1] == '\r';
    if (s->has_crlf)
        s->line.len--;
    return true;
}

/* Writes the interpreter that the script's #! line names, or an empty string. */
static void get_interpreter(const struct script *s, char out[HEAD_BYTES + 1])
{
    snprintf(out, HEAD_BYTES + 1, "%.*s", SLICE_FMT(s->line));
    if (shell_has_shebang(out)) {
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

/* Whether a line number follows the script's name in a message, as in "run.sh: 24: muster: not
 * found" or "run.sh: line 24: ...". If so, the script itself was started. */
static bool starts_with_line_number(const char *after_name)
{
    return strncmp(after_name, ": line ", 7) == 0 ||
           (strncmp(after_name, ": ", 2) == 0 && after_name[2] >= '0' && after_name[2] <= '9');
}

/* Whether the shell has searched its PATH in vain for a file that is in the current directory. */
static bool needs_dot_slash(const struct script *s, const char *after_name)
{
    return !strchr(s->path, '/') && (strncmp(after_name, ": not found", 11) == 0 ||
                                     strncmp(after_name, ": command not found", 19) == 0);
}

/* Whether the shell's message says that a line makes no sense to it. After a syntax error, Bash's
 * last message only quotes the line. */
static bool is_not_understood(const char *message)
{
    return strcasestr(message, ": syntax error") || strstr(message, ": `") ||
           strstr(message, ": not found") || strstr(message, ": command not found");
}

/* Whether the shell has read a script of another language. */
static bool is_non_shell_without_shebang(const struct script *s, const char *after_name)
{
    static const char *const ends[] = {".py", ".rb", ".js", ".pl", ".php"};
    bool foreign = false;

    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++)
        foreign = foreign || ends_with(s->path, ends[i]);
    return foreign && !shell_has_shebang((const char *)s->line.data) &&
           starts_with_line_number(after_name) && is_not_understood(after_name);
}

/* Writes what is wrong with the script, and returns false if nothing explains the failure.
 * `after_name` is what follows the script's name in the message. `exec_failed` means that the shell
 * could not execute something. */
static bool explain_script_failure(const struct script *s, const char *after_name, bool exec_failed,
                                   char *out, size_t out_size)
{
    bool blamed = exec_failed && !starts_with_line_number(after_name);
    char program[HEAD_BYTES + 1];

    get_interpreter(s, program);
    if (blamed && needs_dot_slash(s, after_name))
        snprintf(out, out_size, "use ./%s instead", s->path);
    else if (is_non_shell_without_shebang(s, after_name))
        snprintf(out, out_size, "%s has no #! line, so it was run as a shell script", s->path);
    else if (s->utf16_message)
        snprintf(out, out_size, "%s is %s", s->path, s->utf16_message);
    else if (s->has_bom && *program)
        snprintf(out, out_size,
                 "%s begins with a byte-order mark, which hides its #! line; remove it with sed -i "
                 "'1s/^\\xEF\\xBB\\xBF//' %s",
                 s->path, s->path);
    else if (s->has_crlf && (ends_with(program, "sh") || ends_with(s->path, ".sh") || blamed))
        snprintf(out, out_size,
                 "%s has Windows line endings (CR LF); convert it with sed -i 's/\\r$//' %s",
                 s->path, s->path);
    else if (blamed && *program && access(program, F_OK))
        snprintf(out, out_size, "%s needs %s, which is not installed", s->path, program);
    else if (blamed && access(s->path, X_OK))
        snprintf(out, out_size, "%s is not executable; run chmod +x %s", s->path, s->path);
    else
        return false;
    return true;
}

static bool explain_scripts_named_in_text(const char *text, bool exec_failed, char *out,
                                          size_t out_size)
{
    char path[PATH_BYTES];
    struct script script;

    for (unsigned i = 0; *text && i < WORDS_MAX; i++) {
        size_t len = strcspn(text, SEPARATORS);
        snprintf(path, sizeof path, "%.*s", (int)len, text);
        if (len && len < sizeof path && read_shebang_and_encoding(&script, path) &&
            explain_script_failure(&script, text + len, exec_failed, out, out_size))
            return true;
        text += len;
        text += strspn(text, SEPARATORS);
    }
    return false;
}

void script_hint_append(const char *command, bool exec_failed, char *message, size_t message_size)
{
    /* With "#!/usr/bin/env python3" and a Windows line ending, env does not find the program, and
     * its message does not name the script. */
    bool by_env = exec_failed && strstr(message, "env: ");
    char why[PATH_BYTES * 2 + 128];
    size_t len = strlen(message);

    if (explain_scripts_named_in_text(message, exec_failed, why, sizeof why) ||
        explain_scripts_named_in_text(command, by_env, why, sizeof why))
        snprintf(message + len, message_size - len, "; %s", why);
}
