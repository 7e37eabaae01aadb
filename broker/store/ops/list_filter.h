/* list_filter.h: decides which jobs an OP_LIST wants. */
#ifndef BROKER_STORE_OPS_LIST_FILTER_H
#define BROKER_STORE_OPS_LIST_FILTER_H

#include "broker/store/inner.h"
#include "proto/base/text/search.h"

struct list_filter {
    struct store *s;
    const struct op *op;
    struct text_search words;
    size_t searched; /* bytes so far */
};

/* Returns an ID above those of all wanted jobs. */
uint64_t list_end_id(const struct list_filter *f);
bool list_wants_state(const struct op *op, enum job_state state);
bool list_wants_names(const struct op *op, struct slice queue, struct slice kind);
bool list_wants_blocked(const struct op *op, bool blocked);
/* NULL if the job is not running, or the list was not given the running jobs. */
const struct running_job *list_find_running(const struct op *op, uint64_t id);
/* Applies all filters to a job that is not in the history. */
int list_wants_record(struct list_filter *f, const struct record *r, bool *ret) MUSTER_MUSTCHECK;

/* A finished job must have a wanted label and, if any filter needs them, the wanted details. */
bool list_wants_label(const struct op *op, const struct history_label *label);
bool list_needs_details(const struct list_filter *f);
bool list_wants_details(struct list_filter *f, const struct history_peek *job);

#endif
