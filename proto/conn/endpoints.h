/* endpoints.h: the brokers of a client or worker, given as an option, variable, key of a file or
 * argument, all with the same syntax and limit. */
#ifndef PROTO_CONN_ENDPOINTS_H
#define PROTO_CONN_ENDPOINTS_H

#include <stddef.h>

#include "proto/base/err.h"

#define ENDPOINTS_MAX 256 /* because a shard is one byte */

/* Initialize this with {0}. It owns its strings. */
struct endpoints {
    char **list;
    size_t count;
};

/* Adds one or several endpoints: "tcp://a:1,tcp://b:1". A comma that is not followed by tcp:// or
 * ipc:// is a part of the endpoint before it. Returns 0, MUSTER_ENOMEM, or MUSTER_EINVAL with `why`
 * if an endpoint is not valid or there are too many. `why` may be NULL if why_size is 0. */
int endpoints_add(struct endpoints *e, const char *text, char *why,
                  size_t why_size) MUSTER_MUSTCHECK;
/* Calls endpoints_add() for each of the `count` given texts. If there are none, it uses the
 * environment variable, or `otherwise` if that is not set. */
int endpoints_add_or_default(struct endpoints *e, const char *const *given, size_t count,
                             const char *variable, const char *otherwise, char *why,
                             size_t why_size) MUSTER_MUSTCHECK;
void endpoints_fini(struct endpoints *e);

#endif
