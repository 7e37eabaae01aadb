/* monitor.h: the loop of `muster monitor`: the feed's socket, rounds, and output. */
#ifndef CLIENT_CLI_CLUSTER_MONITOR_H
#define CLIENT_CLI_CLUSTER_MONITOR_H

#include "client/cli/cli.h"
#include "client/feed/topics.h"
#include "proto/wire/msg.h"

struct monitor_options {
    struct topics topics;
    const char *feed; /* NULL: the one from WELCOME */
    uint64_t count;   /* stop after this many events; UINT64_MAX: never */
    /* Both or neither. They print instead of `muster monitor`: on_live in place of a snapshot. */
    void (*on_live)(void *user);
    void (*on_events)(void *user, struct slice topic, const struct msg_events *events);
    void *user;
};

/* Runs until `count` events were shown. Returns the exit status. */
int monitor_run(struct cli *cli, const struct monitor_options *options);

#endif
