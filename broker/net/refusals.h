/* refusals.h: limits the log lines about a peer that is refused again and again to the first,
 * tenth, hundredth time and so on. */
#ifndef BROKER_NET_REFUSALS_H
#define BROKER_NET_REFUSALS_H

#include <stdbool.h>
#include <stdint.h>

#define REFUSALS_KEPT     256
#define REFUSALS_QUIET_MS 600000 /* after this long without an attempt, the count starts again */

struct refusals {
    struct refused_peer {
        uint64_t hash, times, newest_ms; /* hash 0: free */
    } peers[REFUSALS_KEPT];
};

/* Counts a refusal; `hash` identifies the peer and the reason. Returns whether to log it, and sets
 * *ret_times to the count. If the table is full, the peer that has been quiet for longest is
 * replaced. */
bool refusals_count_should_log(struct refusals *r, uint64_t hash, uint64_t now_ms,
                               uint64_t *ret_times);

#endif
