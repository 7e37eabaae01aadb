/* addresses.h: where the parts listen. With web on its usual port, the broker has its usual ports,
 * so other programs find it. Otherwise it needs no port, so that one option makes room for a second
 * `muster up`. */
#ifndef CLIENT_CLI_UP_ADDRESSES_H
#define CLIENT_CLI_UP_ADDRESSES_H

#include "client/cli/up/up.h"

extern const char *const socket_names[SOCKET_COUNT];

/* Returns the endpoint to give the broker, which may be in `room`; NULL: it knows best. */
const char *address_of_socket(const struct up *up, enum broker_socket socket,
                              char room[ADDRESS_BYTES]);
/* Whether other hosts could connect to web. */
bool address_is_open(const struct up *up);
/* Returns 0, or the exit status after reporting that one of the usual ports is taken. */
int addresses_check(const struct up *up);

/* Remember the addresses in a ready line. */
void addresses_take_broker(struct up *up, const char *line);
void addresses_take_web(struct up *up, const char *line);
void addresses_take_channel(struct up *up, const char *line);

#endif
