/* addresses.h: where the parts of `muster up` listen. If web has its default port, so has the
 * broker, and other programs find it. Otherwise the broker uses abstract sockets, so that --listen
 * alone makes room for a second `muster up`. */
#ifndef CLIENT_CLI_UP_ADDRESSES_H
#define CLIENT_CLI_UP_ADDRESSES_H

#include "client/cli/up/up.h"

extern const char *const socket_names[SOCKET_COUNT];

/* Returns the endpoint to pass to the broker, which may be written into `room`. NULL means that the
 * broker uses its own setting or default. */
const char *address_choose_for_broker_socket(const struct up *up, enum broker_socket socket,
                                             char room[UP_ADDRESS_BYTES]);
/* Whether the socket would have its default port, but is an abstract one because of
 * up->tcp_obstacle. */
bool address_falls_back_to_ipc(const struct up *up, enum broker_socket socket);
/* Whether other hosts could connect to web. */
bool address_of_web_is_public(const struct up *up);
/* Returns the name of a broker socket that is configured with the address of web, or NULL. */
const char *address_find_socket_on_web_port(const struct up *up);
/* Whether a frontend has the port that commands use by default. */
bool address_has_default_broker_port(const char *frontend);
bool address_of_default_broker_is_in_use(void);
/* Returns 0, or the exit status after reporting that one of the usual ports is taken. */
int addresses_check_ports_free(const struct up *up);
/* Returns the address, which may be NULL, or a copy in `room` with $PORT at its end replaced. */
const char *address_expand_port(const char *address, char room[UP_ADDRESS_BYTES]);
/* Opens up->listen_fd at web's address if it can. Returns 0 or the exit status. */
int address_listen_for_standby(struct up *up);

/* These parse the addresses in a part's ready line, and store them in `up`. */
void addresses_parse_broker_line(struct up *up, const char *line);
void addresses_parse_web_line(struct up *up, const char *line);
void addresses_parse_channel_line(struct up *up, const char *line);

#endif
