/* body_limit.h: the largest body of a request, or line of a bulk submit. Unless max-body is set, it
 * follows the brokers' max-payload. */
#ifndef CLIENT_WEB_REQUEST_BODY_LIMIT_H
#define CLIENT_WEB_REQUEST_BODY_LIMIT_H

#include <stdint.h>

struct web;

/* The limit in bytes, by what the brokers have said so far. */
uint64_t body_limit(const struct web *w);
/* The most that the limit can become, whatever the brokers say. */
uint64_t body_limit_ceiling(const struct web *w);
/* Returns 0 if a body of this size is allowed, and otherwise MUSTER_ETOOBIG. While no broker is
 * connected, it returns MUSTER_ENOBROKER for a size that the next one might allow. */
int body_limit_check(const struct web *w, uint64_t bytes);

#endif
