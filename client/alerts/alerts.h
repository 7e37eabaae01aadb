/* alerts.h: the state of a running muster-alerts. loop.c changes it, and files.c saves a part of
 * it. */
#ifndef CLIENT_ALERTS_ALERTS_H
#define CLIENT_ALERTS_ALERTS_H

#include "client/alerts/find/scan.h"
#include "client/alerts/options.h"
#include "client/alerts/send/sender.h"
#include "client/lib/question.h"

/* A question to a broker that has no answer yet. Times in this file are those of
 * monotonic_unix_ms(). */
struct open_question {
    struct question *question; /* NULL: none is open */
    uint64_t asked_ms;
};

struct broker {
    struct alerts *alerts;
    size_t index;
    struct open_question open_question; /* for STATS */
    muster_reply_t *stats;              /* the latest answer; NULL: down, or no answer yet */
    uint64_t silent_ms;                 /* when the first unanswered question was sent; 0: none */
    bool down;
    char why[512]; /* why the broker is down */
};

/* Runs one rule: it scans one broker after the other, and then delivers a message. A runner
 * survives a reload of the rules, with its open question and its message. */
struct runner {
    struct alerts *alerts;
    struct watch watch;
    struct scan scan; /* `scan.broker` is the broker being read */
    struct open_question open_question;
    uint64_t began_ms, next_ms; /* when the last round of scans began; when the next one does */
    bool failed;                /* a scan of this round has failed */
    int logged;                 /* the last error of a scan, so that it is logged once */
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
    bool state_failed, metrics_failed; /* the last write of that file has failed */
};

#endif
