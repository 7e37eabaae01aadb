/* http.h: requests that reach the broker as those to muster web do: after a delay, through any of
 * the clients, and perhaps several times. */
#ifndef TESTS_SIM_HTTP_H
#define TESTS_SIM_HTTP_H

#include "muster/client.h"
#include "tests/sim/world.h"

/* Gets the first answer: 0 and its body, or the error. Returns false to ask again later. */
typedef bool http_answer_fn(void *sender, int error, struct slice body);

void http_init(void);
/* Copies the request, sends it after `delay_ms`, and repeats it until an answer has come.
 * `on_answer` may be NULL. */
void http_send(const struct msg *request, uint64_t delay_ms, http_answer_fn *on_answer,
               void *sender);
/* Forgets the sender's requests. Those that a client has already got may still be carried out. */
void http_cancel(const void *sender);
/* For client.c: the broker has answered the request with this number. */
void http_answered(uint64_t number, int error, struct slice body);
/* No request waits for its time or its answer. */
bool http_idle(void);

#endif
