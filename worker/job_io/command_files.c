/* command_files.c: finds a command's scripts and its first program. */
#include "worker/job_io/command_files.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proto/base/os/file.h"
#include "worker/job_io/shell_words.h"
#include "worker/process/shell.h"

#define ARG_VARIABLE "MUSTER_ARG"
#define HEAD_BYTES   256
#define SCRIPT_BYTES (1u << 20) /* how much of a script is searched */

#define SCRIPT_SUFFIXES ".sh .bash .py .rb .js .mjs .cjs .ts .pl .php"
/* If a word has one of these characters, only the shell can tell which program it names. */
#define UNRESOLVED "$`*?[{!~ "
/* What sh and Bash carry out themselves. */
#define BUILTINS                                                                                   \
    ". : alias case command declare echo eval exit export for function getopts hash if let local " \
    "mapfile printf pushd read readonly set shift shopt source test time trap true type typeset "  \
    "ulimit umask unset until wait while"

/* Whether the text contains the word, with no letter, digit or underscore next to it. */
static bool has_word(const char *text, const char *word)
{
    for (const char *at = text; (at = strstr(at, word)); at++)
        if ((at == text || !strchr(SHELL_NAME_CHARACTERS, at[-1])) &&
            !strspn(at + strlen(word), SHELL_NAME_CHARACTERS))
            return true;
    return false;
}

bool command_text_mentions_arg(const char *text)
{
    return has_word(text, ARG_VARIABLE);
}

/* ---- scripts ---- */

/* A command also names data and compiled programs, in which the word means nothing. */
static bool is_script(const char *path)
{
    const char *suffix = strrchr(path, '.');
    char head[HEAD_BYTES];
    ssize_t len = file_read_start(path, head, sizeof head);

    return len > 0 && strlen(head) == (size_t)len &&
           (shell_has_shebang(head) || shell_can_execute(path) ||
            (suffix && has_word(SCRIPT_SUFFIXES, suffix)));
}

static bool file_mentions_arg(const char *path)
{
    char *text = is_script(path) ? malloc(SCRIPT_BYTES) : NULL;
    bool mentions =
        text && file_read_start(path, text, SCRIPT_BYTES) > 0 && command_text_mentions_arg(text);

    free(text);
    return mentions;
}

static bool word_names_such_script(const struct shell_words *w)
{
    char path[PATH_MAX];

    shell_words_get_path(w, path);
    return file_mentions_arg(path) ||
           (!strchr(w->word, '/') && shell_find_in_path(w->word, path) && file_mentions_arg(path));
}

/* A word may be a command itself, as after `bash -c`. */
static bool quoted_command_names_such_script(const struct shell_words *outer)
{
    struct shell_words w = *outer;

    for (w.rest = outer->word; shell_words_next(&w);)
        if (word_names_such_script(&w))
            return true;
    return false;
}

bool command_script_mentions_arg(const char *command, struct slice kind)
{
    struct shell_words w = {.rest = command, .kind = kind};

    while (shell_words_next(&w))
        if (word_names_such_script(&w) ||
            (strpbrk(w.word, " \n") && quoted_command_names_such_script(&w)))
            return true;
    return false;
}

/* ---- the first program ---- */

/* Whether the shell reads this word as we do, so that the search for the program can go on. */
static bool is_predictable(const struct shell_words *w)
{
    bool defines_function = w->rest[strspn(w->rest, " \t")] == '(';

    return !defines_function && *w->word != '-' && !strpbrk(w->word, UNRESOLVED) &&
           !has_word(BUILTINS, w->word) && strncmp(w->word, "PATH=", strlen("PATH=")) != 0 &&
           (!*w->directory || access(w->directory, X_OK) == 0);
}

static bool precedes_program(const char *word)
{
    bool is_assignment = word[strspn(word, SHELL_NAME_CHARACTERS)] == '=';

    return is_assignment || strcmp(word, "exec") == 0 || strcmp(basename(word), "env") == 0;
}

/* If the program is there, `ret` is its path. It is empty if the program is not known. */
static bool first_program_is_missing(struct shell_words *w, char ret[PATH_MAX])
{
    *ret = 0;
    while (shell_words_next(w) && is_predictable(w)) {
        if (precedes_program(w->word))
            continue;
        if (!strchr(w->word, '/'))
            return !shell_find_in_path(w->word, ret);
        shell_words_get_path(w, ret);
        return !shell_can_execute(ret);
    }
    return false;
}

bool command_first_program_is_missing(const char *command, struct slice kind)
{
    struct shell_words w = {.rest = command, .kind = kind};
    char path[PATH_MAX], head[HEAD_BYTES];

    if (shell_has_operator(command, ";") || shell_has_operator(command, "|"))
        return false; /* the other programs run all the same */
    if (first_program_is_missing(&w, path))
        return true;
    if (file_read_start(path, head, sizeof head) < 0 || !shell_has_shebang(head))
        return false;
    head[strcspn(head, "\n")] = 0;
    w.rest = head + strlen("#!");
    return first_program_is_missing(&w, path);
}
