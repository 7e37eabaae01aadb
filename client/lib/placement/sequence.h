/* sequence.h: jobs that a caller submits one after another, such as the lines of an upload. The
 * caller may submit a withdrawn job again, so the later jobs that must follow it are withdrawn too:
 * the callbacks of its batch, and the ordered jobs with its group or unique key.
 *
 * Only the handle's thread uses a sequence until all of its jobs are answered. */
#ifndef CLIENT_LIB_PLACEMENT_SEQUENCE_H
#define CLIENT_LIB_PLACEMENT_SEQUENCE_H

#include "proto/base/limits.h"
#include "proto/base/map.h"

struct outbox_batch;

/* The first withdrawn SUBMIT that certain jobs must follow. */
struct sequence_gap {
    uint64_t order; /* as in struct client_submit */
    int error;      /* why the SUBMIT was withdrawn, or 0 if none has been */
};

struct sequence {
    bool strict;                 /* each job must follow all earlier ones */
    struct sequence_gap for_all; /* holds back every job that keeps an order */
    struct idmap gaps;           /* by the hash of a batch's name, or of a queue and a key */
};

void sequence_init(struct sequence *s, bool strict);
void sequence_fini(struct sequence *s);
/* Records in the sequence of each job that it was withdrawn with this error. */
void sequence_record_gaps(const struct outbox_batch *b, int error);
/* Marks the jobs that must follow a withdrawn one, and records them as withdrawn too. Returns their
 * number, and sets *ret_error to the reason if there are any. */
uint32_t sequence_mark_followers(const struct outbox_batch *b, bool ret[BATCH_JOBS_MAX],
                                 int *ret_error);

#endif
