/* keyring.c: reads the keys file, and finds keys by their public key. */
#include "broker/net/keyring.h"

#include <stdio.h>
#include <stdlib.h>

#include "proto/base/map.h"
#include "proto/base/text/words.h"
#include "proto/conn/curve.h"
#include "proto/settings/access_file.h"

struct keyring {
    struct strmap by_key; /* struct principal by its public key */
    size_t revoked;       /* number of revoked ones, which are kept for their names */
};

struct principal principal_anyone = {.name = "", .roles = (1u << ROLE_COUNT) - 1};

static const char *const role_names[ROLE_COUNT] = {
#define ROLE(symbol, name, listeners) [AS_##symbol] = (name),
#include "broker/net/role.def"
};
static const unsigned role_listeners[ROLE_COUNT] = {
#define ROLE(symbol, name, listeners) [AS_##symbol] = (listeners),
#include "broker/net/role.def"
};

const char *principal_role(const struct principal *key)
{
    for (int role = 0; role < ROLE_COUNT; role++)
        if (key->roles == 1u << role)
            return role_names[role];
    return "";
}

bool principal_may_connect(const struct principal *key, enum listener listener)
{
    if (listener == LISTENER_FEED && !access_is_whole(&key->access))
        return false;
    for (int role = 0; role < ROLE_COUNT; role++)
        if (key->roles >> role & 1u && role_listeners[role] & (unsigned)listener)
            return true;
    return false;
}

/* ---- one key ---- */

static struct slice bytes_of(const struct principal *key)
{
    return slice_of(key->public_key, sizeof key->public_key);
}

static void principal_free(struct principal *key)
{
    if (!key)
        return;
    access_fini(&key->access);
    free(key);
}

static bool same(const struct principal *a, const struct principal *b)
{
    return strcmp(a->name, b->name) == 0 && a->roles == b->roles &&
           access_same(&a->access, &b->access);
}

/* ---- the file ---- */

static int take_patterns(struct access_file *f, struct slice line, struct principal *key)
{
    struct patterns patterns = {.count = 0};
    for (struct slice word; (word = word_take(&line)).len;) {
        int error = access_file_add_pattern(f, "queue", word, &patterns);
        if (error)
            return error;
    }
    return access_set(&key->access, patterns.each, patterns.count);
}

static int take_key(struct keyring *keys, struct access_file *f, struct slice line,
                    struct principal *key)
{
    struct slice name = word_take(&line);
    if (!name_valid(name))
        return access_file_refuse(
            f,
            "a name must be 1 to %d characters from [A-Za-z0-9._:/-], starting with a letter or "
            "digit; expected NAME ROLE PUBLIC-KEY [QUEUE-PATTERN...]",
            NAME_MAX_BYTES);
    memcpy(key->name, name.data, name.len);
    struct slice role = word_take(&line), public_key = word_take(&line);
    if (!role.len || !public_key.len)
        return access_file_refuse(
            f, "%s: the %s is missing; expected NAME ROLE PUBLIC-KEY [QUEUE-PATTERN...]", key->name,
            role.len ? "public key" : "role");
    int which = access_file_parse_role_index(f, role, role_names, ROLE_COUNT);
    if (which < 0)
        return which;
    key->roles = (uint8_t)(1u << which);
    if (curve_parse(public_key, key->public_key))
        return access_file_refuse(f, "%s: the public key must be 64 hex digits", key->name);
    const struct principal *other = keyring_find(keys, key->public_key);
    if (other)
        return access_file_refuse(f, "%s has the same public key as %s above", key->name,
                                  other->name);
    memcpy(&key->access.owner, key->public_key, sizeof key->access.owner);
    key->access.owner |= 1; /* 0 means no key */
    return take_patterns(f, line, key);
}

static int take_line(struct keyring *keys, struct access_file *f, struct slice line)
{
    static uint32_t last_number;
    struct principal *key = calloc(1, sizeof *key);
    int error = key ? take_key(keys, f, line, key) : MUSTER_ENOMEM;
    if (key)
        key->number = ++last_number & INT32_MAX;
    if (!error)
        error = strmap_put(&keys->by_key, bytes_of(key), key);
    if (error)
        principal_free(key);
    return error;
}

