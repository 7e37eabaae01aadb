/* reply_fields.h: reads the arrays and maps of a reply without unpacking them. */
#ifndef CLIENT_LIB_REPLY_FIELDS_H
#define CLIENT_LIB_REPLY_FIELDS_H

#include "muster/client.h"
#include "proto/base/slice.h"
#include "proto/base/wire_read.h"
#include "proto/model/job_state.h"

/* Iterates over the entries of an array. `left.data` is NULL if the value was not one. */
struct field_list {
    struct slice left;
    uint32_t count; /* left */
};
struct field_list field_list_of(const muster_reply_t *reply); /* none: not an array */
struct field_list field_entries_of(struct slice array);       /* the same for any value */
/* The next one, as bytes; false at the end. */
bool field_list_next(struct field_list *list, struct slice *ret_entry);
/* The same for the pairs of a map; none if it is not a map. */
struct field_list field_pairs_of(struct slice map);
bool field_pair_next(struct field_list *pairs, struct slice *ret_key, struct slice *ret_value);
/* The first, or empty. */
struct slice field_first_entry(const muster_reply_t *reply);
/* The value of a key, as bytes; empty if the map has none. */
struct slice field_value(struct slice map, const char *name);
/* The same, decoded; WIRE_NIL if the map has none. */
struct wire_token field_token(struct slice map, const char *name);
/* A text of the map, or empty. */
struct slice field_text(struct slice entry, const char *name);
/* The ID in a job's map, or 0. */
uint64_t field_id(struct slice job);
/* A number of the map, or 0. */
uint64_t field_number(struct slice map, const char *name);
/* The same for a number that may have a fraction, or `absent`. */
double field_real(struct slice map, const char *name, double absent);
/* An RFC 3339 time of the map as Unix ms, or 0. */
uint64_t field_time_ms(struct slice map, const char *name);
/* A bool in the map; `absent` if it has none. */
bool field_bool(struct slice entry, const char *name, bool absent);
/* Whether the entry is a job. Otherwise sets the error that it contains instead: "not_found",
 * "gone" and so on. */
bool field_is_job(struct slice entry, const muster_reply_t *reply, int *ret_error);
/* Whether the broker says that it has no such job, or no longer. */
bool field_job_is_gone(struct slice entry, const muster_reply_t *reply);
/* The state; JOB_STATE_COUNT if this program does not know it. */
enum job_state field_job_state(struct slice entry);
/* Whether the broker may have dropped the job's args when it ended. */
bool field_job_lacks_args(struct slice job);
/* Whether an attempt failed or timed out. */
bool field_attempt_failed(struct slice attempt);

/* A key, and where to store its value. An array or a map is stored whole, as `bytes`. */
struct field {
    const char *key;
    enum wire_kind kind;
    struct wire_token *value; /* unchanged if the key is missing or has another kind */
};
/* Reads several keys of the next map in one pass. Returns 0, or MUSTER_EPROTO for a malformed map
 * and for an array that is none. */
int fields_read(struct wire_reader *r, const struct field *fields, size_t count);

#endif
