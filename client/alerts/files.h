/* files.h: the files of muster-alerts: its rules, state and metrics. The state and the metrics are
 * replaced atomically, and are only written if their option is set. A failed write is logged, and
 * stops no alert. */
#ifndef CLIENT_ALERTS_FILES_H
#define CLIENT_ALERTS_FILES_H

#include "client/alerts/alerts.h"

/* Like rules_read(), but prints the mistakes to standard error. With `to_log`, they are formatted
 * as log lines. */
int rules_load_and_print_faults(const char *path, struct rules *ret, bool to_log) MUSTER_MUSTCHECK;

/* Locks the data directory, and restores the watches from the state in it. Returns 0, or MUSTER_EIO
 * with the reason in `why`. */
int state_lock_and_load(struct alerts *a, uint64_t now_ms, char *why,
                        size_t why_size) MUSTER_MUSTCHECK;
void state_save(struct alerts *a);
/* Writes the metrics in Prometheus's text format, for the textfile collector of node_exporter. */
void metrics_save(struct alerts *a, uint64_t now_ms);

#endif
