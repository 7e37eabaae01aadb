/* musl_iconv.c: converts one character at a time, so that it can correct single ones. */
#include "client/input/musl_iconv.h"

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

/* Positions in the sequence of GB18030's codes of four bytes. */
#define AFTER_SURROGATES 33469  /* U+E76C */
#define BMP_END          39420  /* after U+FFFF, where a gap begins */
#define SUPPLEMENTARY    189000 /* U+10000 */

#define SURROGATES          2048
#define FULLWIDTH_BACKSLASH "\xef\xbc\xbc"

/* musl counts the surrogates, which GB18030 skips, and does not know the gap. This replaces a code
 * with the one that musl has for its character. Returns false if there is none. */
static bool renumber_gb18030(uint8_t code[4])
{
    static const int first[] = {0x81, '0', 0x81, '0'}, count[] = {126, 10, 126, 10};
    int position = 0;
    for (int i = 0; i < 4; i++) {
        if (code[i] < first[i] || code[i] >= first[i] + count[i])
            return false;
        position = position * count[i] + code[i] - first[i];
    }
    if (position >= SUPPLEMENTARY)
        position -= SUPPLEMENTARY - BMP_END;
    else if (position >= BMP_END)
        return false;
    if (position >= AFTER_SURROGATES)
        position += SURROGATES;
    for (int i = 3; i >= 0; i--) {
        code[i] = (uint8_t)(first[i] + position % count[i]);
        position /= count[i];
    }
    return true;
}

/* Returns 0 or an errno, which is EINVAL if the character has more than `len` bytes. */
static int convert_character(iconv_t converter, const char *from, size_t len, char **to,
                             size_t *room)
{
    uint8_t code[4];
    char *unread = memcpy(code, from, len);
    size_t left = len;
    if (len == sizeof code && !renumber_gb18030(code))
        return EILSEQ;
    if (iconv(converter, &unread, &left, to, room) == (size_t)-1)
        return errno;
    if (len == 2 && (*to)[-1] == '\\') {
        *to = mempcpy(*to - 1, FULLWIDTH_BACKSLASH, strlen(FULLWIDTH_BACKSLASH));
        *room -= strlen(FULLWIDTH_BACKSLASH) - 1;
    }
    return 0;
}

size_t musl_iconv_corrected(iconv_t converter, char **from, size_t *left, char **to, size_t *room)
{
    while (*left) {
        size_t len = 0;
        int error = EINVAL;
        while (error == EINVAL && len < *left && len < 4)
            error = convert_character(converter, *from, ++len, to, room);
        if (error) {
            errno = error;
            return (size_t)-1;
        }
        *from += len;
        *left -= len;
    }
    return 0;
}
