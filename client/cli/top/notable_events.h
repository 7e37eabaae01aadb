/* notable_events.h: follows the feeds of all brokers, and keeps a short list of what went wrong or
 * changed. Similar events share a line. Unlike `muster monitor`, it does not look for gaps. */
#ifndef CLIENT_CLI_TOP_NOTABLE_EVENTS_H
#define CLIENT_CLI_TOP_NOTABLE_EVENTS_H

#include "client/cli/cli.h"

struct notable_events;

/* Returns 0, or the exit status after printing the error. */
int notable_events_open(struct cli *cli, struct notable_events **ret);
void notable_events_close(struct notable_events *e);
/* Waits up to `ms` for events, or until one of two descriptors is readable; -1 is none. Returns
 * whether the second one is. */
bool notable_events_wait(struct notable_events *e, int client_fd, int key_fd, uint64_t ms);
/* Returns a new array of {time, count, event}, the newest first. */
json_t *notable_events_rows(const struct notable_events *e);
/* Says why events are missing, or returns NULL. */
const char *notable_events_trouble(const struct notable_events *e);

#endif
