/* no_shell.c: splits a simple command into its words. A command with any character that is special
 * in a shell is left to the shell. */
#include "worker/process/no_shell.h"

#include <stdlib.h>
#include <string.h>

#define EXEC  "exec "
#define BLANK " \t"

static const char plain[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
                            "/._-+,:=@%" BLANK;

char **no_shell_split_simple_exec(const char *command)
{
    size_t len = strlen(command), count = 0;
    char **words, *rest, *word;

    if (strncmp(command, EXEC, strlen(EXEC)) != 0 || command[strspn(command, plain)])
        return NULL;
    /* The array, followed by the text of the words. */
    words = calloc(1, len * sizeof *words + len + 1);
    if (!words)
        return NULL;
    rest = memcpy(words + len, command + strlen(EXEC), len - strlen(EXEC));
    while ((word = strsep(&rest, BLANK)))
        if (*word)
            words[count++] = word;
    /* Without a slash, the shell would search PATH. With a dash, it would be an option of exec. */
    if (count && strchr(words[0], '/') && words[0][0] != '-')
        return words;
    free(words);
    return NULL;
}
