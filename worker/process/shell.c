/* shell.c: searches a command for `&>` and line ends without parsing it, and PATH for programs. */
#include "worker/process/shell.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SPACE        " \t\r\n"
#define DEFAULT_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin" /* as in sh */

/* A quote counts only if its line closes it, so that the apostrophe in a comment hides nothing. */
static bool opens_quote(const char *at)
{
    return (*at == '\'' || *at == '"') && memchr(at + 1, *at, strcspn(at + 1, "\n"));
}

static const char *find_unquoted(const char *command, const char *part)
{
    char open_quote = 0;

    for (const char *at = command; *at; at++) {
        if (*at == '\\' && open_quote != '\'' && at[1])
            at++;
        else if (*at == open_quote)
            open_quote = 0;
        else if (!open_quote && opens_quote(at))
            open_quote = *at;
        else if (!open_quote && strncmp(at, part, strlen(part)) == 0)
            return at;
    }
    return NULL;
}

bool shell_needs_bash(const char *command)
{
    return find_unquoted(command, "&>");
}

bool shell_has_several_lines(const char *command)
{
    const char *line_end = find_unquoted(command + strspn(command, SPACE), "\n");

    return line_end && line_end[strspn(line_end, SPACE)];
}

bool shell_can_execute(const char *path)
{
    struct stat info;

    return stat(path, &info) == 0 && S_ISREG(info.st_mode) && access(path, X_OK) == 0;
}

bool shell_find_in_path(const char *name, char ret[PATH_MAX])
{
    const char *path = getenv("PATH");

    for (const char *at = path ? path : DEFAULT_PATH;; at++) {
        size_t len = strcspn(at, ":");
        int needed = snprintf(ret, PATH_MAX, "%.*s%s%s", (int)len, at, len ? "/" : "", name);
        if (needed < PATH_MAX && shell_can_execute(ret))
            return true;
        at += len;
        if (!*at)
            return false;
    }
}
