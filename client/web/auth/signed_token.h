/* signed_token.h: credentials that are signed with a token's key and stored nowhere: watch tokens
 * for a single job or batch, meant for the page of its owner, and browser sessions. They expire,
 * and become invalid when the token that signed them is revoked. */
#ifndef CLIENT_WEB_AUTH_SIGNED_TOKEN_H
#define CLIENT_WEB_AUTH_SIGNED_TOKEN_H

#include "client/web/auth/tokens.h"

#define SIGNED_TOKEN_TEXT_BYTES 65 /* 64 of [A-Za-z0-9_-], and NUL */

/* A signature is only valid for its kind. */
enum signed_token_kind { SIGNED_TOKEN_WATCH = 'w', SIGNED_TOKEN_SESSION = 's' };

struct signed_token {
    uint64_t job;        /* a job's ID, or signed_token_hash_batch_name(); 0 for sessions */
    uint64_t until_unix; /* in seconds */
};

/* The number that stands for a batch in watch tokens; never 0. It depends on the signer's key, so
 * nobody can find a name that has the number of another batch or of a job. */
uint64_t signed_token_hash_batch_name(const struct token *signer, struct slice name);
void signed_token_write(const struct token *signer, enum signed_token_kind kind,
                        const struct signed_token *content, char ret[SIGNED_TOKEN_TEXT_BYTES]);
/* Whether `text` is as long as a signed token. That says nothing about its validity. */
bool signed_token_has_right_length(struct slice text);
/* Returns the token whose key signed `text`, and sets *ret to the content. Returns NULL if the
 * signature is not valid. The caller must check whether it has expired. */
struct token *signed_token_verify(const struct tokens *tokens, enum signed_token_kind kind,
                                  struct slice text, struct signed_token *ret);

#endif
