/* metrics_text.h: formats brokers' answers for Prometheus. Does no I/O. */
#ifndef CLIENT_WEB_API_METRICS_TEXT_H
#define CLIENT_WEB_API_METRICS_TEXT_H

#include "proto/base/buf.h"
#include "proto/base/err.h"

enum metrics_ask {
    METRICS_STATS,
    METRICS_QUEUES,
    METRICS_WORKERS,
    METRICS_LIMITS,
    METRICS_BATCHES,
    METRICS_KINDS,
    METRICS_SCHEDULES, /* its body is a map made by metrics_overdue.h */
    METRICS_ASKS
};

struct metrics_broker {
    const char *name;                  /* the value of the label "broker" */
    struct slice bodies[METRICS_ASKS]; /* the bodies of its replies; empty: no reply */
};

/* Appends all metrics. Returns 0, MUSTER_ENOMEM, or the buffer's error. */
int metrics_write(struct buf *out, const struct metrics_broker *brokers,
                  size_t count) MUSTER_MUSTCHECK;

#endif
