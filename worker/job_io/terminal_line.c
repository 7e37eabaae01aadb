/* terminal_line.c: emulates one row of a terminal, with its characters and a cursor. */
#include "worker/job_io/terminal_line.h"

#include "proto/base/limits.h"
#include "proto/base/text/clean.h"

#define COLUMNS         MESSAGE_MAX_BYTES /* a message has no room for more */
#define CHARACTER_BYTES 4u                /* maximum size of a character */

struct screen {
    char cells[COLUMNS][CHARACTER_BYTES]; /* a character of fewer bytes ends with NUL */
    size_t len, cursor;
};

static void put_character(struct screen *s, struct slice character)
{
    if (s->cursor == COLUMNS)
        return;
    while (s->len <= s->cursor)
        memcpy(s->cells[s->len++], " \0\0", CHARACTER_BYTES);
    memset(s->cells[s->cursor], 0, CHARACTER_BYTES);
    memcpy(s->cells[s->cursor++], character.data, character.len);
}

/* Handles the sequences with which programs overwrite a line; others do not change the text. */
static void apply_escape(struct screen *s, struct slice escape)
{
    uint8_t letter = escape.data[escape.len - 1];
    uint8_t number = escape.len == 4 ? escape.data[2] : '0';

    if (escape.len < 3 || escape.len > 4 || escape.data[1] != '[')
        return;
    if (letter == 'G' && number <= '1') /* to the first column */
        s->cursor = 0;
    else if ((letter == 'K' || letter == 'J') && number == '0' && s->cursor < s->len)
        s->len = s->cursor;
    else if ((letter == 'K' || letter == 'J') && number == '2')
        s->len = 0;
}

static void draw_line_on_screen(struct screen *s, struct slice line)
{
    while (line.len) {
        uint8_t c = *line.data;
        size_t control = clean_escape(line);

        if (control) {
            apply_escape(s, slice_of(line.data, control));
        } else if (c >= ' ' || c == '\t') {
            put_character(s, clean_character(&line));
            continue;
        } else {
            control = 1;
            if (c == '\r')
                s->cursor = 0;
            else if (c == '\b' && s->cursor)
                s->cursor--;
        }
        slice_skip(&line, control);
    }
}

void terminal_line_render(struct slice line, char *out, size_t out_size)
{
    char text[COLUMNS * CHARACTER_BYTES];
    struct screen s = {.len = 0};
    size_t at = 0;

    draw_line_on_screen(&s, line);
    for (size_t i = 0; i < s.len; i++) {
        size_t bytes = strnlen(s.cells[i], CHARACTER_BYTES);
        memcpy(text + at, s.cells[i], bytes);
        at += bytes;
    }
    clean_line(slice_of(text, at), out, out_size);
}
