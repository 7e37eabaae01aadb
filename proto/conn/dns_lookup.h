/* dns_lookup.h: looks up the addresses of a broker's hosts. Each lookup has threads of its own, so
 * a name server that does not answer delays nobody: neither other lookups, nor libzmq's I/O thread
 * (which would ask and wait if it got names), nor a caller who has given up. */
#ifndef PROTO_CONN_DNS_LOOKUP_H
#define PROTO_CONN_DNS_LOOKUP_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/base/err.h"
#include "proto/conn/endpoint_parse.h"

#define ADDRESS_BYTES 256 /* "tcp://[v6%interface]:port" */
/* Further addresses are dropped. A name server usually returns them in another order the next
 * time. */
#define ADDRESSES_MAX 16

/* Endpoints with numeric addresses of both families, in the order in which to try them. */
struct addresses {
    size_t count;
    char text[ADDRESSES_MAX][ADDRESS_BYTES];
};

/* Converts a numeric host to an address without a lookup. Returns false if the host is a name. */
bool addresses_parse_numeric(const struct host_port *of, struct addresses *ret);
/* Asks name servers, and waits. Returns 0; EAI_NONAME: there is no such host; EAI_AGAIN: no answer
 * now. */
int addresses_resolve(const struct host_port *of, struct addresses *ret);
/* Like addresses_parse_numeric(), for all hosts of a broker. Returns false if one of them is a
 * name. */
bool addresses_parse_all_numeric(const struct hosts *of, struct addresses *ret);

struct dns_lookup;

/* Starts a lookup. Returns 0 or MUSTER_ENOMEM. */
int dns_lookup_begin(struct dns_lookup **ret, const struct hosts *of) MUSTER_MUSTCHECK;
/* Starts another thread for the same lookup. A name server that is back answers new queries at
 * once, but old ones only when the resolver repeats them. Does nothing if enough threads are
 * running. */
void dns_lookup_add_thread(struct dns_lookup *l);
/* Returns a descriptor that is readable when there is an answer. */
int dns_lookup_fd(const struct dns_lookup *l);
/* Returns false if there is no answer yet. *ret_error is the same as from addresses_resolve(). */
bool dns_lookup_poll_answer(struct dns_lookup *l, struct addresses *ret, int *ret_error);
/* Gives up the lookup, if any, and sets *lookup to NULL. It never waits; running threads end by
 * themselves. */
void dns_lookup_end(struct dns_lookup **lookup);

#endif
