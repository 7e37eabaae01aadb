/* tokens.c: reads the tokens file, and finds the owner of a token. */
#include "client/web/auth/tokens.h"

#include <fcntl.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/os/file.h"
#include "proto/base/text/words.h"
#include "proto/conn/curve.h"
#include "proto/settings/access_file.h"

#define LINE_FORMAT  "expected NAME ROLE HASH [QUEUE-PATTERN...] [schedule=PATTERN...]"
#define SCHEDULE     "schedule="
#define SECRET_BYTES 32
#define SECRET_FILE  "watch-secret"

_Static_assert(TOKEN_TEXT_BYTES == sizeof TOKEN_PREFIX + 2 * SECRET_BYTES, "a token has all bits");

const char *const web_role_names[WEB_ROLE_COUNT] = {
#define ROLE(symbol, name) [WEB_ROLE_##symbol] = (name),
#include "client/web/auth/roles.def"
};

/* ---- one token ---- */

struct token *token_add_ref(struct token *token)
{
    token->refs++;
    return token;
}

void token_release(struct token *token)
{
    if (!token || --token->refs)
        return;
    access_fini(&token->queues);
    access_fini(&token->schedules);
    sodium_memzero(token, sizeof *token);
    free(token);
}

bool token_has_secret_prefix(struct slice text)
{
    const size_t len = strlen(TOKEN_PREFIX);
    return text.len >= len && memcmp(text.data, TOKEN_PREFIX, len) == 0;
}

static struct slice token_name(const struct token *token)
{
    return slice_str(token->name);
}

static bool is_same_token(const struct token *a, const struct token *b)
{
    return a->role == b->role && a->manages_schedules == b->manages_schedules &&
           a->manages_queues == b->manages_queues &&
           memcmp(a->hash, b->hash, sizeof a->hash) == 0 && access_same(&a->queues, &b->queues) &&
           access_same(&a->schedules, &b->schedules);
}

/* Derives the signing key from the token's hash. So it is valid as long as the token, is the same
 * in every muster-web with this file, and need not be stored. */
static void derive_signing_key(struct token *token)
{
    static const uint8_t purpose[] = "muster web signs with this";
    uint8_t made[sizeof token->key + sizeof token->number];
    (void)crypto_generichash(made, sizeof made, purpose, sizeof purpose, token->hash,
                             sizeof token->hash);
    memcpy(token->key, made, sizeof token->key);
    memcpy(&token->number, made + sizeof token->key, sizeof token->number);
    sodium_memzero(made, sizeof made);
}

void token_hash(struct slice text, uint8_t ret[TOKEN_HASH_BYTES])
{
    (void)crypto_hash_sha256(ret, text.data, text.len);
}

int token_generate(char ret_text[TOKEN_TEXT_BYTES], uint8_t ret_hash[TOKEN_HASH_BYTES])
{
    uint8_t secret[SECRET_BYTES];
    if (sodium_init() < 0)
        return MUSTER_EIO;
    randombytes_buf(secret, sizeof secret);
    memcpy(ret_text, TOKEN_PREFIX, strlen(TOKEN_PREFIX));
    (void)sodium_bin2hex(ret_text + strlen(TOKEN_PREFIX), 2 * SECRET_BYTES + 1, secret,
                         sizeof secret);
    token_hash(slice_str(ret_text), ret_hash);
    sodium_memzero(secret, sizeof secret);
    return 0;
}

/* ---- the file ---- */

struct reader {
    struct access_file file;
    struct tokens *tokens;
    struct strmap by_hash;
};

static int parse_token_scope(struct access_file *f, struct slice line, struct token *token)
{
    struct patterns queues = {.count = 0}, schedules = {.count = 0};
    const size_t before = strlen(SCHEDULE);
    for (struct slice word; (word = word_take(&line)).len;) {
        bool *right = slice_is(word, TOKEN_MANAGES_SCHEDULES) ? &token->manages_schedules
                      : slice_is(word, TOKEN_MANAGES_QUEUES)  ? &token->manages_queues
                                                              : NULL;
        if (right) {
            if (token->role == WEB_ROLE_READ)
                return access_file_refuse(f, "%s: %.*s requires the submit role", token->name,
                                          SLICE_FMT(word));
            *right = true;
            continue;
        }
        bool schedule = word.len > before && memcmp(word.data, SCHEDULE, before) == 0;
        int error = schedule
                        ? access_file_add_pattern(f, "schedule",
                                                  slice_of(word.data + before, word.len - before),
                                                  &schedules)
                        : access_file_add_pattern(f, "queue", word, &queues);
        if (error)
            return error;
    }
    int error = access_set(&token->queues, queues.each, queues.count);
    return error ? error : access_set(&token->schedules, schedules.each, schedules.count);
}

