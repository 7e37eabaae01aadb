/* resources.h: descriptors and memory, which connected peers could use up: libzmq can neither close
 * a single connection nor limit a message whose last frame never arrives. */
#ifndef BROKER_RUN_RESOURCES_H
#define BROKER_RUN_RESOURCES_H

#include "broker/run/broker.h"

/* Every connection needs a descriptor, so this allows as many as the system does, except for a
 * reserve that peers cannot use. `all`: includes the reserve, for something that has to work
 * now. */
void resources_raise_descriptors(bool all);
/* Determines the limits of the process. */
void resources_init(struct broker *b);
/* Whether descriptors are running out now. */
bool resources_short(const struct broker *b);
/* Checks once per second. Near the limit of descriptors, no new connection is accepted. Above
 * `max-memory`, the broker stops in an orderly way, to be restarted by its supervisor. A
 * write-ahead log that is gone is given up. */
void resources_look(struct broker *b);
/* Anonymous memory of this process in bytes, without the store's pages, which the system can
 * reclaim. 0 if it cannot be read. */
uint64_t resources_memory(void);
/* When to check next, because messages that a peer never finishes do not wake the loop. */
uint64_t resources_deadline(const struct broker *b);
/* Logs that the store works without its write-ahead log. */
void resources_warn_no_wal(const char *reason);

#endif
