/* inflow.h: notices that part of a message is arriving. libzmq only delivers whole messages, and on
 * a slow link, one of them can take longer than its sender may be silent.
 *
 * Only received bytes count, since the kernel of a frozen peer still acknowledges those that are
 * sent. Times are monotonic milliseconds. */
#ifndef PROTO_CONN_INFLOW_H
#define PROTO_CONN_INFLOW_H

#include <stdbool.h>
#include <stdint.h>

struct inflow {
    int fd;              /* belongs to libzmq; -1: there is no connection */
    uint64_t checked_ms; /* the latest check or message */
    uint64_t bytes;      /* the kernel's count at the latest check; 0: none since the message */
    uint64_t began_ms;   /* when the current message was first seen arriving; 0: it was not */
};

void inflow_init(struct inflow *in, int fd);
/* Call this for each whole message. It makes no system call. */
void inflow_on_message(struct inflow *in, uint64_t now);
/* Returns whether part of a message has arrived since the previous check. The first check after a
 * whole message only takes the count. Always false if the kernel does not report bytes, or if the
 * message is overdue. Checks in quick succession make no system call. */
bool inflow_is_arriving(struct inflow *in, uint64_t now);
/* Whether one message has been arriving for longer than TRANSFER_MAX_MS. */
bool inflow_is_overdue(const struct inflow *in, uint64_t now);

#endif
