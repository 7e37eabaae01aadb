/* signed_token.h: credentials that are signed with a token's key and stored nowhere: watch tokens
 * for a single job, meant for the page of the job's owner, and browser sessions. They expire, and
 * become invalid when the token that signed them is revoked. */
#ifndef CLIENT_WEB_AUTH_SIGNED_TOKEN_H
#define CLIENT_WEB_AUTH_SIGNED_TOKEN_H

#include "client/web/auth/tokens.h"

#define PASS_TEXT_BYTES 65 /* 64 of [A-Za-z0-9_-], and NUL */

/* A signature is only valid for its kind. */
enum pass_kind { PASS_WATCH = 'w', PASS_SESSION = 's' };

struct pass {
    uint64_t job;        /* 0 for sessions */
    uint64_t until_unix; /* in seconds */
};

void pass_write(const struct token *by, enum pass_kind kind, const struct pass *pass,
                char ret[PASS_TEXT_BYTES]);
/* Returns the token that signed it, and its content; NULL if it was none of ours. The caller must
 * check whether it has expired. */
struct token *pass_read(const struct tokens *tokens, enum pass_kind kind, struct slice text,
                        struct pass *ret);

#endif
