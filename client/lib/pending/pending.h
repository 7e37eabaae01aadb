/* pending.h: the messages of a client session that await an answer, and when each of them last made
 * progress. This tells an answer that is slow from one that is lost. Pure; times are monotonic
 * milliseconds.
 *
 * A connection keeps the order in both directions. So once the broker has answered a later message,
 * if only a heartbeat, a message is known to be *delivered*. Until then, whatever is transferred
 * may be ahead of it or its answer, and counts as progress. Afterwards, only answers to earlier
 * messages count, and arriving bytes that may be its own answer. */
#ifndef CLIENT_LIB_PENDING_PENDING_H
#define CLIENT_LIB_PENDING_PENDING_H

#include "proto/base/list.h"
#include "proto/wire/msg.h"

/* Arriving bytes may pause for this long before their message is given up. */
#define PENDING_STALL_MS 5000
/* A message that has to be sent more often is going in circles, and reports no progress. */
#define PENDING_SENDS_MAX 3

/* A SUBMIT or a request. All zero: it was never sent. */
struct pending_message {
    struct list link; /* in pending.messages, if `awaited` */
    bool awaited, delivered;
    uint64_t sends;
    uint64_t heartbeats_before; /* how many heartbeats were sent before it */
    uint64_t patience_ms;       /* after this time without progress, its answer is lost */
    uint64_t sent_ms;
    uint64_t progress_ms; /* 0: none */
};

struct pending {
    struct list messages; /* in the order in which they were sent */
    uint64_t heartbeats_sent, heartbeats_answered;
    uint64_t answered_sent_ms; /* when the newest message that has an answer was sent */
    uint64_t arriving_ms;      /* when part of a message last arrived; 0: never */
    uint64_t upload_began_ms;  /* the first of consecutive HEARTBEATs with `receiving`; 0: none */
};

void pending_init(struct pending *p);
/* Removes all messages and forgets the traffic so far. */
void pending_reset(struct pending *p);
/* The message is being sent. */
void pending_add(struct pending *p, struct pending_message *m, uint64_t patience_ms,
                 uint64_t now_ms);
/* No answer is expected any more. Does nothing if none was. */
void pending_remove(struct pending_message *m);

/* The answer to `m` has arrived. Call this before removing it. */
void pending_on_answer(struct pending *p, const struct pending_message *m, uint64_t now_ms);
/* Call this for each whole message from the broker, after pending_on_answer(). */
void pending_on_message(struct pending *p, const struct msg *received, uint64_t now_ms);
/* Part of a message from the broker has arrived. */
void pending_on_bytes(struct pending *p, uint64_t now_ms);

/* Returns when the message that is arriving counts as stalled; 0: none was seen arriving. */
uint64_t pending_stall_time(const struct pending *p);
/* Returns when the first answer counts as lost; UINT64_MAX: never. */
uint64_t pending_deadline(const struct pending *p);
/* Returns when `m` last made progress, for a caller who gives up after `timeout_ms` without any.
 * Returns 0 if there is none to report. */
uint64_t pending_progress_ms(const struct pending *p, const struct pending_message *m,
                             uint64_t timeout_ms);

#endif
