/* grant.h: whose token a request uses, and what it can reach. */
#ifndef CLIENT_WEB_AUTH_GRANT_H
#define CLIENT_WEB_AUTH_GRANT_H

#include "client/web/auth/signed_token.h"

struct grant {
    struct token *token; /* a reference; NULL: none */
    uint64_t job;        /* for a watch token: as in struct signed_token; otherwise 0 */
    uint64_t until_unix; /* seconds; 0: as long as the token is valid */
};

void grant_release(struct grant *g);
/* Whether it is still valid. Check this repeatedly for anything that lasts, such as an event
 * stream. */
bool grant_is_valid(const struct grant *g, uint64_t now_unix);
/* Whether it reaches a queue's jobs and statistics. Watch tokens reach their job by its ID
 * instead. */
bool grant_reaches(const struct grant *g, struct slice queue);
/* Whether it reaches a schedule whose jobs go to `queue`. */
bool grant_reaches_schedule(const struct grant *g, struct slice name, struct slice queue);
/* Whether it has no limits, which is necessary for statistics that do not belong to a queue. */
bool grant_is_unrestricted(const struct grant *g);
/* For the log: the token's name, or "this-machine". */
const char *grant_name(const struct grant *g);
/* Creates a watch token for the job's owner. The grant must have a token, and `job` must not be
 * 0. */
void grant_make_watch_token(const struct grant *g, uint64_t job, uint64_t until_unix,
                            char ret[SIGNED_TOKEN_TEXT_BYTES]);

#endif
