/* client_rig.h: runs the client's session machine in virtual time. Its actions are appended to one
 * line of text, which tests compare with what they expect. */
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
    bool unreachable; /* if false, each attempt to connect succeeds at once */
    char trace[4096];
};

/* Takes all pending actions from the session machine, and appends them to the trace. */
void drain_actions(struct world *w);
void advance_to(struct world *w, uint64_t now_ms);
void receive_message(struct world *w, const struct msg *m);
void receive_welcome(struct world *w, uint64_t hello, uint32_t window);
void receive_ack(struct world *w, uint64_t number);
void receive_busy(struct world *w, uint64_t number, uint32_t retry_ms, const char *reason);
void receive_empty_message(struct world *w, enum msg_type type);
void receive_done(struct world *w, uint64_t last, uint32_t count);
void submit(struct world *w, unsigned n);
void send_request(struct world *w, unsigned n);
int client_rig_setup(void **state);

/* Returns the test's world after its client has connected and been welcomed with a window of 64. */
struct world *connect_and_welcome_client(void **state);

/* Checks all actions since the last check, and clears the trace. */
#define assert_trace(w, expected)                                                                  \
    do {                                                                                           \
        assert_string_equal((w)->trace, expected);                                                 \
        (w)->trace[0] = '\0';                                                                      \
    } while (0)

#endif
