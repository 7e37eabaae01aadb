/* connections.h: tells the core what libzmq does not report about a quiet connection: that part of
 * a message is arriving on it, or that it has closed. */
#ifndef BROKER_RUN_CONNECTIONS_H
#define BROKER_RUN_CONNECTIONS_H

#include "broker/run/in/translate.h"
#include "proto/base/list.h"
#include "proto/base/map.h"

struct broker;

struct connections {
    struct idmap by_fd;
    struct list by_due_time[SIDE_COUNT];
};

void connections_init(struct broker *b);
void connections_fini(struct broker *b);
/* Call this directly after each router_receive() into b->from. */
void connections_on_message(struct broker *b);
/* Checks the connections that are due. Call this only while the side's messages are being read,
 * since unread messages would look like one that never ends. */
void connections_check(struct broker *b, enum side side);
/* When the next connection is due; UINT64_MAX: there is none. */
uint64_t connections_deadline(const struct broker *b, enum side side);

#endif