static int parse_token_line(struct reader *r, struct slice line, struct token *token)
{
    struct access_file *f = &r->file;
    struct slice name = word_take(&line), role = word_take(&line), hash = word_take(&line);
    if (!name_valid(name))
        return access_file_refuse(f,
                                  "a name must be 1 to %d characters from [A-Za-z0-9._:/-], "
                                  "starting with a letter or digit; " LINE_FORMAT,
                                  NAME_MAX_BYTES);
    memcpy(token->name, name.data, name.len);
    if (!role.len || !hash.len)
        return access_file_refuse(f, "%s: the %s is missing; " LINE_FORMAT, token->name,
                                  role.len ? "hash" : "role");
    int which = access_file_parse_role_index(f, role, web_role_names, WEB_ROLE_COUNT);
    if (which < 0)
        return which;
    token->role = (enum web_role)which;
    if (token_has_secret_prefix(hash))
        return access_file_refuse(f,
                                  "%s: expected the token's hash, not the token itself; compute it "
                                  "with `printf %%s TOKEN | sha256sum`",
                                  token->name);
    if (curve_parse(hash, token->hash))
        return access_file_refuse(f, "%s: the hash must be 64 hex digits", token->name);
    if (strmap_get(&r->tokens->by_name, name))
        return access_file_refuse(f, "duplicate token name %s", token->name);
    const struct token *other = strmap_get(&r->by_hash, slice_of(token->hash, sizeof token->hash));
    if (other)
        return access_file_refuse(f, "token %s has the same hash as token %s", token->name,
                                  other->name);
    if (r->tokens->by_name.count == TOKENS_MAX)
        return access_file_refuse(f, "too many tokens (the maximum is %d)", TOKENS_MAX);
    derive_signing_key(token);
    return parse_token_scope(f, line, token);
}

static int add_token_from_line(struct reader *r, struct slice line)
{
    struct token *token = calloc(1, sizeof *token);
    if (!token)
        return MUSTER_ENOMEM;
    token->refs = 1;
    int error = parse_token_line(r, line, token);
    if (!error)
        error = strmap_put(&r->by_hash, slice_of(token->hash, sizeof token->hash), token);
    if (!error)
        error = strmap_put(&r->tokens->by_name, token_name(token), token);
    if (error)
        token_release(token);
    return error;
}

static int check_file_is_private(struct access_file *f)
{
    struct stat info;
    if (stat(f->path, &info) || !(info.st_mode & S_IRWXO))
        return 0;
    (void)snprintf(
        f->why, f->why_size,
        "the tokens file %s is accessible to every user on this machine; run `chmod 600 %s`",
        f->path, f->path);
    return MUSTER_EINVAL;
}

int tokens_read(const char *path, struct tokens **ret, char *why, size_t why_size)
{
    struct reader r = {.tokens = calloc(1, sizeof *r.tokens)};
    struct slice line;
    int error = access_file_load(&r.file, path, why, why_size);
    if (!error)
        error = check_file_is_private(&r.file);
    if (!r.tokens || sodium_init() < 0)
        error = MUSTER_ENOMEM;
    while (!error && access_file_next_line(&r.file, &line, &error))
        error = add_token_from_line(&r, line);
    if (!error && r.tokens->by_name.count)
        error = access_file_check_final_newline(&r.file);
    access_file_wipe_and_free(&r.file);
    strmap_fini(&r.by_hash);
    if (error == MUSTER_ENOMEM)
        (void)snprintf(why, why_size, "%s: out of memory", path);
    if (error)
        tokens_free(&r.tokens);
    *ret = r.tokens;
    return error;
}

/* Replaces the secret with the one in the directory, or stores it there. Errors only mean that
 * watch tokens end with this process; the history reports a directory that cannot be written. */
static void load_or_save_secret(const char *dir, uint8_t secret[TOKEN_HASH_BYTES])
{
    char path[PATH_MAX];
    uint8_t kept[TOKEN_HASH_BYTES];
    (void)!file_make_data_directory(dir);
    (void)snprintf(path, sizeof path, "%s/" SECRET_FILE, dir);
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return;
    if (pread(fd, kept, sizeof kept, 0) == (ssize_t)sizeof kept)
        memcpy(secret, kept, sizeof kept);
    else
        (void)!pwrite(fd, secret, sizeof kept, 0);
    (void)close(fd);
}

