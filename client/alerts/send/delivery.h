/* delivery.h: one attempt to deliver a message, and the actions that sender.c drives. */
#ifndef CLIENT_ALERTS_SEND_DELIVERY_H
#define CLIENT_ALERTS_SEND_DELIVERY_H

#include <sys/types.h>

#include "client/alerts/send/sender.h"
#include "proto/base/list.h"

#define SIGNATURE_BYTES 48 /* "v1,", 32 bytes in base64, NUL */

struct delivery {
    struct list link;
    const struct rule *rule; /* valid only while the delivery is being started */
    sender_done_fn *done;    /* NULL once it has been called */
    void *user;
    uint64_t started_ms, timeout_ms;
    struct buf body;
    bool ended;
    char why[320]; /* why the delivery has failed; "": it has not */
    struct delivery_result result;
    char output[200]; /* the beginning of the HTTP answer, or of the command's stderr */
    size_t output_len;
    /* for webhook.c */
    void *request, *headers;
    size_t answer_bytes;
    /* for command.c */
    pid_t pid;     /* 0: none */
    int stderr_fd; /* valid while there is a pid */
    /* A job was submitted, and its acknowledgement will refer to this delivery, so it must not be
     * freed. */
    bool submitted;
};

/* Ends the delivery as failed, with this reason. Does nothing if it has ended already. */
void delivery_fail(struct delivery *d, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Appends as much as fits to `output`. */
void delivery_append_output(struct delivery *d, const char *bytes, size_t count);

/* Creates the set of all HTTP requests in progress. Returns NULL if libcurl cannot start. */
struct webhooks *webhooks_new(void);
void webhooks_free(struct webhooks *w);
void webhook_start(struct webhooks *w, struct delivery *d, const char *id);
/* Lets libcurl do what it can without blocking, and ends the deliveries whose request is
 * complete. */
void webhooks_advance(struct webhooks *w);
/* Frees the delivery's HTTP request, if it has one. A status that has arrived still counts. */
void webhook_stop(struct webhooks *w, struct delivery *d);
/* Writes the value of the header webhook-signature. `time` is in Unix seconds. */
void webhook_sign(const struct rule *rule, const char *id, uint64_t time, struct slice body,
                  char ret[SIGNATURE_BYTES]);

void command_start(struct delivery *d);
/* Reads the command's standard error, and ends the delivery if the command has exited. Like
 * command_kill_process_group(), it does nothing if the delivery has no process. */
void command_poll_exit(struct delivery *d);
void command_kill_process_group(const struct delivery *d);

#endif
