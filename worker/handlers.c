/* handlers.c: gives each kind its own command, or a place in the pool of processes that stay. */
#include "worker/handlers.h"

#include <stdlib.h>

/* Returns the first kind with the same command, since kinds with the same command share its
 * processes. */
static size_t first_alike(const struct config *config, size_t index)
{
    for (size_t i = 0; i < index; i++)
        if (config->execs[i].serve &&
            !strcmp(config->execs[i].command, config->execs[index].command))
            return i;
    return index;
}

/* Creates the pool of processes that stay. places[i] is the pool's index of the command of setting
 * i. */
static int make_pool(struct handlers *h, const struct config *config, uint32_t slots,
                     size_t *places)
{
    struct command **served = calloc(config->exec_count, sizeof *served);
    int err = 0;

    if (!served)
        return MUSTER_ENOMEM;
    for (size_t i = 0; i < config->exec_count; i++) {
        size_t first = first_alike(config, i);
        if (!config->execs[i].serve)
            continue;
        places[i] = first < i ? places[first] : h->served;
        if (first == i)
            served[h->served++] = &h->commands[i];
    }
    if (h->served)
        err = serve_pool_new(served, h->served, slots, &h->pool);
    free(served);
    return err;
}

static void name_commands(struct handlers *h, const struct config *config,
                          const struct command_host *host)
{
    for (size_t i = 0; i < config->exec_count; i++) {
        const struct exec_setting *one = &config->execs[i];
        struct command *c = &h->commands[i];
        c->host = host;
        c->option = one->serve ? "--serve" : "--exec";
        c->kind = one->kind;
        c->text = one->command;
        c->number = i;
        c->no_stdin = config->no_stdin;
    }
}

static int attach(struct handlers *h, const struct config *config, const size_t *places,
                  muster_worker_t *worker)
{
    int err = 0;

    for (size_t i = 0; !err && i < config->exec_count; i++) {
        const struct exec_setting *one = &config->execs[i];
        err = one->serve ? muster_worker_handle(worker, one->kind, serve_run,
                                                serve_pool_program(h->pool, places[i]))
                         : muster_worker_handle(worker, one->kind, exec_run, &h->commands[i]);
    }
    return err;
}

int handlers_init(struct handlers *h, const struct config *config, const struct command_host *host,
                  uint32_t slots, muster_worker_t *worker)
{
    size_t *places = calloc(config->exec_count, sizeof *places);
    int err = MUSTER_ENOMEM;

    memset(h, 0, sizeof *h);
    h->commands = calloc(config->exec_count, sizeof *h->commands);
    if (places && h->commands) {
        h->count = config->exec_count;
        name_commands(h, config, host);
        err = make_pool(h, config, slots, places);
    }
    if (!err)
        err = attach(h, config, places, worker);
    free(places);
    return err;
}

void handlers_reload(const struct handlers *h, const struct command_host *host)
{
    if (h->pool)
        serve_pool_reload(h->pool);
    host->on_log(
        host->user, false,
        h->pool ? "SIGHUP: replacing each `serve` process once its job has finished or saved a "
                  "checkpoint"
                : "SIGHUP: nothing to reload, because `exec` starts a new process for each job");
}

void handlers_fini(struct handlers *h, uint32_t grace_ms)
{
    serve_pool_free(h->pool, grace_ms);
    for (size_t i = 0; i < h->count; i++)
        command_log_suppressed_failures(&h->commands[i]);
    free(h->commands);
    memset(h, 0, sizeof *h);
}
