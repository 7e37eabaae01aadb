/* shell_words.c: removes quotes, and expands `~/` and plain variables. */
#include "worker/job_io/shell_words.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SEPARATORS " \t\n;&|()<>"

static void append(char path[PATH_MAX], struct slice text)
{
    size_t len = strlen(path);

    snprintf(path + len, PATH_MAX - len, "%.*s", SLICE_FMT(text));
}

static void append_variable(struct shell_words *w, struct slice name)
{
    char copy[NAME_MAX + 1];

    snprintf(copy, sizeof copy, "%.*s", SLICE_FMT(name));
    const char *value = getenv(copy);
    append(w->word, slice_is(name, "MUSTER_KIND") ? w->kind : slice_str(value ? value : "$"));
}

/* Reads the NAME or {NAME} that follows a `$`. */
static void read_variable(struct shell_words *w)
{
    bool has_braces = *w->rest == '{';
    size_t len = strspn(w->rest + has_braces, SHELL_NAME_CHARACTERS);

    if (has_braces && w->rest[len + 1] != '}') {
        append(w->word, slice_str("$"));
        return;
    }
    append_variable(w, slice_of(w->rest + has_braces, len));
    w->rest += has_braces ? len + strlen("{}") : len;
}

static void read_word(struct shell_words *w)
{
    char quote = 0;

    *w->word = 0;
    if (strncmp(w->rest, "~/", strlen("~/")) == 0) {
        append_variable(w, slice_str("HOME"));
        w->rest++;
    }
    while (*w->rest && (quote || !strchr(SEPARATORS, *w->rest))) {
        const char *at = w->rest++;
        if (*at == quote)
            quote = 0;
        else if (!quote && (*at == '\'' || *at == '"'))
            quote = *at;
        else if (*at == '$' && quote != '\'')
            read_variable(w);
        else if (*at != '\\' || quote == '\'' || !at[1])
            append(w->word, slice_of(at, 1));
        else if (*w->rest++ != '\n')
            append(w->word, slice_of(at + 1, 1));
    }
}

/* Reads the next word that is not part of a comment or a redirection, such as `2> log`. */
static bool read_argument(struct shell_words *w)
{
    for (;;) {
        size_t gap = strspn(w->rest, SEPARATORS);
        bool is_target = strcspn(w->rest, "<>") < gap;

        w->rest += gap;
        if (!*w->rest)
            return false;
        if (*w->rest == '#') {
            w->rest += strcspn(w->rest, "\n");
            continue;
        }
        read_word(w);
        bool is_descriptor = isdigit((unsigned char)*w->word) && strspn(w->rest, "<>");
        if (*w->word && !is_target && !is_descriptor)
            return true;
    }
}

bool shell_words_next(struct shell_words *w)
{
    char path[PATH_MAX];

    while (read_argument(w)) {
        if (strcmp(w->word, "cd") != 0)
            return true;
        if (!read_argument(w))
            break;
        shell_words_get_path(w, path);
        append(path, slice_str("/"));
        memcpy(w->directory, path, sizeof path);
    }
    return false;
}

void shell_words_get_path(const struct shell_words *w, char ret[PATH_MAX])
{
    snprintf(ret, PATH_MAX, "%s", *w->word == '/' ? "" : w->directory);
    append(ret, slice_str(w->word));
}
