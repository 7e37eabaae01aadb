/* peer_owner.h: asks the kernel which user owns the other end of a local connection. */
#ifndef PROTO_CONN_PEER_OWNER_H
#define PROTO_CONN_PEER_OWNER_H

#include <stdbool.h>
#include <sys/types.h>

#include "proto/base/err.h"

/* `fd` is a TCP or Unix connection that no other thread may close, since its number could then be
 * another connection's. Returns 0; MUSTER_EGONE if the peer has closed its socket or is not on this
 * host; or MUSTER_EIO if the kernel does not say. Any thread may call this. */
int peer_owner_find(int fd, uid_t *ret) MUSTER_MUSTCHECK;
/* Whether peer_owner_find() is known to fail for TCP on this kernel, or in this sandbox. That is
 * not known while the loopback interface is down. */
bool peer_owner_fails_for_tcp(void);
/* Whether the number stands for many users. In a user namespace, all users without a mapping have
 * the same one. */
bool peer_owner_is_ambiguous(uid_t uid);

#endif
