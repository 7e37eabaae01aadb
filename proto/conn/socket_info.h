/* socket_info.h: asks the kernel what libzmq does not report about a connection. The descriptors
 * belong to libzmq, whose threads may close and reuse them at any time. */
#ifndef PROTO_CONN_SOCKET_INFO_H
#define PROTO_CONN_SOCKET_INFO_H

#include <stdint.h>

/* Returns a number that tells this socket from a later one with the same descriptor, or 0 if the
 * descriptor is not an open socket. */
uint64_t socket_identity(int fd);
/* Returns how many bytes have arrived on the connection. Returns 0 if the kernel does not report
 * them, as for ipc://. */
uint64_t socket_bytes_received(int fd);
/* Returns the socket's own TCP port, or 0 if it has none. */
uint16_t socket_local_port(int fd);
/* Ends the connection, provided that the descriptor still refers to the socket with this
 * identity. libzmq then closes the descriptor. */
void socket_disconnect(int fd, uint64_t identity);

#endif
