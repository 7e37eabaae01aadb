/* schedules.h: reads the broker's schedules for commands. */
#ifndef CLIENT_CLI_SCHEDULE_SCHEDULES_H
#define CLIENT_CLI_SCHEDULE_SCHEDULES_H

#include "client/cli/cli.h"
#include "client/lib/client.h"
#include "client/schedules/status.h"

#define SOURCE_OF_PEOPLE "cli" /* default source of schedule put */

/* Asks, and waits for up to --timeout. Returns 0 or the REPLY's error. *ret_reply may be NULL; the
 * caller destroys it. */
int schedules_ask(struct cli *cli, struct msg *request, muster_reply_t **ret_reply);
/* Checks that all words are names of schedules. Returns 0, or the exit status after printing which
 * one is not. */
int schedules_check_names(const struct cli *cli, const char *command, char **words, int count);

/* Opens this machine's time zones. Returns 0, or the exit status after printing the error. */
int schedules_zones(const struct cli *cli, struct zones **ret);

/* Like `muster schedule check`, but fails only for what would keep a scheduler from starting.
 * Returns the exit status. */
int schedules_check_for_start(const struct cli *cli, const char *path);

/* Reports that there is no such schedule, and suggests a similar one. Returns the exit status. */
int schedules_not_found(struct cli *cli, const char *name);

/* Reads a schedule by its name; without zones, its definition is not read. Returns 0, or the exit
 * status after printing the error. *ret is borrowed from *ret_reply, which the caller destroys in
 * any case. */
int schedules_find(struct cli *cli, struct zones *zones, const char *name,
                   struct schedule_status *ret, muster_reply_t **ret_reply);

/* Reads all schedules page by page. Returns the same as above. */
int schedules_read_all(struct cli *cli, struct zones *zones, const struct schedules_reader *reader);

/* Returns the names of all schedules of a source, in order. Returns 0, or the exit status after
 * printing the error. Call schedules_names_fini() in any case. */
struct schedules_names {
    char **list;
    int count;
};
int schedules_of_source(struct cli *cli, const char *source, struct schedules_names *ret);
void schedules_names_fini(struct schedules_names *names);

#endif
