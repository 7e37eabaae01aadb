/* app.h: the pool of --app: processes that run many jobs at once, each over a channel of JSON lines
 * (proto/CHANNEL.md). Everything happens in the worker's I/O thread, and nothing blocks. */
#ifndef WORKER_APP_APP_H
#define WORKER_APP_APP_H

#include "worker/job_io/command.h"
#include "worker/lib/handler/pool.h"
#include "worker/lib/queue_list.h"

#define APP_TOKEN_VARIABLE "MUSTER_CHANNEL_TOKEN"
#define APP_STOP_MAX_MS    3600000

/* The strings, the lists and `host` are borrowed as long as the pool exists. */
struct app_options {
    const struct command_host *host;
    /* The command to start, which must be the supervisor's first. NULL: processes connect
     * instead. */
    const char *command;
    const char *listen, *token; /* HOST:PORT to connect to, and the secret for that */
    int parent_fd;              /* instead of both, an inherited channel; 0: none */
    uint32_t processes;
    uint32_t slots; /* per process; 0: as its hello says */
    /* Unless these lists are empty, they replace those in a process's hello. */
    const struct queue_list *queues, *queue_slots;
    bool with_default_queue;
    uint64_t max_memory; /* of each process, in bytes; 0: no limit */
    uint64_t drain_ms;   /* how long a process with a stuck job is kept for its other jobs */
    bool drain_ms_given; /* it is not the default, so a hello cannot replace it */
    uint64_t stop_ms;    /* how long a process may take to exit once it is told to stop */
    bool stop_ms_given;
    uint64_t load_ms; /* how long the command may take to send its first hello; 0: it is retried */
};

struct app;

/* Returns 0, or an error, which `why` may explain. Processes start when the worker runs. */
int app_new(const struct app_options *options, struct app **ret, char *why, size_t why_size);
/* Freeing the pool also frees the app. */
struct pool *app_pool(struct app *a);
/* Returns "tcp://HOST:PORT" with --app-listen, otherwise "". */
const char *app_listen_address(const struct app *a);
/* Whether the application has ended the worker: it did not boot, or it is the parent and wrote an
 * invalid line. */
bool app_has_failed(const struct app *a);
/* Replaces the processes with new ones, which take jobs even if the worker was quiet. */
void app_reload_processes(struct app *a);
/* Returns how long a process may take to exit after its channel was closed. */
uint64_t app_stop_ms(const struct app *a);
/* Closes the channels, and gives the processes app_stop_ms() to exit by themselves. Call this after
 * the worker has stopped. Returns false if a signal has interrupted the wait; call it again to go
 * on. */
bool app_close_and_await_processes(struct app *a);

#endif
