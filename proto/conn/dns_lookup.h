/* dns_lookup.h: looks up the addresses of a broker's hosts. Each name has a thread of its own, so a
 * name server that does not answer delays nobody: neither other lookups, nor libzmq's I/O thread
 * (which would ask and wait if it got names), nor a caller who has given up. */
#ifndef PROTO_CONN_DNS_LOOKUP_H
#define PROTO_CONN_DNS_LOOKUP_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/base/err.h"
#include "proto/conn/endpoint_parse.h"

#define ADDRESS_BYTES 256 /* "tcp://[v6%interface]:port" */
/* if a name has more, a name server returns others the next time */
#define ADDRESSES_MAX 16

/* Endpoints with numeric addresses of both families, in the order in which to try them. */
struct addresses {
    size_t count;
    char text[ADDRESSES_MAX][ADDRESS_BYTES];
};

/* Returns the address without a lookup; false if the host is a name. */
bool addresses_parse_numeric(const struct host_port *of, struct addresses *ret);
/* Asks name servers, and waits. Returns 0; EAI_NONAME: there is no such host; EAI_AGAIN: no answer
 * now. */
int addresses_resolve(const struct host_port *of, struct addresses *ret);
/* The same for all hosts of a broker; false if one of them is a name. */
bool addresses_parse_all_numeric(const struct hosts *of, struct addresses *ret);

struct dns_lookup;

/* Starts a lookup. Returns 0 or MUSTER_ENOMEM. */
int dns_lookup_begin(struct dns_lookup **ret, const struct hosts *of) MUSTER_MUSTCHECK;
/* Asks again, in addition to the earlier question: a name server that is back answers new questions
 * at once, but old ones only when they are repeated. Does nothing if enough are in progress. */
void dns_lookup_again(struct dns_lookup *l);
/* Readable when there is an answer. */
int dns_lookup_fd(const struct dns_lookup *l);
/* Returns false if there is no answer yet. *ret_error is the same as from addresses_resolve(). */
bool dns_lookup_answer(struct dns_lookup *l, struct addresses *ret, int *ret_error);
/* Never waits; threads in progress end by themselves. */
void dns_lookup_end(struct dns_lookup **lookup);

#endif
