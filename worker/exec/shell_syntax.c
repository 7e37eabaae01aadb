/* shell_syntax.c: searches a command for a variable or for `&>`, without parsing it. */
#include "worker/exec/shell_syntax.h"

#include <ctype.h>
#include <string.h>

#include "proto/base/os/file.h"

static bool is_name_character(char c)
{
    return isalnum((unsigned char)c) || c == '_';
}

bool shell_mentions_variable(const char *command, const char *name)
{
    for (const char *at = command; (at = strstr(at, name)); at++)
        if ((at == command || !is_name_character(at[-1])) && !is_name_character(at[strlen(name)]))
            return true;
    return false;
}

static bool contains_unquoted(const char *command, const char *part)
{
    char open_quote = 0;

    for (const char *at = command; *at; at++) {
        if (*at == '\\' && open_quote != '\'' && at[1])
            at++;
        else if (*at == open_quote)
            open_quote = 0;
        else if (!open_quote && (*at == '\'' || *at == '"'))
            open_quote = *at;
        else if (!open_quote && strncmp(at, part, strlen(part)) == 0)
            return true;
    }
    return false;
}

bool shell_misreads_redirection(const char *command)
{
    return contains_unquoted(command, "&>") && !file_is_same("/bin/sh", "/bin/bash");
}
