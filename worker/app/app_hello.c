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
static const char queue_slots_rule[] =
    "\"queue_slots\" is like {\"video\":1}: names of queues, each with 1 to 65536 slots";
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
static json_t *member(const struct app_hello *h, const char *key)
{
    json_t *value = json_object_get(h->tree, key);

    return json_is_null(value) ? NULL : value;
}

static const char *read_kinds(struct app_hello *h)
{
    const json_t *kinds = member(h, "kinds");
    size_t count = json_array_size(kinds);

    if (!count || count > KINDS_PER_WORKER)
        return kinds_rule;
    h->kinds = calloc(count, sizeof *h->kinds);
    if (!h->kinds)
        return memory_rule;
    for (size_t i = 0; i < count; i++) {
        struct slice name = text_of(json_array_get(kinds, i));
        uint32_t at = 0;

        if (!name_valid(name) && !slice_is(name, "*"))
            return kinds_rule;
        while (at < h->kind_count && !slice_eq(h->kinds[at], name))
            at++;
        if (at == h->kind_count)
            h->kinds[h->kind_count++] = name;
    }
    qsort(h->kinds, h->kind_count, sizeof *h->kinds, by_name);
    return NULL;
}

static const char *read_queues(struct app_hello *h, const struct app_options *o)
{
    const json_t *queues = member(h, "queues");

    if (queues && (!json_is_array(queues) || json_array_size(queues) > QUEUES_PER_WORKER))
        return queues_rule;
    for (size_t i = 0; i < json_array_size(queues); i++) {
        struct slice name = text_of(json_array_get(queues, i));
        if (!name_valid(name) || !queue_list_put(&h->queues, name, 0))
            return queues_rule;
    }
    if (o->queues->count)
        h->queues = *o->queues;
    else if (!h->queues.count || o->with_default_queue)
        (void)queue_list_put(&h->queues, slice_str("default"), 0);
    return NULL;
}

static bool is_slot_count(const json_t *value)
{
    return json_integer_value(value) >= 1 && json_integer_value(value) <= SLOTS_MAX;
}

/* They add no queue to those of --queue, which is how queues are divided among workers. */
static const char *read_queue_slots(struct app_hello *h, const struct app_options *o)
{
    json_t *value, *map = member(h, "queue_slots");
    const char *key;

    if (map && !json_is_object(map))
        return queue_slots_rule;
    json_object_foreach(map, key, value)
    {
        struct slice name = slice_str(key);
        bool served = !o->queues->count || queue_list_find(&h->queues, name) < h->queues.count;
        if (!name_valid(name) || !is_slot_count(value))
            return queue_slots_rule;
        if (served && !o->queue_slots->count &&
            !queue_list_put(&h->queues, name, (uint32_t)json_integer_value(value)))
            return TOO_MANY_QUEUES;
    }
    return queue_list_merge(&h->queues, o->queue_slots) ? NULL : TOO_MANY_QUEUES;
}

static const char *read_offer(struct app_hello *h, const struct app_options *o)
{
    const json_t *slots = member(h, "slots");
    uint32_t shared = slots ? (uint32_t)json_integer_value(slots) : 1;
    const char *rule;

    if (slots && !is_slot_count(slots))
        return slots_rule;
    if ((rule = read_kinds(h)) || (rule = read_queues(h, o)) || (rule = read_queue_slots(h, o)))
        return rule;
    h->slots = queue_list_slots(&h->queues, o->slots ? o->slots : shared);
    if (queue_list_slots(&h->queues, 0) && h->slots > SLOTS_MAX / o->processes)
        return TOO_MANY_SLOTS;
    for (uint32_t i = 0; i < h->queues.count; i++)
        h->queues.slots[i] *= o->processes;
    return NULL;
}

/* The order of names does not count, since it may differ between processes with the same code. */
static uint64_t hash_of(const struct app_hello *h)
{
    uint64_t hash = h->slots;

    for (uint32_t i = 0; i < h->kind_count; i++)
        hash += hash_bytes(h->kinds[i]);
    for (uint32_t i = 0; i < h->queues.count; i++)
        hash += (3 + 2 * h->queues.slots[i]) * hash_bytes(h->queues.names[i]);
    return hash;
}

const char *app_hello_read(struct slice line, const struct app_options *o, struct app_hello *ret)
{
    const char *token = o->command ? NULL : o->token, *rule;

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
        rule = read_offer(ret, o);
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
