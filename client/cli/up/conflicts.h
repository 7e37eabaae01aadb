/* conflicts.h: settings that each part accepts, but with which `muster up` cannot work. */
#ifndef CLIENT_CLI_UP_CONFLICTS_H
#define CLIENT_CLI_UP_CONFLICTS_H

#include "client/cli/up/up.h"

/* Returns 0, or the exit status after printing the first conflict. */
int conflicts_check(const struct up *up);
/* Whether the keys file has no entries. That locks the parts out, but is not a conflict, so that
 * the last key can be revoked. */
bool conflicts_broker_admits_nobody(const struct up *up);

#endif
