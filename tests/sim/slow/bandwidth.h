/* bandwidth.h: slow links. A frame that has spent its latency waits at its link's bottleneck, which
 * carries one segment at a time. Connections that share a bottleneck take turns. */
#ifndef TESTS_SIM_SLOW_BANDWIDTH_H
#define TESTS_SIM_SLOW_BANDWIDTH_H

#include "tests/sim/network.h"

/* Puts workers and clients behind slow links, if the seed has any. They stay slow until its end. */
void bandwidth_init(void);
/* Takes a frame, and passes it to network_deliver() when its last segment has been carried. */
void bandwidth_send(struct stream *s, struct frame *f);
/* Returns the time for which at least one link has been busy so far. */
uint64_t bandwidth_busy_ms(void);

#endif
