/* reply_fields.h: reads the arrays and maps of a reply without unpacking them. */
#ifndef CLIENT_LIB_REPLY_FIELDS_H
#define CLIENT_LIB_REPLY_FIELDS_H

#include "muster/client.h"
#include "proto/base/slice.h"
#include "proto/base/wire_read.h"
#include "proto/model/job_state.h"

/* An iterator over the entries of an array or the pairs of a map. `left.data` is NULL if the value
 * had another type. */
struct field_list {
    struct slice left;
    uint32_t count; /* how many entries are left */
};
/* Returns an iterator over the array in a reply's body. It is empty if the body is not an array. */
struct field_list field_list_of(const muster_reply_t *reply);
/* Returns an iterator over an encoded array. It is empty if the value is not an array. */
struct field_list field_entries_of(struct slice array);
/* Sets *ret_entry to the next entry, still encoded. Returns false at the end. */
bool field_list_next(struct field_list *list, struct slice *ret_entry);
/* Returns an iterator for field_pair_next(). It is empty if the value is not a map. */
struct field_list field_pairs_of(struct slice map);
bool field_pair_next(struct field_list *pairs, struct slice *ret_key, struct slice *ret_value);
/* Returns the first entry of the array in a reply, or an empty slice. */
struct slice field_first_entry(const muster_reply_t *reply);
/* Returns the encoded value of a key, or an empty slice if the map lacks the key. */
struct slice field_value(struct slice map, const char *name);
/* Returns the decoded value of a key; its kind is WIRE_NIL if the map lacks the key. */
struct wire_token field_wire_token(struct slice map, const char *name);
/* Returns the text of an encoded string. It is empty if the value is not a string. */
struct slice field_text_of(struct slice value);
/* Returns the string under a key, or an empty slice. */
struct slice field_text(struct slice entry, const char *name);
/* Returns the ID in a job's map, or 0. */
uint64_t field_job_id(struct slice job);
/* Returns the unsigned integer under a key, or 0. */
uint64_t field_number(struct slice map, const char *name);
/* Returns the number under a key, which may have a fraction, or `absent`. */
double field_real(struct slice map, const char *name, double absent);
/* Returns the RFC 3339 time under a key as Unix milliseconds, or 0. */
uint64_t field_time_ms(struct slice map, const char *name);
/* Returns the boolean under a key, or `absent`. */
bool field_bool(struct slice entry, const char *name, bool absent);
/* Whether the entry is a job. If not, *ret_error is the error that the broker gives in the job's
 * place, such as MUSTER_ENOTFOUND or MUSTER_EGONE. */
bool field_is_job(struct slice entry, const muster_reply_t *reply, int *ret_error);
/* Whether the broker says that it has no such job, or no longer. */
bool field_job_is_gone(struct slice entry, const muster_reply_t *reply);
/* Returns the job's state, or JOB_STATE_COUNT if this program does not know that state. */
enum job_state field_job_state(struct slice entry);
/* Whether the broker may have dropped the job's args when it ended. */
bool field_job_ended_without_args(struct slice job);
/* Returns the worker of the job's last attempt; empty if there is none. */
struct slice field_job_last_worker(struct slice job);
/* Whether an attempt failed or timed out. */
bool field_attempt_failed(struct slice attempt);
/* Returns the job's last failed attempt, or an empty slice if none is kept. That need not be its
 * last attempt, since it may have been snoozed or lost afterwards. */
struct slice field_job_last_failure(struct slice job);

/* A key, and where to store its value. An array or a map is stored whole, as `bytes`. */
struct field {
    const char *key;
    enum wire_kind kind;
    struct wire_token *value; /* unchanged if the key is missing or has another kind */
};
/* Reads several keys of the next map in one pass. Returns 0, or MUSTER_EPROTO if the map is
 * malformed or a key that should have an array has something else. */
int fields_read(struct wire_reader *r, const struct field *fields, size_t count);

#endif
