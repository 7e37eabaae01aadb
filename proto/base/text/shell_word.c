/* shell_word.c: puts single quotes around words that need them. */
#include "proto/base/text/shell_word.h"

#include <string.h>

const char *shell_word_quote(const char *word, char out[SHELL_WORD_BYTES])
{
    static const char plain[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
                                "._/-+:,@%=";
    size_t at = 0;
    if (*word && word[strspn(word, plain)] == '\0')
        return word;
    out[at++] = '\'';
    for (; *word && at + 6 < SHELL_WORD_BYTES; word++) {
        out[at++] = *word;
        /* A quote ends the quoting, so an escaped quote and a new opening one follow it. */
        if (*word == '\'') {
            memcpy(out + at, "\\''", 3);
            at += 3;
        }
    }
    memcpy(out + at, "'", 2);
    return out;
}
