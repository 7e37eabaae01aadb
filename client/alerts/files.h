/* files.h: the files of muster-alerts: its rules, state and metrics. The last two are replaced
 * atomically, and do nothing without their option. A write that fails is logged, and stops no
 * alert. */
#ifndef CLIENT_ALERTS_FILES_H
#define CLIENT_ALERTS_FILES_H

#include "client/alerts/alerts.h"

/* Like rules_read(), but prints the mistakes; with `to_log`, as lines of the log. */
int rules_load(const char *path, struct rules *ret, bool to_log) MUSTER_MUSTCHECK;

/* Locks the data directory, and continues the watches from its state. Returns 0, or MUSTER_EIO with
 * the reason in `why`. */
int state_open(struct alerts *a, uint64_t now_ms, char *why, size_t why_size) MUSTER_MUSTCHECK;
void state_save(struct alerts *a);
/* In Prometheus's text format, for the textfile collector of node_exporter. */
void metrics_save(struct alerts *a, uint64_t now_ms);

#endif
