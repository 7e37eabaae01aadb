/* discovery.h: lets commands find the broker of a `muster up` or `muster dev` that runs in their
 * directory. */
#ifndef CLIENT_CLI_UP_DISCOVERY_H
#define CLIENT_CLI_UP_DISCOVERY_H

#include "client/cli/up/up.h"

/* Publishes the frontend, which is "" for a standby, until the next call or the process's end. */
void discovery_publish(const struct up *up, const char *frontend);
/* Whether all commands in the project use this broker without being told to. That is so for `muster
 * dev`, and for a `muster up` that they would otherwise have found at the default port. */
bool discovery_serves_project(const struct up *up);
/* Sets cli->broker to that of this user's nearest `muster dev` in or above the current directory.
 * Without one, sets cli->broker_of_up; with `use_up`, that becomes cli->broker, unless the usual
 * broker runs. Sets cli->project_to_stay_in if the usual broker must not be used. */
void discovery_find_broker(struct cli *cli, bool use_up);

#endif
