/* sockets.h: the descriptors behind connections. sockets.c implements socket_info.h for them. */
#ifndef TESTS_SIM_SLOW_SOCKETS_H
#define TESTS_SIM_SLOW_SOCKETS_H

#include "tests/sim/network.h"

#define PEER_FD 3 /* a peer's only socket */

void sockets_init(void);
/* Gives the broker's end of a new connection the lowest free descriptor, as a kernel does. */
void sockets_accept(struct connection *c);

#endif
