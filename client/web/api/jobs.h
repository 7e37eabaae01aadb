/* jobs.h: the search of GET /v1/jobs, for other calls. */
#ifndef CLIENT_WEB_API_JOBS_H
#define CLIENT_WEB_API_JOBS_H

#include "client/lib/client.h"
#include "client/web/http/http.h"

/* Reads the parameters of a search, and limits it to the token's queues. Returns false after
 * answering. */
bool param_search(struct request *r, struct client_search *ret);

#endif
