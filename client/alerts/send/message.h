/* message.h: an alert, and its forms for programs and for Slack. Everything in it is borrowed. */
#ifndef CLIENT_ALERTS_SEND_MESSAGE_H
#define CLIENT_ALERTS_SEND_MESSAGE_H

#include "client/alerts/rules/rules.h"
#include "proto/base/buf.h"

#define MESSAGE_ID_BYTES 64 /* with NUL */
#define MESSAGE_MAX      (1u << 20)
#define MESSAGE_GROUPS   20 /* the most groups that a message shows */
#define PAGE_URL_MAX     500
/* Args are left out if they are larger than this as JSON, or as msgpack. */
#define MESSAGE_ARGS_MAX        4096
#define MESSAGE_PACKED_ARGS_MAX (2 * MESSAGE_ARGS_MAX)
/* The meta of a job that delivers an alert. Such a job causes no alerts itself. */
#define MESSAGE_JOB_META "muster-alerts"

/* Events with the same error, or one thing that a condition holds for. Empty and 0: not known. */
struct message_group {
    uint64_t count; /* events; 1 for a condition */
    struct slice queue, kind;
    struct slice name;        /* of the batch, schedule or worker, or the broker's endpoint */
    struct slice code, error; /* of an example job; for other triggers, what is wrong */
    uint64_t job;             /* ID of that example */
    struct slice args;        /* the example's args as msgpack; shown if the rule asks */
};

struct message {
    const struct rule *rule;
    const char *id; /* of [A-Za-z0-9_-]; the same for every attempt to deliver it */
    uint64_t at_ms; /* Unix time of the first event, or of the condition's start or end */
    uint64_t count; /* all events, also those that are in no group */
    bool over;      /* a condition has ended */
    bool test;      /* from `muster alerts test` */
    const struct message_group *groups; /* the first ones are shown */
    size_t group_count;
    size_t max_bytes; /* not 0: the message was refused, and is shortened to this size */
};

/* What became of an attempt to deliver a message. */
struct delivery_result {
    const char *why; /* NULL: success; otherwise a reason for the log, without secrets */
    enum {
        REFUSED_NOT,   /* the message's content cannot have caused a failure */
        REFUSED_MAYBE, /* the content may have caused it */
        REFUSED_SIZE,  /* the message is too large */
    } refused;
    size_t shorter_bytes;    /* the max_bytes to try next; 0: the message cannot be shorter */
    uint64_t retry_after_ms; /* how long the receiver asks us to wait */
};

/* Writes the message to `out` as the rule's action needs it: as msgpack for a job, in Slack's form,
 * or as JSON. Long texts are cut, and m->group_count is lowered until the message fits into
 * max_bytes. `page` is the address of muster web, or NULL for no links. Returns the error of `out`,
 * for which MESSAGE_MAX is enough. */
int message_encode_to_fit(struct message *m, const char *page, struct buf *out) MUSTER_MUSTCHECK;

#endif
