/* grant.h: the token with which a request is authenticated, and the queues and schedules that it
 * gives access to. */
#ifndef CLIENT_WEB_AUTH_GRANT_H
#define CLIENT_WEB_AUTH_GRANT_H

#include "client/web/auth/signed_token.h"

struct grant {
    struct token *token; /* a reference; NULL: none */
    uint64_t job;        /* the job or batch of a watch token; otherwise 0 */
    uint64_t until_unix; /* seconds; 0: as long as the token is valid */
};

void grant_release(struct grant *g);
/* Whether the grant has neither expired nor been revoked. Check this repeatedly for anything that
 * lasts, such as an event stream. */
bool grant_is_valid(const struct grant *g, uint64_t now_unix);
/* Whether the grant gives access to a queue's jobs and statistics. A watch token never does: it is
 * checked against its job's ID instead. */
bool grant_reaches_queue(const struct grant *g, struct slice queue);
/* Whether the grant gives access to the schedule `name`, whose jobs go to `queue`. */
bool grant_reaches_schedule(const struct grant *g, struct slice name, struct slice queue);
/* Whether the grant covers all queues and schedules, which is necessary for statistics that do not
 * belong to a queue. */
bool grant_is_unrestricted(const struct grant *g);
/* Returns the queues of a restricted grant, or NULL for an unrestricted one. For a watch token,
 * they are those of the token that signed it. */
const struct access *grant_queues(const struct grant *g);
/* Returns a name for the log: the token's, "this-machine" on a server without tokens, or
 * "nobody". */
const char *grant_token_name(const struct grant *g);
/* Creates a watch token for the job's owner. The grant must have a token, and `job` must not be
 * 0. */
void grant_make_watch_token(const struct grant *g, uint64_t job, uint64_t until_unix,
                            char ret[SIGNED_TOKEN_TEXT_BYTES]);

#endif
