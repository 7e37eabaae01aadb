/* publish.h: makes the broker's schedules of a source equal to those in a file. */
#ifndef CLIENT_SCHEDULER_PUBLISH_H
#define CLIENT_SCHEDULER_PUBLISH_H

#include "client/scheduler/session.h"
#include "client/schedules/entries_file.h"

#define PUBLISH_WHY_SIZE 1400

struct published {
    uint64_t put, changed, deleted;
};

/* Tells the broker which file this scheduler has, by its entries_hash(). Returns 0 if it is in
 * force; MUSTER_ESTATE if another scheduler has a newer one; or the errors of session_ask(). The
 * answer may take as long as the lease and, after a restart, the restart grace. */
int publish_claim(struct session *s, const char *source, uint64_t hash,
                  char why[PUBLISH_WHY_SIZE]) MUSTER_MUSTCHECK;
/* Puts the schedules, and deletes others of the source. The session's agenda must be up to date,
 * because it knows the owner of each name. Returns 0; MUSTER_EDENIED if another source owns a name,
 * and then nothing was changed; MUSTER_ESTATE if another scheduler has a newer file, or, with
 * s->unrelated, a different one; MUSTER_ECLOSED after a signal to stop; or the broker's error.
 * `why` has the details. If it is repeated, it does the rest. */
int publish(struct session *s, const char *source, const struct entries *entries,
            struct published *ret, char why[PUBLISH_WHY_SIZE]) MUSTER_MUSTCHECK;

#endif
