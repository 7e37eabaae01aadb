/* history_labels.h: numbers each combination of queue, kind, state and retain_for among finished
 * jobs. With that *label* in the index, lists skip and count jobs without reading their rows.
 *
 * Labels are only a cache. After a restart, a job has none until a list has read it. */
#ifndef BROKER_STORE_TABLES_HISTORY_LABELS_H
#define BROKER_STORE_TABLES_HISTORY_LABELS_H

#include "proto/base/err.h"
#include "proto/base/map.h"

struct store;
struct history_job;

struct history_label {
    struct slice queue, kind;
    uint64_t retain_for_ms;
    uint8_t state;
    uint16_t number; /* from 1 */
};

struct history_labels {
    struct strmap by_key; /* -> struct history_label */
    uint64_t newest_row;  /* that was being packed when a label was last added */
};

void history_labels_fini(struct history_labels *labels);
/* Each finds the number of a label, and adds the label if it is new. *ret is 0 if the numbers have
 * run out. */
int history_label_like(struct store *s, const struct history_label *like,
                       uint16_t *ret) MUSTER_MUSTCHECK;
int history_label_of_job(struct store *s, const struct history_job *job,
                         uint16_t *ret) MUSTER_MUSTCHECK;
/* Drops all labels if the numbers ran out before the oldest row was written. */
void history_labels_recycle(struct store *s);

#endif
