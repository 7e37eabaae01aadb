/* help.c: wraps words into lines. */
#include "proto/base/text/help.h"

#include <stdio.h>
#include <string.h>

/* Ends at a newline, else at the last space that fits, else after the first word. */
static size_t line_length(struct slice text, size_t room)
{
    size_t space = 0;
    for (size_t i = 0;; i++) {
        if (i > room && space)
            return space;
        if (i == text.len || text.data[i] == '\n')
            return i;
        if (text.data[i] == ' ')
            space = i;
    }
}

void help_print(struct slice text, int column, int width)
{
    for (;;) {
        size_t len = line_length(text, (size_t)(width - column));
        printf("%.*s\n", (int)len, (const char *)text.data);
        if (len == text.len)
            return;
        slice_skip(&text, len + 1);
        printf("%*s", column, "");
    }
}

void help_print_option(const char *form, const char *about, int column, int width)
{
    if ((int)strlen(form) + 2 > column) /* completion finds the description by two spaces */
        printf("%s\n%*s", form, column, "");
    else
        printf("%-*s", column, form);
    help_print(slice_str(about), column, width);
}
