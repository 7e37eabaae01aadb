/* endpoint_parse.h: endpoints as people write them: "tcp://HOST:PORT" and "ipc://PATH". */
#ifndef PROTO_CONN_ENDPOINT_PARSE_H
#define PROTO_CONN_ENDPOINT_PARSE_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/base/err.h"

#define HOSTS_MAX      8   /* the most addresses of one broker */
#define ONE_HOST_BYTES 400 /* more than the parts of struct host_port together */

/* The parts of "tcp://HOST:PORT" or "tcp://SOURCE;HOST:PORT", which also names the local
 * address. */
struct host_port {
    char source[96]; /* including its ';', or "" */
    char host[256];  /* without brackets for IPv6 */
    char port[8];
};

/* Splits an endpoint into its parts, or returns false if it has another form. The port is not
 * checked. */
bool host_port_split(const char *endpoint, struct host_port *ret);

/* "tcp://HOST:PORT,HOST:PORT": one broker, which can be at any of these addresses. */
struct hosts {
    size_t count;
    struct host_port list[HOSTS_MAX];
};

/* Returns the next part of "HOST:PORT,HOST:PORT" as an endpoint of its own. At the end, returns
 * false and sets *rest to NULL. */
bool hosts_next(const char **rest, char ret[ONE_HOST_BYTES]);
/* Splits an endpoint into its addresses. Returns false if it has another form, or too many of
 * them. */
bool hosts_split(const char *endpoint, struct hosts *ret);

/* Checks the form of an endpoint to connect to. Returns 0, or MUSTER_EINVAL with the error in
 * `why`. */
int endpoint_check_for_connect(const char *endpoint, char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Checks the form of an endpoint to bind, with the same results. The host may be "*"; the port may
 * be "*" or 0 for any free one. */
int endpoint_check_for_bind(const char *endpoint, char *why, size_t why_size) MUSTER_MUSTCHECK;

#endif
