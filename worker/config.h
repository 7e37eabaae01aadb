/* config.h: the settings of muster-worker, from options, variables or its file. */
#ifndef WORKER_CONFIG_H
#define WORKER_CONFIG_H

#include <muster/worker.h>

#include "proto/conn/endpoints.h"
#include "proto/settings/setting_table.h"
#include "worker/lib/queue_list.h"

/* A kind and its command. */
struct exec_setting {
    char *kind, *command;
    bool serve; /* the command keeps running, and takes one job after another */
};

/* Written by hand: each field must have the C type that its kind in config.def needs. */
struct config {
    struct endpoints brokers;
    struct exec_setting *execs;
    size_t exec_count;
    struct queue_list queues, queue_slots; /* these lists own their names */
    uint64_t strict, only_check, with_default_queue, no_stdin;
    uint64_t slots;          /* 0: the number of usable cores */
    uint64_t max_silence_ms; /* 0: the application or the broker decides */
    uint64_t load_ms;        /* 0: a failed start is retried */
    uint64_t drain_ms, stop_ms;
    bool drain_ms_given;    /* it is not the default */
    bool stop_ms_given;     /* likewise */
    uint64_t app_fd;        /* 0: none */
    char *app, *app_listen; /* NULL: none */
    uint64_t processes;     /* 0: one */
    uint64_t max_memory;    /* 0: no limit */
    char *name;             /* NULL: made of host name and process ID */
    char *key, *server_key; /* NULL: none */
};

extern const struct setting_table config_settings;

/* Sets every setting to its default. Returns 0 or MUSTER_ENOMEM. */
int config_init(struct config *c) MUSTER_MUSTCHECK;
void config_fini(struct config *c);
/* Stores one value in the struct config; this is the callback of the table of settings. A setting
 * that is a list gets another entry. */
int config_take(void *config, const struct setting *row, const char *value, char *why,
                size_t why_size) MUSTER_MUSTCHECK;
/* Lists the queues of --queue and --queue-slots; the names are borrowed from `c`. With --app and
 * without --queue, the list is empty, since the application names its queues. Returns false if
 * there are too many. */
bool config_queues(const struct config *c, struct queue_list *ret);

#endif
