/* params.h: parses and checks the parameters of requests. If a function returns false, it has
 * already answered the request with an error. */
#ifndef CLIENT_WEB_HTTP_PARAMS_H
#define CLIENT_WEB_HTTP_PARAMS_H

#include "client/web/http/http.h"
#include "muster/client.h"

/* Parses `text` as a job's ID. `what` names its origin in the error message. */
bool param_parse_job_id(struct request *r, const char *what, const char *text, uint64_t *ret);
/* Parses ?before=, a job's ID that selects older jobs. *ret is unchanged if it is missing. */
bool param_parse_before(struct request *r, uint64_t *ret);
/* Parses the job's ID in the path. */
bool param_parse_path_id(struct request *r, uint64_t *ret);
/* Checks the {NAME} in the path. `what` describes it in the error message, such as "a queue's
 * name". */
bool param_check_path_name(struct request *r, const char *what);
/* Parses an integer from `least` to `most`. *ret is unchanged if the parameter is missing. */
bool param_number(struct request *r, const char *name, uint64_t least, uint64_t most,
                  uint64_t *ret);
/* Parses true, false, 1 or 0. *ret is unchanged if the parameter is missing. */
bool param_flag(struct request *r, const char *name, bool *ret);
/* Parses a duration such as "30s". *ret_ms is unchanged if the parameter is missing. */
bool param_duration(struct request *r, const char *name, uint64_t most_ms, uint64_t *ret_ms);
/* Parses a time such as 2026-11-22T09:15:00Z. *ret_unix_ms is unchanged if the parameter is
 * missing. */
bool param_time(struct request *r, const char *name, uint64_t *ret_unix_ms);
/* Checks a name, such as a queue's. *ret borrows it from the request, or is NULL if it is
 * missing. */
bool param_name(struct request *r, const char *name, const char **ret);
/* Like param_name(), for the name of a batch, or a prefix followed by *. */
bool param_batch_pattern(struct request *r, const char *name, const char **ret);
/* Like param_name(), for the name of a group or another key of a job. */
bool param_parse_key_string(struct request *r, const char *name, const char **ret);
/* Parses ?state=, ?queue= and ?kind= into a filter, which borrows from the request. */
bool param_job_filter(struct request *r, struct muster_filter *ret);
/* Parses ?failing= as the least number of failures that listed jobs must have: 1 if it is true,
 * otherwise 0. */
bool param_failing_flag(struct request *r, uint32_t *ret);

#endif
