/* shell.c: searches a command for operators and lines without parsing it, and PATH for programs. */
#include "worker/process/shell.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SPACE        " \t\r\n"
#define DEFAULT_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin" /* as in sh */

bool shell_has_shebang(const char *text)
{
    return strncmp(text, "#!", strlen("#!")) == 0;
}

bool shell_has_operator(const char *command, const char *symbol)
{
    char open_quote = 0;

    if (shell_has_several_lines(command))
        return strstr(command, symbol);
    for (const char *at = command; *at; at++) {
        if (*at == '\\' && open_quote != '\'' && at[1])
            at++;
        else if (*at == open_quote)
            open_quote = 0;
        else if (!open_quote && (*at == '\'' || *at == '"'))
            open_quote = *at;
        else if (!open_quote && strncmp(at, symbol, strlen(symbol)) == 0)
            return true;
    }
    return false;
}

bool shell_needs_bash(const char *command)
{
    bool asks_for_bash = shell_has_shebang(command) &&
                         memmem(command, strcspn(command, "\n"), "bash", strlen("bash"));

    return asks_for_bash || shell_has_operator(command, "&>");
}

bool shell_has_several_lines(const char *command)
{
    for (const char *at = command + strspn(command, SPACE); (at = strchr(at, '\n')); at++)
        if (at[-1] != '\\' && at[strspn(at, SPACE)])
            return true;
    return false;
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
