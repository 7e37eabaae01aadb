/* unanswered.h: the messages of a client session that await an answer, and when each of them last
 * made progress. This tells an answer that is slow from one that is lost. Pure; times are monotonic
 * milliseconds.
 *
 * A connection keeps the order in both directions. So once the broker has answered a later message,
 * if only a heartbeat, a message is known to be *delivered*. Until then, whatever is transferred
 * may be ahead of it or its answer, and counts as progress. Afterwards, only answers to earlier
 * messages count, and arriving bytes that may be its own answer. */
#ifndef CLIENT_LIB_TIMEOUTS_UNANSWERED_H
#define CLIENT_LIB_TIMEOUTS_UNANSWERED_H

#include "proto/base/list.h"
#include "proto/wire/msg.h"

/* After this long without progress, an answer is lost: send HELLO and everything again. */
#define CLIENT_PATIENCE_MS 30000
/* Arriving bytes may pause for this long before their message is given up. */
#define UNANSWERED_STALL_MS 5000
/* A message that has to be sent more often is going in circles, and reports no progress. */
#define UNANSWERED_SENDS_MAX 3

/* A SUBMIT or a request. All zero: it was never sent. */
struct unanswered_message {
    struct list link; /* in unanswered.messages, if `awaited` */
    struct list impatient_link;
    bool awaited, delivered;
    uint64_t number; /* counts the messages in the order in which they were sent, from 1 */
    uint64_t sends;
    uint64_t heartbeats_before; /* how many heartbeats were sent before it */
    uint64_t patience_ms;       /* after this time without progress, its answer is lost */
    uint64_t sent_ms;
    uint64_t progress_ms; /* the last shared progress that it has kept; 0: none */
};

/* Progress of many messages, which is recorded once so that an answer need not visit them all. */
struct shared_progress {
    uint64_t at_ms;
    uint64_t after, through; /* the numbers of the messages that it applies to */
};

struct unanswered {
    struct list messages;  /* in the order in which they were sent */
    struct list impatient; /* those of them with less than CLIENT_PATIENCE_MS */
    uint64_t last_number;
    struct shared_progress answer;  /* the latest answer, for the messages behind its own */
    struct shared_progress traffic; /* the latest transfer, for undelivered messages */
    uint64_t heartbeats_sent, heartbeats_answered;
    uint64_t answered_sent_ms; /* when the newest message that has an answer was sent */
    uint64_t arriving_ms;      /* when part of a message last arrived; 0: never */
    uint64_t upload_began_ms;  /* the first of consecutive HEARTBEATs with `receiving`; 0: none */
};

void unanswered_init(struct unanswered *u);
/* Removes all messages and forgets the traffic so far. */
void unanswered_reset(struct unanswered *u);
/* The message is being sent. */
void unanswered_add(struct unanswered *u, struct unanswered_message *m, uint64_t patience_ms,
                    uint64_t now_ms);
/* No answer is expected any more. Does nothing if none was. */
void unanswered_remove(struct unanswered_message *m);

/* The answer to `m` has arrived. Call this before removing it. */
void unanswered_on_answer(struct unanswered *u, const struct unanswered_message *m,
                          uint64_t now_ms);
/* Call this for each whole message from the broker, after unanswered_on_answer(). */
void unanswered_on_message(struct unanswered *u, const struct msg *received, uint64_t now_ms);
/* Part of a message from the broker has arrived. */
void unanswered_on_bytes(struct unanswered *u, uint64_t now_ms);

/* Returns when the message that is arriving counts as stalled; 0: none was seen arriving. */
uint64_t unanswered_stall_time(const struct unanswered *u);
/* Returns when the first answer counts as lost; UINT64_MAX: never. */
uint64_t unanswered_deadline(const struct unanswered *u);
/* Returns when `m` last made progress, for a caller who gives up after `timeout_ms` without any.
 * Returns 0 if there is none to report. */
uint64_t unanswered_progress_ms(const struct unanswered *u, const struct unanswered_message *m,
                                uint64_t timeout_ms);

#endif
