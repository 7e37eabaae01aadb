/* digest.h: any number of events in bounded memory, grouped by error. Pure. */
#ifndef CLIENT_ALERTS_WATCH_DIGEST_H
#define CLIENT_ALERTS_WATCH_DIGEST_H

#include "client/alerts/send/message.h"

#define DIGEST_GROUPS 100 /* a further group replaces a rare one, whose events are only counted */

struct tally {
    uint64_t key;
    uint64_t at_most; /* events of the group, with those that it may have had before it came in */
};

/* Starts as zeros. */
struct digest {
    uint64_t count, first_ms;
    uint64_t identity; /* the same for the same events, in any order */
    size_t group_count;
    struct message_group groups[DIGEST_GROUPS]; /* those shown are sorted; they own their texts */
    struct tally tallies[DIGEST_GROUPS];
    uint64_t replaced; /* no group that is missing has had more events */
};

/* Adds example->count events that happened at `at_ms`. The example is copied if it is the first of
 * its group. Without memory they are only counted. */
void digest_add(struct digest *d, const struct message_group *example, uint64_t at_ms);
void digest_clear(struct digest *d);

/* Copies a group with its texts. Returns false when out of memory. */
bool group_copy(struct message_group *ret, const struct message_group *from) MUSTER_MUSTCHECK;
void group_free(struct message_group *g);
/* A hash of `seed` and the group's queue, kind and name. */
uint64_t group_hash(const struct message_group *g, uint64_t seed);

#endif
