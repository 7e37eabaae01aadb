/* handlers.h: makes the commands in the settings handlers of a worker. */
#ifndef WORKER_HANDLERS_H
#define WORKER_HANDLERS_H

#include "worker/config.h"
#include "worker/exec/exec.h"
#include "worker/serve/serve.h"

struct handlers {
    struct command *commands;
    size_t count, served;    /* served: different commands of --serve */
    struct serve_pool *pool; /* NULL: there is no --serve */
};

/* Registers a handler for each kind in the settings, and starts `slots` processes of each --serve
 * command, without waiting for them. `host` runs the commands (its indexes are those of the
 * settings) and is informed. Call handlers_fini() even after an error. */
int handlers_init(struct handlers *h, const struct config *config, const struct command_host *host,
                  uint32_t slots, muster_worker_t *worker);
/* For SIGHUP: has the processes of --serve replaced, and logs what happens. For any thread, but not
 * for a signal handler. */
void handlers_reload(const struct handlers *h, const struct command_host *host);
/* Call this when no handler is running any more. Processes that stay have grace_ms to end by
 * themselves. */
void handlers_fini(struct handlers *h, uint32_t grace_ms);

#endif
