/* screen.h: takes over the terminal for a live view, and gives it back when the program ends or is
 * suspended, also by any signal that can be caught. */
#ifndef CLIENT_CLI_TERM_SCREEN_H
#define CLIENT_CLI_TERM_SCREEN_H

#include <stdbool.h>

struct screen_size {
    int lines, columns;
};

/* Switches to the alternate screen, and delivers keys at once, without echo. Call it before
 * anything is printed to stdout, which must be a terminal that takes escape codes. */
void screen_open(void);
void screen_close(void);
struct screen_size screen_size(void);
/* Whether stdin is a terminal, from which keys can be read. */
bool screen_has_keys(void);

/* Everything that is printed between these two replaces the screen's content at once. Lines that
 * are too long are cut off. */
void screen_begin_frame(void);
void screen_end_frame(void);
/* Moves the cursor to the start of a line; the first is 1. */
void screen_move_to_line(int line);

#endif
