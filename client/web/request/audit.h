/* audit.h: the latest orders and who gave them, in memory, for the web page. The log has all of
 * them. */
#ifndef CLIENT_WEB_REQUEST_AUDIT_H
#define CLIENT_WEB_REQUEST_AUDIT_H

#include "client/web/http/http.h"
#include "proto/json/json.h"

/* Records an order that is about to be carried out. */
void audit_add(const struct request *r);
/* The order is for these jobs, which its body names. */
void audit_set_jobs(const struct request *r, const uint64_t *ids, size_t count);
/* The order has its parameters in this body. */
void audit_set_body(const struct request *r, const json_t *body);
/* The request is over; if it was an order, records how it was answered. */
void audit_end(const struct request *r);

#endif
