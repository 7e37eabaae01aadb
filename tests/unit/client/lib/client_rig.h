/* client_rig.h: the client's session machine under virtual time. What it does is written down as a
 * line, which tests compare. */
#ifndef TESTS_UNIT_CLIENT_LIB_CLIENT_RIG_H
#define TESTS_UNIT_CLIENT_LIB_CLIENT_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "client/lib/client_core.h"

struct world {
    struct client_core core;
    uint64_t now_ms;
    struct client_submit submits[80];
    struct client_request requests[8];
    bool unreachable; /* else there is a connection at once */
    char trace[4096];
};

/* Takes all that there is to do. */
void drain(struct world *w);
void at(struct world *w, uint64_t now_ms);
void get(struct world *w, const struct msg *m);
void get_welcome(struct world *w, uint64_t hello, uint32_t window);
void get_ack(struct world *w, uint64_t number);
void get_busy(struct world *w, uint64_t number, uint32_t retry_ms, const char *reason);
void get_plain(struct world *w, enum msg_type type);
void get_done(struct world *w, uint64_t last, uint32_t count);
void submit(struct world *w, unsigned n);
void ask(struct world *w, unsigned n);
int client_rig_setup(void **state);

/* Connected, with a window of 64. */
struct world *served(void **state);

/* Everything that happened since the last look. */
#define assert_trace(w, expected)                                                                  \
    do {                                                                                           \
        assert_string_equal((w)->trace, expected);                                                 \
        (w)->trace[0] = '\0';                                                                      \
    } while (0)

#endif
