/* admission.h: applies access.h to the requests of http.h, before their bodies are read. */
#ifndef CLIENT_WEB_REQUEST_ADMISSION_H
#define CLIENT_WEB_REQUEST_ADMISSION_H

#include "client/web/web.h"

/* Reads the tokens file, if there is one. Returns MUSTER_EINVAL, MUSTER_EIO or MUSTER_ENOMEM with
 * `why`. */
int admission_load_tokens(struct web *w, char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Reads the tokens file again. After an error, which is logged, the old tokens remain in use. */
void admission_reload_tokens(struct web *w);
/* Whether the request is still allowed. Check this repeatedly for long-lasting requests. */
bool admission_token_still_valid(const struct request *r);
/* Ends the streams and waiting requests whose tokens have expired or were revoked. */
void admission_end_revoked_requests(struct web *w);
listen_check_fn admission_check_listen_address;

/* Whether r->route may be used; otherwise answers the request. Sets r->grant: handlers must check
 * whatever they find by ID or list with grant_reaches_queue(). Logs orders. */
bool admission_check(struct request *r);
/* Logs that a request was refused. Handlers that refuse it later call this, too. */
void admission_log_refusal(const struct request *r, const char *why);

#endif
