/* tokens.h: bearer tokens for muster-web's API. A file contains only their hashes, one per line:
 * NAME ROLE HASH [QUEUE-PATTERN...] [schedule=PATTERN...] [+manage-schedules] [+manage-queues].
 *
 * A token is 256 random bits as text. To keep a struct token beyond one turn of the loop, hold a
 * reference, and check whether it was revoked. Each table is used by one thread. */
#ifndef CLIENT_WEB_AUTH_TOKENS_H
#define CLIENT_WEB_AUTH_TOKENS_H

#include "proto/base/err.h"
#include "proto/base/map.h"
#include "proto/base/quota.h"
#include "proto/base/text/text.h"
#include "proto/model/access.h"
#include "proto/model/api_token.h"

#define TOKEN_HASH_BYTES 32
#define TOKENS_MAX       10000 /* limited, since a token is compared with each */
#define TOKEN_VARIABLE   "MUSTER_WEB_ADMIN_TOKEN"

/* In the file; no pattern begins with +. */
#define TOKEN_MANAGES_SCHEDULES "+manage-schedules"
#define TOKEN_MANAGES_QUEUES    "+manage-queues"

enum web_role {
#define ROLE(symbol, name) WEB_ROLE_##symbol,
#include "client/web/auth/roles.def"
    WEB_ROLE_COUNT
};

struct token {
    char name[NAME_MAX_BYTES + 1];
    enum web_role role;
    bool manages_schedules; /* it may put, pause and delete the schedules of applications */
    bool manages_queues;    /* it may pause and limit its queues, and retry and delete their jobs */
    struct access queues, schedules;
    uint8_t hash[TOKEN_HASH_BYTES]; /* SHA-256 of its text */
    uint8_t key[32];                /* signs watch tokens and sessions (signed_token.h) */
    uint32_t number;                /* identifies it in what it signs; need not be unique */
    struct quota orders;            /* limits how many of its orders are logged */
    uint32_t refs;
    bool revoked; /* it was removed from the file, or changed */
};

struct tokens {
    struct strmap by_name;
};

extern const char *const web_role_names[WEB_ROLE_COUNT];

/* Reads a file, which may have no tokens. Returns MUSTER_EINVAL, MUSTER_EIO or MUSTER_ENOMEM, with
 * file, line and error in `why`. */
int tokens_read(const char *path, struct tokens **ret, char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Reads the file, and adds the token of TOKEN_VARIABLE. If that is set, `path` may be NULL. */
int tokens_load(const char *path, struct tokens **ret, char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Returns the value of TOKEN_VARIABLE, or NULL if it is unset or empty. */
const char *token_from_environment(void);
/* Creates the table for servers without tokens, with one nameless token for all requests from this
 * machine. Its secret is kept in `dir`, unless that is NULL. Returns MUSTER_ENOMEM. */
int tokens_new_anonymous(const char *dir, struct tokens **ret) MUSTER_MUSTCHECK;
void tokens_free(struct tokens **tokens);

/* Replaces the tokens with a newer version, and frees *newer. Tokens that are the same in both keep
 * their object; the other old ones are revoked. */
void tokens_replace(struct tokens *tokens, struct tokens **newer);

/* Whether a text begins with TOKEN_PREFIX, and so is meant to be a token. */
bool token_has_secret_prefix(struct slice text);
/* Returns the token with this text, or NULL. The time that this takes does not depend on which
 * token matches. The table keeps the reference. */
struct token *tokens_find(const struct tokens *tokens, struct slice text);

struct token *token_add_ref(struct token *token);
void token_release(struct token *token); /* may be NULL */

void token_hash(struct slice text, uint8_t ret[TOKEN_HASH_BYTES]);
/* Creates the text and hash of a new token. MUSTER_EIO: no random numbers are available. */
int token_generate(char ret_text[TOKEN_TEXT_BYTES],
                   uint8_t ret_hash[TOKEN_HASH_BYTES]) MUSTER_MUSTCHECK;
/* Adds a token to the file, and creates the file if necessary. On an error, nothing changes:
 * MUSTER_EINUSE (the name exists), MUSTER_EINVAL, MUSTER_EIO or MUSTER_ENOMEM, with `why`. */
int tokens_append_to_file(const char *path, const struct token *token, char *why,
                          size_t why_size) MUSTER_MUSTCHECK;

#endif
