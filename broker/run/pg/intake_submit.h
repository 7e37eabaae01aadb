/* intake_submit.h: makes a SUBMIT of rows of the inbox. */
#ifndef BROKER_RUN_PG_INTAKE_SUBMIT_H
#define BROKER_RUN_PG_INTAKE_SUBMIT_H

#include "broker/store/pg/inbox.h"
#include "proto/base/blob.h"
#include "proto/base/buf.h"
#include "proto/base/err.h"
#include "proto/wire/wire.h"

/* A SUBMIT that is being made: jobs of one kind, with the same options. */
struct draft {
    uint32_t args_max; /* the most bytes of JSON for a job's args */
    uint32_t count;
    uint64_t waited_ms;
    uint64_t expires_in_ms;  /* as submitted; 0: not given */
    bool expired;            /* the rows have expired in the inbox */
    bool timed;              /* the options count from the submit, so `waited_ms` matters */
    struct msg_submit asked; /* the options; its texts point into `packed` */
    struct buf kind, options, packed; /* options: JSON; packed: the same as msgpack */
    struct buf arg_lengths, args, key_lengths, keys;
    struct buf group_lengths, group_keys, unique_lengths, unique_keys;
    struct buf one;   /* the args of the row that is being added */
    struct buf frame; /* the whole message */
};

/* `max_payload` and `max_memory` are the broker's settings, in bytes. */
void draft_init(struct draft *d, uint64_t max_payload, uint64_t max_memory);
void draft_fini(struct draft *d);
/* Discards all rows that were added. */
void draft_reset(struct draft *d);
/* Adds a row to the draft. Returns MUSTER_EFULL if the row needs another SUBMIT than those before
 * it; MUSTER_EINVAL or MUSTER_ETOOBIG, with `why`, if it can never be accepted; or
 * MUSTER_ENOMEM. */
int draft_add_row(struct draft *d, const struct inbox_row *row, char *why,
                  size_t why_size) MUSTER_MUSTCHECK;
/* Returns all rows that were added as a frame, and starts an empty SUBMIT. NULL: out of memory. */
struct blob *draft_encode_submit(struct draft *d);

#endif
