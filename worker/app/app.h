/* app.h: the pool of --app: processes that run many jobs at once, each over a channel of JSON lines
 * (docs/channel.md). Everything happens in the worker's I/O thread, and nothing blocks. */
#ifndef WORKER_APP_APP_H
#define WORKER_APP_APP_H

#include "worker/exec/command.h"
#include "worker/lib/handler/pool.h"
#include "worker/lib/queue_list.h"

#define APP_TOKEN_VARIABLE "MUSTER_CHANNEL_TOKEN"

/* Texts, lists and host are borrowed as long as the pool exists. */
struct app_options {
    const struct command_host *host;
    const char *command;        /* the supervisor's first one; NULL: processes connect instead */
    const char *listen, *token; /* HOST:PORT where they do, and their secret */
    uint32_t processes;
    uint32_t slots;                                /* of each process; 0: what it asks for */
    const struct queue_list *queues, *queue_slots; /* unless empty, they replace its own */
    bool with_default_queue;
    uint64_t max_memory; /* of each process, in bytes; 0: no limit */
    uint64_t drain_ms;   /* how long a process with a stuck job is kept for its other jobs */
    uint64_t stop_ms;    /* how long a process may take to exit once it is told to stop */
};

struct app;

/* Returns 0, or an error, which `why` may explain. Processes start when the worker runs. */
int app_new(const struct app_options *options, struct app **ret, char *why, size_t why_size);
/* Freeing this frees all. */
struct pool *app_pool(struct app *a);
/* "tcp://HOST:PORT", if it listens. */
const char *app_address(const struct app *a);
/* Replaces the processes with new ones. */
void app_reload(struct app *a);
/* When the worker has stopped: closes the channels, and gives the processes stop_ms to end by
 * themselves. Returns false if a signal has interrupted that; call it again to go on. */
bool app_leave(struct app *a);

#endif
