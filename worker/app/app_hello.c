/* app_hello.c: reads and checks a hello. */
#include "worker/app/app_hello.h"

#include <stdlib.h>

#include "proto/base/limits.h"
#include "proto/base/map.h"
#include "proto/base/text/encoding_detect.h"
#include "proto/base/text/text.h"
#include "proto/json/json.h"

static const char hello_rule[] = "the first line is like {\"hello\":1,\"kinds\":[\"email.send\"]}";
static const char version_rule[] = "this worker only knows \"hello\":1; update muster-worker";
static const char token_rule[] = "the token is not the worker's MUSTER_CHANNEL_TOKEN";
static const char slots_rule[] = "\"slots\" is a number from 1 to 65536";
static const char kinds_rule[] = "\"kinds\" is a list of 1 to 1024 names, each " NAME_RULE;
static const char queues_rule[] = "\"queues\" is a list of up to 256 names, each " NAME_RULE;
static const char memory_rule[] = "out of memory";

static struct slice text_of(const json_t *value)
{
    return slice_of(json_string_value(value), json_string_length(value));
}

/* The time that this takes does not tell how much of the token was right. */
static bool is_token(struct slice given, struct slice token)
{
    unsigned differs = given.len != token.len;

    for (size_t i = 0; i < given.len; i++)
        differs |= given.data[i] ^ token.data[i % token.len];
    return !differs;
}

static int by_name(const void *left, const void *right)
{
    const struct slice *a = left, *b = right;

    return a->len != b->len ? (a->len < b->len ? -1 : 1) : memcmp(a->data, b->data, a->len);
}

/* Null is the same as an absent key. */
static const json_t *member(const struct app_hello *h, const char *key)
{
    const json_t *value = json_object_get(h->tree, key);

    return json_is_null(value) ? NULL : value;
}

/* Copies the names, each once, and returns false if one is not valid. */
static bool read_names(const json_t *list, bool wildcard, struct slice *names, uint32_t *count)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        struct slice name = text_of(json_array_get(list, i));
        uint32_t at = 0;

        if (!name_valid(name) && !(wildcard && slice_is(name, "*")))
            return false;
        while (at < *count && !slice_eq(names[at], name))
            at++;
        if (at == *count)
            names[(*count)++] = name;
    }
    return true;
}

static const char *read_offer(struct app_hello *h)
{
    const json_t *slots = member(h, "slots"), *kinds = member(h, "kinds");
    const json_t *queues = member(h, "queues");
    size_t kind_count = json_array_size(kinds), queue_count = json_array_size(queues);

    if (slots && (json_integer_value(slots) < 1 || json_integer_value(slots) > SLOTS_MAX))
        return slots_rule;
    h->slots = slots ? (uint32_t)json_integer_value(slots) : 1;
    if (!kind_count || kind_count > KINDS_PER_WORKER)
        return kinds_rule;
    if (queues && (!json_is_array(queues) || queue_count > QUEUES_PER_WORKER))
        return queues_rule;
    h->kinds = calloc(kind_count + queue_count + 1, sizeof *h->kinds);
    if (!h->kinds)
        return memory_rule;
    h->queues = h->kinds + kind_count;
    if (!read_names(kinds, true, h->kinds, &h->kind_count))
        return kinds_rule;
    if (!read_names(queues, false, h->queues, &h->queue_count))
        return queues_rule;
    if (!h->queue_count)
        h->queues[h->queue_count++] = slice_str("default");
    qsort(h->kinds, h->kind_count, sizeof *h->kinds, by_name);
    return NULL;
}

/* The order of names does not count, since it may differ between processes with the same code. */
static uint64_t hash_of(const struct app_hello *h)
{
    uint64_t hash = h->slots;

    for (uint32_t i = 0; i < h->kind_count; i++)
        hash += hash_bytes(h->kinds[i]);
    for (uint32_t i = 0; i < h->queue_count; i++)
        hash += 3 * hash_bytes(h->queues[i]);
    return hash;
}

const char *app_hello_read(struct slice line, const char *token, struct app_hello *ret)
{
    const char *rule;

    (void)encoding_begin(&line);
    *ret = (struct app_hello){0};
    (void)json_load(line, 0, &ret->tree, NULL);
    if (!json_is_integer(member(ret, "hello")))
        rule = hello_rule;
    else if (token && !is_token(text_of(member(ret, "token")), slice_str(token)))
        rule = token_rule;
    else if (json_integer_value(member(ret, "hello")) != 1)
        rule = version_rule;
    else
        rule = read_offer(ret);
    if (rule)
        app_hello_fini(ret);
    else
        ret->hash = hash_of(ret);
    return rule;
}

void app_hello_fini(struct app_hello *h)
{
    json_decref(h->tree);
    free(h->kinds);
    *h = (struct app_hello){0};
}

static bool lists(const struct app_hello *h, struct slice kind)
{
    return h->kind_count && bsearch(&kind, h->kinds, h->kind_count, sizeof kind, by_name);
}

bool app_hello_has_kind(const struct app_hello *h, struct slice kind)
{
    return lists(h, kind) || lists(h, slice_str("*"));
}
