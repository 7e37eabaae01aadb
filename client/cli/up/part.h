/* part.h: the process of one part, from its start to its end. */
#ifndef CLIENT_CLI_UP_PART_H
#define CLIENT_CLI_UP_PART_H

#include "client/cli/up/up.h"

void part_start(struct up *up, enum part_id id);
/* Unless `status` is 0, has all parts stop, and `muster up` exit with it. */
void part_quit_on_error(struct up *up, int status);
/* Has each part check its settings without starting. Returns 0 or the exit status. */
int part_check_settings(struct up *up);
/* Has PART_STANDBY answer health checks until web starts. Later calls do nothing. */
void part_begin_standby(struct up *up);
/* Makes a standby exit if its settings have become invalid, since it could not take over. */
void part_recheck_standby(struct up *up);
/* Passes on the part's output, and notices its ready line. */
void part_relay_output(struct up *up, enum part_id id);
/* Asks the part to stop, if it runs and was not asked yet. If it is still wanted, it starts again.
 */
void part_stop(struct up *up, enum part_id id);
/* Sends a stronger signal if the part has not stopped in time. Returns the clock_ms() by which to
 * call it again. */
uint64_t part_enforce_stop(struct up *up, enum part_id id);
/* Sends SIGHUP to the part, if it runs and has anything to reload, or repeats a part that runs
 * once. Warns about changed settings that it does not reload. */
void part_reload(struct up *up, enum part_id id);
/* Decides whether a part that has exited is restarted. `status` is from waitpid(). */
void part_on_exit(struct up *up, enum part_id id, int status);

#endif
