/* fake_broker.h: the broker's side of the protocol, controlled by hand: a ROUTER on a free port,
 * one message at a time. */
#ifndef TESTS_LIB_FAKE_BROKER_H
#define TESTS_LIB_FAKE_BROKER_H

#include <zmq.h>

#include "proto/wire/wire.h"

struct fake_broker {
    void *zmq, *router;
    char endpoint[64];
    uint8_t route[255]; /* the sender of the latest message */
    size_t route_len;
    uint64_t epoch, hello;
    struct buf out;
    zmq_msg_t frame; /* contains the latest message */
    struct msg msg;
};

void fake_broker_init(struct fake_broker *b);
void fake_broker_fini(struct fake_broker *b);
/* Closes the socket, which breaks all connections. */
void fake_broker_close_socket(struct fake_broker *b);
/* Binds the same port again, with a new epoch. */
void fake_broker_restart(struct fake_broker *b);

/* The next three functions may be called in any thread. If something is wrong, such as a message
 * that cannot be decoded or encoded, they end the process, because a test with a broken broker
 * proves nothing. */
void fake_broker_assert(bool true_here, const char *what);

/* Receives the next message into b->msg. Returns false if none arrives within `wait_ms`. */
bool fake_broker_receive(struct fake_broker *b, int wait_ms);
/* Sends `m` to the sender of the latest message. Returns false if that peer is gone. */
bool fake_broker_try_send(struct fake_broker *b, const struct msg *m);

/* The functions below fail the running test if something is wrong, so call them in its thread. */

/* Waits for a message of this type, and returns it in b->msg. Meanwhile, heartbeats are answered
 * and CREDIT is ignored; any other message fails the test. */
const struct msg *fake_broker_expect(struct fake_broker *b, enum msg_type type);
void fake_broker_send(struct fake_broker *b, const struct msg *m);
/* Sends the bytes as they are. With `more`, sends them twice, as two frames of one message. */
void fake_broker_send_raw(struct fake_broker *b, const void *bytes, size_t len, bool more);

/* Receives HELLO and sends WELCOME. */
void fake_broker_welcome(struct fake_broker *b, uint64_t results_next);
/* Sends JOBS with `count` jobs of a kind, numbered from `first`, each with these args. */
void fake_broker_send_jobs(struct fake_broker *b, const char *kind, uint64_t first, uint32_t count,
                           struct slice args, uint32_t timeout_ms);
void fake_broker_ack_results(struct fake_broker *b, uint64_t number);

#endif
