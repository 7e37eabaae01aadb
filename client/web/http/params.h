/* params.h: checked parameters of requests. If a function returns false, it has answered with a
 * problem. */
#ifndef CLIENT_WEB_HTTP_PARAMS_H
#define CLIENT_WEB_HTTP_PARAMS_H

#include "client/web/http/http.h"
#include "muster/client.h"

/* A job's ID; `what` says where it comes from. */
bool param_id(struct request *r, const char *what, const char *text, uint64_t *ret);
/* `before`: only jobs older than this one; unchanged if missing. */
bool param_before(struct request *r, uint64_t *ret);
/* The path's {ID}. */
bool param_path_id(struct request *r, uint64_t *ret);
/* The path's {NAME}, of a queue or schedule. */
bool param_path_name(struct request *r, const char *what);
/* An integer; unchanged if the parameter is missing. */
bool param_number(struct request *r, const char *name, uint64_t least, uint64_t most,
                  uint64_t *ret);
/* true, false, 1 or 0; unchanged if missing. */
bool param_flag(struct request *r, const char *name, bool *ret);
/* A duration such as "30s"; unchanged if missing. */
bool param_duration(struct request *r, const char *name, uint64_t most_ms, uint64_t *ret_ms);
/* A time such as 2026-11-22T09:15:00Z; unchanged if missing. */
bool param_time(struct request *r, const char *name, uint64_t *ret_unix_ms);
/* A name such as a queue's; NULL if missing. */
bool param_name(struct request *r, const char *name, const char **ret);
/* The name of a batch, or its beginning and a *; NULL if missing. */
bool param_batch(struct request *r, const char *name, const char **ret);
/* The name of a group, or another key of a job; NULL if missing. */
bool param_key(struct request *r, const char *name, const char **ret);
/* `state`, `queue` and `kind`. */
bool param_filter(struct request *r, struct muster_filter *ret);
/* failing=true, as the least number of failures for LIST. */
bool param_failing(struct request *r, uint32_t *ret);

#endif