/* Adds a token with the role operate that is in no file. Creates the table if *tokens is NULL, and
 * frees it after an error. */
static int add_operator(struct tokens **tokens, const char *name,
                        const uint8_t hash[TOKEN_HASH_BYTES])
{
    struct token *token = malloc(sizeof *token);
    *tokens = *tokens ? *tokens : calloc(1, sizeof **tokens);
    if (*tokens && token && sodium_init() >= 0) {
        *token = (struct token){.role = WEB_ROLE_OPERATE, .refs = 1};
        (void)snprintf(token->name, sizeof token->name, "%s", name);
        memcpy(token->hash, hash, sizeof token->hash);
        derive_signing_key(token);
        if (strmap_put(&(*tokens)->by_name, token_name(token), token) == 0)
            return 0;
    }
    free(token);
    tokens_free(tokens);
    return MUSTER_ENOMEM;
}

int tokens_new_anonymous(const char *dir, struct tokens **ret)
{
    uint8_t secret[TOKEN_HASH_BYTES];
    *ret = NULL;
    if (sodium_init() < 0)
        return MUSTER_ENOMEM;
    randombytes_buf(secret, sizeof secret);
    if (dir)
        load_or_save_secret(dir, secret);
    return add_operator(ret, "", secret);
}

/* ---- the table ---- */

void tokens_free(struct tokens **tokens)
{
    if (!*tokens)
        return;
    size_t cursor = 0;
    for (struct token *token; (token = strmap_next(&(*tokens)->by_name, &cursor));)
        token_release(token);
    strmap_fini(&(*tokens)->by_name);
    free(*tokens);
    *tokens = NULL;
}

void tokens_replace(struct tokens *tokens, struct tokens **newer)
{
    struct strmap *next = &(*newer)->by_name;
    size_t cursor = 0;
    for (struct token *old; (old = strmap_next(&tokens->by_name, &cursor));) {
        struct token *other = strmap_get(next, token_name(old));
        if (!other || !is_same_token(old, other)) {
            old->revoked = true;
            token_release(old);
            continue;
        }
        (void)strmap_remove(next, token_name(other));
        (void)strmap_put(next, token_name(old), old); /* cannot fail: the removal made room */
        token_release(other);
    }
    strmap_fini(&tokens->by_name);
    *tokens = **newer;
    free(*newer);
    *newer = NULL;
}

/* Whether the text is the prefix and 64 hex digits. Only such tokens are accepted, since a weaker
 * one could be guessed from its unsalted hash. */
static bool is_well_formed_token(struct slice text)
{
    const size_t before = strlen(TOKEN_PREFIX);
    uint8_t secret[SECRET_BYTES];
    bool is = text.len == TOKEN_TEXT_BYTES - 1 && token_has_secret_prefix(text) &&
              curve_parse(slice_of(text.data + before, text.len - before), secret) == 0;
    sodium_memzero(secret, sizeof secret);
    return is;
}

struct token *tokens_find(const struct tokens *tokens, struct slice text)
{
    uint8_t hash[TOKEN_HASH_BYTES];
    struct token *found = NULL;
    size_t cursor = 0;
    if (!is_well_formed_token(text))
        return NULL;
    token_hash(text, hash);
    for (struct token *token; (token = strmap_next(&tokens->by_name, &cursor));)
        if (sodium_memcmp(token->hash, hash, sizeof hash) == 0)
            found = token;
    return found;
}

/* ---- the token in the environment ---- */

const char *token_from_environment(void)
{
    const char *text = getenv(TOKEN_VARIABLE);
    return text && *text ? text : NULL;
}

int tokens_load(const char *path, struct tokens **ret, char *why, size_t why_size)
{
    uint8_t hash[TOKEN_HASH_BYTES];
    if (!token_from_environment())
        return tokens_read(path, ret, why, why_size);
    struct slice text = blanks_trim(slice_str(token_from_environment()));
    if (!is_well_formed_token(text)) {
        (void)snprintf(
            why, why_size,
            "%s is not a valid token; generate one with `echo %s$(openssl rand -hex 32)`",
            TOKEN_VARIABLE, TOKEN_PREFIX);
        return MUSTER_EINVAL;
    }
    *ret = NULL;
    int error = path ? tokens_read(path, ret, why, why_size) : 0;
    if (error || (path && tokens_find(*ret, text)))
        return error;
    token_hash(text, hash);
    return add_operator(ret, "$" TOKEN_VARIABLE, hash); /* No name in the file begins with $. */
}
