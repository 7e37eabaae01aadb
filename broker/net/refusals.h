/* refusals.h: repeated refusals are reported only at the first, tenth, hundredth time and so on. */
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

/* Counts a refusal; `hash` stands for the peer and the reason. Returns whether to report it, and
 * how many there were. The peer that has been quiet for longest makes room for others. */
bool refusals_add(struct refusals *r, uint64_t hash, uint64_t now_ms, uint64_t *ret_times);

#endif
