/* client.h: programs that use the client library. */
#ifndef TESTS_SIM_CLIENT_H
#define TESTS_SIM_CLIENT_H

#include "client/lib/new_job.h"
#include "tests/sim/world.h"

/* Gets the reply to a request that has succeeded. */
typedef void reply_fn(const muster_reply_t *reply);

void clients_init(void);
/* Gives the job its args and callbacks. `features` are counted when it is acknowledged, and
 * `batch` is told to submits_acknowledged(). Returns false if the library has no room. */
bool client_submit_job(struct process *p, struct new_job *job, uint32_t features, int batch);
/* Does nothing if the program waits for too many replies. `then` may be NULL. */
void client_request(struct process *p, struct msg *request, uint32_t features, reply_fn *then);
/* The same for http.c, which gets the reply under this number, even if it is an error. */
void client_forward(struct process *p, struct msg *request, uint64_t number);
bool client_has_requests(const struct process *p);
/* It waits for nothing. */
bool client_idle(const struct process *p);

#endif
