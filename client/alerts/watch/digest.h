/* digest.h: summarizes any number of events in bounded memory, grouped by error. It does no I/O. */
#ifndef CLIENT_ALERTS_WATCH_DIGEST_H
#define CLIENT_ALERTS_WATCH_DIGEST_H

#include "client/alerts/send/message.h"

/* Beyond this, a new group replaces a rare one, whose events then count only in the total. */
#define DIGEST_GROUPS 100

struct tally {
    uint64_t key;
    /* An upper bound of the group's events, including those from before it got its place. */
    uint64_t at_most;
};

/* A zeroed struct is an empty digest. */
struct digest {
    uint64_t count, first_ms;
    uint64_t identity; /* a hash of all events that does not depend on their order */
    size_t group_count;
    /* The groups own their texts. Those that a message shows are sorted by count. */
    struct message_group groups[DIGEST_GROUPS];
    struct tally tallies[DIGEST_GROUPS];
    uint64_t replaced; /* an upper bound of the events of any evicted group */
};

/* Adds example->count events that happened at `at_ms`. The example is copied if it is the first of
 * its group. Without memory they are only counted. */
void digest_add(struct digest *d, const struct message_group *example, uint64_t at_ms);
void digest_clear(struct digest *d);

/* Copies a group with its texts. Returns false when out of memory. */
bool group_copy(struct message_group *ret, const struct message_group *from) MUSTER_MUSTCHECK;
void group_free(struct message_group *g);
/* A hash of `seed` and the group's queue, kind and name. */
uint64_t group_hash_of_names(const struct message_group *g, uint64_t seed);

#endif
