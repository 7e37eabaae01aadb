/* ipc_file.h: the file of a listening Unix socket. When libzmq binds a path, and again when it
 * closes the socket, it removes whatever is there, even another broker's socket. So we bind it
 * ourselves. */
#ifndef BROKER_NET_IPC_FILE_H
#define BROKER_NET_IPC_FILE_H

#include <sys/types.h>

#include "proto/base/err.h"

struct ipc_file {
    char path[108]; /* "": none */
    dev_t device;
    ino_t inode;
};

/* Returns the path in an ipc:// endpoint. NULL for other endpoints, for an abstract name, which the
 * kernel protects, and for "*", for which libzmq chooses a path. */
const char *ipc_file_path(const char *endpoint);
/* Predicts the result of ipc_file_listen(), and changes nothing. Returns MUSTER_EBUSY instead of
 * MUSTER_EIO if the only obstacle is a process that listens there. */
int ipc_file_check(const char *path, char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Sets *ret_fd to a socket that listens at the path. The path must be free, or have the socket of a
 * process that is gone; anything else there is left alone. Returns 0, or MUSTER_EIO with `why`. */
int ipc_file_listen(const char *path, struct ipc_file *ret, int *ret_fd, char *why,
                    size_t why_size) MUSTER_MUSTCHECK;
/* Removes the socket file, unless another file has replaced it. Call this before closing the
 * descriptor. */
void ipc_file_remove(struct ipc_file *file);

#endif
