/* http.h: requests that reach the broker as those to muster web do: after a delay, through any of
 * the clients, and perhaps several times. */
#ifndef TESTS_SIM_HTTP_H
#define TESTS_SIM_HTTP_H

#include "muster/client.h"
#include "tests/sim/world.h"

/* A callback for the first answer to a request: 0 and the body, or an error. It returns false to
 * have the request sent again later. */
typedef bool http_answer_fn(void *sender, int error, struct slice body);

void http_init(void);
/* Copies the request, sends it after `delay_ms`, and repeats it until an answer has come.
 * `on_answer` may be NULL. */
void http_send(const struct msg *request, uint64_t delay_ms, http_answer_fn *on_answer,
               void *sender);
/* Forgets the sender's requests. Those that a client has already got may still be carried out. */
void http_cancel(const void *sender);
/* For client.c: the broker has answered the request with this number. */
void http_on_answer(uint64_t number, int error, struct slice body);
/* Whether no request is waiting to be sent or answered. */
bool http_is_idle(void);

#endif