int keyring_read(const char *path, struct keyring **ret, char *why, size_t why_size)
{
    struct keyring *keys = calloc(1, sizeof *keys);
    struct access_file file;
    struct slice line;
    int error = access_file_load(&file, path, why, why_size);
    if (!keys)
        error = MUSTER_ENOMEM;
    while (!error && access_file_next_line(&file, &line, &error))
        error = take_line(keys, &file, line);
    if (!error && keyring_count(keys))
        error = access_file_check_final_newline(&file);
    access_file_wipe_and_free(&file);
    if (error == MUSTER_ENOMEM)
        (void)snprintf(why, why_size, "%s: out of memory", path);
    if (error)
        keyring_free(&keys);
    *ret = keys;
    return error;
}

/* ---- the table ---- */

void keyring_free(struct keyring **keys)
{
    if (!*keys)
        return;
    size_t cursor = 0;
    for (struct principal *key; (key = strmap_next(&(*keys)->by_key, &cursor));)
        principal_free(key);
    strmap_fini(&(*keys)->by_key);
    free(*keys);
    *keys = NULL;
}

size_t keyring_count(const struct keyring *keys)
{
    return keys->by_key.count - keys->revoked;
}

/* Multiplying by the key's hash ties the permissions to this key. */
static uint64_t principal_digest(const struct principal *key)
{
    uint64_t queues = 0;
    for (uint32_t i = 0; i < key->access.count; i++)
        queues += hash_bytes(key->access.patterns[i]);
    uint64_t digest = hash_bytes(slice_str(key->name));
    digest = 31 * digest + hash_bytes(slice_str(principal_role(key)));
    digest = 31 * digest + queues;
    return digest * (hash_bytes(bytes_of(key)) | 1);
}

uint64_t keyring_digest(const struct keyring *keys)
{
    uint64_t sum = 0;
    size_t cursor = 0;
    for (const struct principal *key; (key = strmap_next(&keys->by_key, &cursor));)
        if (key->roles)
            sum += principal_digest(key);
    return sum;
}

struct principal *keyring_find(const struct keyring *keys, const uint8_t public_key[32])
{
    return strmap_get(&keys->by_key, slice_of(public_key, 32));
}

struct principal *keyring_of_user(const struct keyring *keys, const char *user_id)
{
    uint8_t public_key[CURVE_KEY_BYTES];
    if (!user_id || curve_parse(slice_str(user_id), public_key))
        return NULL;
    return keyring_find(keys, public_key);
}

/* Revokes a key, but keeps its name for the log. */
static void keep_name(struct keyring *keys, struct principal *key)
{
    key->roles = 0;
    if (strmap_put(&keys->by_key, bytes_of(key), key))
        principal_free(key);
    else
        keys->revoked++;
}

void keyring_replace(struct keyring *keys, struct keyring **newer,
                     void (*gone)(void *user, struct principal *key), void *user)
{
    struct strmap *next = &(*newer)->by_key;
    size_t cursor = 0;
    for (struct principal *key; (key = strmap_next(&keys->by_key, &cursor));) {
        struct principal *twin = strmap_get(next, bytes_of(key));
        key->stays = twin && same(key, twin);
        if (!key->stays) {
            if (key->roles)
                gone(user, key);
            continue;
        }
        (void)strmap_remove(next, bytes_of(twin));
        (void)strmap_put(next, bytes_of(key), key); /* the old entry has made room */
        principal_free(twin);
    }
    cursor = 0;
    for (struct principal *key; (key = strmap_next(&keys->by_key, &cursor));) {
        if (key->stays)
            continue;
        if (strmap_get(next, bytes_of(key)))
            principal_free(key);
        else
            keep_name(*newer, key);
    }
    strmap_fini(&keys->by_key);
    *keys = **newer;
    free(*newer);
    *newer = NULL;
}
