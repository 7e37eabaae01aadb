/* alerts.h: the state of a running muster-alerts, which loop.c drives and files.c writes down. */
#ifndef CLIENT_ALERTS_ALERTS_H
#define CLIENT_ALERTS_ALERTS_H

#include "client/alerts/find/look.h"
#include "client/alerts/options.h"
#include "client/alerts/send/sender.h"
#include "client/lib/question.h"

/* Times are those of alerts_now(). */
struct asking {
    struct question *question; /* NULL: none is open */
    uint64_t asked_ms;
};

struct broker {
    struct alerts *alerts;
    size_t index;
    struct asking asking;  /* for STATS */
    muster_reply_t *stats; /* NULL: it does not answer, or has not yet */
    uint64_t silent_ms;    /* time of the first question that it has not answered; 0: none */
    bool down;
    char why[512]; /* it is down */
};

/* Drives a rule: looks at one broker after the other, and then delivers. It outlasts a reload of
 * the rules, with its open question and its message. */
struct runner {
    struct alerts *alerts;
    struct watch watch;
    struct look look; /* its `broker` is the current one */
    struct asking asking;
    uint64_t began_ms, next_ms; /* of the round of looks */
    bool failed;                /* a look of this round */
    int logged;                 /* the last error of a look, so that it is logged once */
    uint64_t delivered, failures;
};

struct alerts {
    const struct options *options;
    struct rules *rules;
    muster_client_t *client;
    struct sender *sender;
    struct zones *zones;
    uint64_t clock_offset_ms;
    size_t broker_count;
    const char *endpoints[CLIENT_ROUTES_MAX];
    struct broker brokers[CLIENT_ROUTES_MAX];
    struct runner *runners[RULES_MAX]; /* one per rule */
    int lock_fd;                       /* of the data directory; -1: none */
    bool state_failed, metrics_failed; /* the last write */
};

#endif
