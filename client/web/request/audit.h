/* audit.h: the latest orders and who gave them, in memory, for the web page. The log has all of
 * them. */
#ifndef CLIENT_WEB_REQUEST_AUDIT_H
#define CLIENT_WEB_REQUEST_AUDIT_H

#include "client/web/http/http.h"
#include "proto/json/json.h"

/* Records an order that is about to be carried out. */
void audit_record_order(const struct request *r);
/* Adds the jobs that an order's body lists to its record, and logs them. `count` must not be 0. */
void audit_record_job_ids(const struct request *r, const uint64_t *ids, size_t count);
/* Stores an order's body as the parameters in its record, and logs it. */
void audit_record_body(const struct request *r, const json_t *body);
/* Records the HTTP status if the request was an order. Call it when any request ends. */
void audit_record_status(const struct request *r);

#endif
