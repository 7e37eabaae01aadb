/* reply_fields.h: reads the arrays and maps of a reply without unpacking them. */
#ifndef CLIENT_LIB_REPLY_FIELDS_H
#define CLIENT_LIB_REPLY_FIELDS_H

#include "muster/client.h"
#include "proto/base/slice.h"
#include "proto/model/job_state.h"

/* Iterates over the entries of an array. */
struct packed_list {
    struct slice left;
    uint32_t count; /* left */
};
struct packed_list packed_list_of(const muster_reply_t *reply); /* none: not an array */
/* The next one, as bytes; false at the end. */
bool packed_list_next(struct packed_list *list, struct slice *ret_entry);
/* The first, or empty. */
struct slice packed_first(const muster_reply_t *reply);
/* The value of a key, as bytes; empty if the map has none. */
struct slice packed_value(struct slice map, const char *name);
/* A text of the map, or empty. */
struct slice packed_text(struct slice entry, const char *name);
/* The ID in a job's map, or 0. */
uint64_t packed_id(struct slice job);
/* A number of the map, or 0. */
uint64_t packed_number(struct slice map, const char *name);
/* A bool in the map; `absent` if it has none. */
bool packed_bool(struct slice entry, const char *name, bool absent);
/* Whether the entry is a job. Otherwise sets the error that it contains instead: "not_found",
 * "gone" and so on. */
bool packed_job_check(struct slice entry, const muster_reply_t *reply, int *ret_error);
/* Whether the broker says that it has no such job, or no longer. */
bool packed_job_gone(struct slice entry, const muster_reply_t *reply);
/* The state; JOB_STATE_COUNT if this program does not know it. */
enum job_state packed_job_state(struct slice entry);

#endif
