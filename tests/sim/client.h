/* client.h: programs that use the client library. */
#ifndef TESTS_SIM_CLIENT_H
#define TESTS_SIM_CLIENT_H

#include "client/lib/new_job.h"
#include "tests/sim/world.h"

/* A callback for the reply to a request that has succeeded. */
typedef void reply_fn(const muster_reply_t *reply);

void clients_init(void);
/* Fills in the job's args and callbacks, and submits it. When the job is acknowledged, `features`
 * are counted and `batch` is passed to submits_on_ack(). Returns false if the library has no
 * room. */
bool client_submit_job(struct process *p, struct new_job *job, uint32_t features, int batch);
/* Sends the request, or drops it if the client already waits for too many replies. `then` may be
 * NULL. */
void client_send_request(struct process *p, struct msg *request, uint32_t features, reply_fn *then);
/* Like client_send_request(), for http.c. The reply goes to http_on_answer() with `number`, even if
 * it is an error. */
void client_forward_http(struct process *p, struct msg *request, uint64_t number);
bool client_has_requests(const struct process *p);
/* Whether the client is running and waits for no reply, acknowledgement or end of a job. */
bool client_is_idle(const struct process *p);

#endif
