/* endpoints.h: the brokers of a client or worker, given as an option, variable, key of a file or
 * argument, all with the same syntax and limit. */
#ifndef PROTO_CONN_ENDPOINTS_H
#define PROTO_CONN_ENDPOINTS_H

#include <stddef.h>

#include "proto/base/err.h"

#define ENDPOINTS_MAX 256 /* because a shard is one byte */

/* Initialize with {0}. Has memory of its own. */
struct endpoints {
    char **list;
    size_t count;
};

/* Adds one or several endpoints: "tcp://a:1,tcp://b:1". A comma that is not followed by tcp:// or
 * ipc:// belongs to a path. Returns 0; MUSTER_EINVAL if an endpoint is not valid or there are too
 * many, with `why`; MUSTER_ENOMEM. `why` may be NULL if why_size is 0. */
int endpoints_add(struct endpoints *e, const char *text, char *why,
                  size_t why_size) MUSTER_MUSTCHECK;
/* The same for arguments of the library's caller. If `count` is 0, uses the variable, or else
 * `otherwise`. */
int endpoints_add_or_default(struct endpoints *e, const char *const *given, size_t count,
                             const char *variable, const char *otherwise, char *why,
                             size_t why_size) MUSTER_MUSTCHECK;
void endpoints_fini(struct endpoints *e);

#endif
