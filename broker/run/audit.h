/* audit.h: logs what was refused or ordered, and with which key. Each key has a limited number of
 * lines per second; the others are counted. Without keys, all peers share one limit. */
#ifndef BROKER_RUN_AUDIT_H
#define BROKER_RUN_AUDIT_H

#include "broker/net/zap.h"
#include "broker/run/broker.h"
#include "proto/conn/local_user.h"

/* The current message was refused with MUSTER_EDENIED or MUSTER_EBUSY. */
void audit_refused(struct broker *b, int error, const char *why);
/* The current message is an order (received.def), which is about to be carried out. */
void audit_order(struct broker *b);
/* A handshake was refused; `user` is the broker. */
void audit_handshake(void *user, const struct zap_refusal *refusal);
/* Without keys, a user's connection was refused. Any thread may call this. */
void audit_local_user(const struct local_user *user, uint64_t times);

#endif
