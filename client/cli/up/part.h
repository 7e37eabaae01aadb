/* part.h: the process of one part, from its start to its end. */
#ifndef CLIENT_CLI_UP_PART_H
#define CLIENT_CLI_UP_PART_H

#include "client/cli/up/up.h"

void part_start(struct up *up, enum part_id id);
/* Passes on its output, and notices its ready line. */
void part_relay(struct up *up, enum part_id id);
/* Asks it to stop. Call this again at its due_ms, to insist. */
void part_stop(struct up *up, enum part_id id);
/* Sends SIGHUP, if it runs and has anything to reload. */
void part_reload(struct up *up, enum part_id id);
/* Decides what follows, given the status from waitpid(). */
void part_ended(struct up *up, enum part_id id, int status);

#endif
