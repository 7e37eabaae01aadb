/* user_check.h: without keys, lets only the users of local_user.h connect to the broker's sockets.
 * The check runs inside accept4() (broker/accept.c), so there is one for the whole process, and
 * libzmq never sees a refused connection. */
#ifndef BROKER_NET_USER_CHECK_H
#define BROKER_NET_USER_CHECK_H

#include <stdint.h>

#include "proto/base/err.h"
#include "proto/conn/local_user.h"

/* Runs on libzmq's thread, for the refusals that are to be logged (refusals.h). */
typedef void user_refusal_fn(const struct local_user *user, uint64_t times);

/* Turns the check on. Call this before any socket is bound. Returns NULL, or why the check would
 * not work. */
const char *user_check_start(user_refusal_fn *on_refusal) MUSTER_MUSTCHECK;
/* For libzmq's thread. If it returns false, it has told the peer why. */
bool user_check_admits(int fd);

#endif
