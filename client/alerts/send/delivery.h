/* delivery.h: one attempt to deliver a message, and the actions that sender.c drives. */
#ifndef CLIENT_ALERTS_SEND_DELIVERY_H
#define CLIENT_ALERTS_SEND_DELIVERY_H

#include <sys/types.h>

#include "client/alerts/send/sender.h"
#include "proto/base/list.h"

#define SIGNATURE_BYTES 48 /* "v1,", 32 bytes in base64, NUL */

struct delivery {
    struct list link;
    const struct rule *rule; /* only while it starts */
    sender_done_fn *done;    /* NULL once it has been called */
    void *user;
    uint64_t started_ms, timeout_ms;
    struct buf body;
    bool ended;
    char why[320]; /* once it has ended; "": success */
    struct delivery_result result;
    char said[200]; /* how the answer, or the command's standard error, begins */
    size_t said_len;
    /* webhook.c */
    void *request, *headers;
    size_t answer_bytes;
    /* command.c */
    pid_t pid;     /* 0: none */
    int stderr_fd; /* valid while there is a pid */
    /* a job whose acknowledgement is still to come, and will refer to this */
    bool submitted;
};

/* Ends it as failed, unless it has ended. */
void delivery_fail(struct delivery *d, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Appends to `said` as much as fits. */
void delivery_keep(struct delivery *d, const char *bytes, size_t count);

/* All requests under way. NULL if libcurl cannot start. */
struct webhooks *webhooks_new(void);
void webhooks_free(struct webhooks *w);
void webhook_start(struct webhooks *w, struct delivery *d, const char *id);
void webhooks_advance(struct webhooks *w);
/* Does nothing if it has no request. */
void webhook_stop(struct webhooks *w, struct delivery *d);
/* The value of the header webhook-signature, for a time in Unix seconds. */
void webhook_sign(const struct rule *rule, const char *id, uint64_t time, struct slice body,
                  char ret[SIGNATURE_BYTES]);

void command_start(struct delivery *d);
/* These do nothing if it has no process. */
void command_advance(struct delivery *d);
void command_kill(const struct delivery *d);

#endif
