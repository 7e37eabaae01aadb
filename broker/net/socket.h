/* socket.h: what all listening sockets have in common. */
#ifndef BROKER_NET_SOCKET_H
#define BROKER_NET_SOCKET_H

#include "broker/net/ipc_file.h"
#include "broker/net/keyring.h"
#include "proto/conn/curve.h"
#include "proto/conn/dns_lookup.h"

/* Where a socket is listening: an endpoint can mean several addresses with the same port. */
struct socket_place {
    struct addresses at;      /* as bound */
    char told[ADDRESS_BYTES]; /* for peers: the first address, or the host name */
    struct ipc_file file;
};

struct socket_options {
    const char *endpoint;
    const struct curve_identity *identity; /* NULL: no key is needed, and everybody may connect */
    enum listener listener;                /* passed to the ZAP handler */
    int64_t max_frame;                     /* of received frames */
    int receive_max; /* messages of a peer that may wait here before its connection is not read */
    int send_max;    /* messages that may wait for one peer */
};

/* Sets the options, which only apply to later connections, and binds; if *place has an earlier
 * place, to the same one. May wait for a name server. Returns MUSTER_EIO with `why`. */
int socket_bind(void *socket, const struct socket_options *options, struct socket_place *place,
                char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Ends all connections, and accepts no more. Another socket can bind the place a moment later. */
void socket_unbind(void *socket, struct socket_place *place);
/* `linger_ms`: how long messages may still be sent. */
void socket_close(void *socket, struct socket_place *place, int linger_ms);

#endif
