/* app_hello.c: parses and checks the first line of a process, and merges it with the worker's
 * options. */
#include "worker/app/app_hello.h"

#include <limits.h>
#include <stdlib.h>

#include "proto/base/limits.h"
#include "proto/base/map.h"
#include "proto/base/text/encoding_detect.h"
#include "proto/base/text/text.h"
#include "proto/json/json.h"
#include "worker/app/start_marks.h"

static const char hello_rule[] =
    "the first line must look like {\"hello\":1,\"kinds\":[\"email.send\"]}";
static const char version_rule[] = "this worker only supports \"hello\":1; update muster-worker";
static const char token_rule[] = "the token does not match the worker's MUSTER_CHANNEL_TOKEN";
static const char slots_rule[] = "\"slots\" must be a number from 1 to 65536";
static const char kinds_rule[] = "\"kinds\" must be a list of 1 to 1024 names, each " NAME_RULE;
static const char queues_rule[] = "\"queues\" must be a list of up to 256 names, each " NAME_RULE;
static const char queue_slots_rule[] =
    "\"queue_slots\" must map queue names to 1 to 65536 slots, as in {\"video\":1}";
static const char weights_rule[] =
    "\"weights\" must map names in \"queues\" to weights from 1 to 1000000, as in {\"mail\":3}";
static const char strict_rule[] = "\"strict\" must be true or false";
static const char drain_rule[] =
    "\"drain_timeout\" must be a duration from 1ms to 3650d, such as \"2h\"";
static const char silence_rule[] =
    "\"max_silence\" must be a duration from 1ms to 1h, such as \"5m\"";
static const char max_silence_floor_rule[] =
    "\"max_silence_floor\" must be a duration from 1ms to 1h, such as \"90s\"";
static const char stop_rule[] =
    "\"stop_timeout\" must be a duration from 1ms to 1h, such as \"30s\"";
static const char marks_rule[] =
    "\"start_marks\" must look like {\"fd\":20,\"key\":KEY}, where KEY is a string of 32 bytes";
static const char memory_rule[] = "out of memory";

static struct slice json_string_slice(const json_t *value)
{
    return slice_of(json_string_value(value), json_string_length(value));
}

/* Compares in constant time, so that the timing does not reveal how much of the token was right. */
static bool token_matches(struct slice given, struct slice token)
{
    unsigned differs = given.len != token.len;

    for (size_t i = 0; i < given.len; i++)
        differs |= given.data[i] ^ token.data[i % token.len];
    return !differs;
}

static int compare_names(const void *left, const void *right)
{
    const struct slice *a = left, *b = right;

    return a->len != b->len ? (a->len < b->len ? -1 : 1) : memcmp(a->data, b->data, a->len);
}

/* Returns the value of a key of the hello, or NULL. A JSON null counts as an absent key. */
static json_t *get_hello_field(const struct app_hello *h, const char *key)
{
    json_t *value = json_object_get(h->tree, key);

    return json_is_null(value) ? NULL : value;
}

static const char *parse_kinds(struct app_hello *h)
{
    const json_t *kinds = get_hello_field(h, "kinds");
    size_t count = json_array_size(kinds);

    if (!count || count > KINDS_PER_WORKER)
        return kinds_rule;
    h->kinds = calloc(count, sizeof *h->kinds);
    if (!h->kinds)
        return memory_rule;
    for (size_t i = 0; i < count; i++) {
        struct slice name = json_string_slice(json_array_get(kinds, i));
        uint32_t at = 0;

        if (!name_valid(name) && !slice_is(name, "*"))
            return kinds_rule;
        while (at < h->kind_count && !slice_eq(h->kinds[at], name))
            at++;
        if (at == h->kind_count)
            h->kinds[h->kind_count++] = name;
    }
    qsort(h->kinds, h->kind_count, sizeof *h->kinds, compare_names);
    return NULL;
}

static bool parse_weights(struct queue_list *queues, json_t *weights)
{
    const char *key;
    json_t *value;

    json_object_foreach(weights, key, value)
    {
        uint32_t at = queue_list_index_of(queues, slice_str(key));
        json_int_t weight = json_integer_value(value);
        if (at == queues->count || weight < 1 || weight > WEIGHT_MAX)
            return false;
        queues->weights[at] = (uint32_t)weight;
    }
    return json_is_object(weights);
}

/* A hello with "weights" or "strict" says exactly what it serves, so --with-default-queue adds
 * nothing to it. */
static const char *parse_queues(struct app_hello *h, const struct app_options *o)
{
    const json_t *queues = get_hello_field(h, "queues"), *strict = get_hello_field(h, "strict");
    json_t *weights = get_hello_field(h, "weights");

    if (queues && (!json_is_array(queues) || json_array_size(queues) > QUEUES_PER_WORKER))
        return queues_rule;
    for (size_t i = 0; i < json_array_size(queues); i++) {
        struct slice name = json_string_slice(json_array_get(queues, i));
        if (!name_valid(name) || !queue_list_put(&h->queues, name, 0))
            return queues_rule;
    }
    if (!h->queues.count || (o->with_default_queue && !weights && !strict))
        (void)queue_list_put(&h->queues, slice_str("default"), 0);
    if (weights && !parse_weights(&h->queues, weights))
        return weights_rule;
    if (strict && !json_is_boolean(strict))
        return strict_rule;
    if (o->queues->count)
        h->queues = *o->queues;
    h->strict = json_is_true(strict) && !o->queues->count;
    return NULL;
}

static bool is_slot_count(const json_t *value)
{
    return json_integer_value(value) >= 1 && json_integer_value(value) <= SLOTS_MAX;
}

/* With --queue, "queue_slots" cannot add other queues, because --queue is how an operator divides
 * the queues among workers. */
static const char *parse_queue_slots(struct app_hello *h, const struct app_options *o)
{
    json_t *value, *map = get_hello_field(h, "queue_slots");
    const char *key;

    if (map && !json_is_object(map))
        return queue_slots_rule;
    json_object_foreach(map, key, value)
    {
        struct slice name = slice_str(key);
        bool served = !o->queues->count || queue_list_index_of(&h->queues, name) < h->queues.count;
        if (!name_valid(name) || !is_slot_count(value))
            return queue_slots_rule;
        if (served && !o->queue_slots->count &&
            !queue_list_put(&h->queues, name, (uint32_t)json_integer_value(value)))
            return TOO_MANY_QUEUES;
    }
    return queue_list_merge(&h->queues, o->queue_slots) ? NULL : TOO_MANY_QUEUES;
}

/* Returns false if the key is present, but is not a duration from 1 ms to `max_ms`. */
static bool parse_duration(const struct app_hello *h, const char *key, uint64_t max_ms,
                           uint64_t *ret_ms)
{
    const json_t *value = get_hello_field(h, key);
    const char *text = json_string_value(value);

    if (!value)
        return true;
    if (!text || duration_parse(text, ret_ms))
        return false;
    return *ret_ms && *ret_ms <= max_ms;
}

static const char *parse_timeouts(struct app_hello *h)
{
    if (!parse_duration(h, "drain_timeout", DELAY_MAX_MS, &h->drain_ms))
        return drain_rule;
    if (!parse_duration(h, "stop_timeout", APP_STOP_MAX_MS, &h->stop_ms))
        return stop_rule;
    if (!parse_duration(h, "max_silence", MAX_SILENCE_MAX_MS, &h->max_silence_ms))
        return silence_rule;
    if (!parse_duration(h, "max_silence_floor", MAX_SILENCE_MAX_MS, &h->max_silence_floor_ms))
        return max_silence_floor_rule;
    return NULL;
}

static const char *parse_start_marks(struct app_hello *h)
{
    const json_t *marks = get_hello_field(h, "start_marks"), *fd = json_object_get(marks, "fd");

    if (!marks)
        return NULL;
    if (!json_is_integer(fd) || json_integer_value(fd) < 0 || json_integer_value(fd) > INT_MAX)
        return marks_rule;
    h->marks_fd = (int)json_integer_value(fd);
    h->marks_key = json_string_slice(json_object_get(marks, "key"));
    return h->marks_key.len == MARK_KEY_BYTES ? NULL : marks_rule;
}

static const char *parse_fields(struct app_hello *h, const struct app_options *o)
{
    const json_t *slots = get_hello_field(h, "slots");
    uint32_t shared = slots ? (uint32_t)json_integer_value(slots) : 1;
    const char *rule;

    if (slots && !is_slot_count(slots))
        return slots_rule;
    rule = parse_kinds(h);
    if (!rule)
        rule = parse_queues(h, o);
    if (!rule)
        rule = parse_queue_slots(h, o);
    if (!rule)
        rule = parse_timeouts(h);
    if (!rule)
        rule = parse_start_marks(h);
    if (rule)
        return rule;
    h->wants_stored = json_is_true(get_hello_field(h, "stored"));
    h->rerun_alone = json_is_true(get_hello_field(h, "rerun_alone"));
    h->signals = o->command && json_is_true(get_hello_field(h, "signals"));
    h->updates = o->command && o->processes == 1 && json_is_true(get_hello_field(h, "updates"));
    h->slots = queue_list_total_slots(&h->queues, o->slots ? o->slots : shared);
    if (queue_list_total_slots(&h->queues, 0) && h->slots > SLOTS_MAX / o->processes)
        return TOO_MANY_SLOTS;
    for (uint32_t i = 0; i < h->queues.count; i++)
        h->queues.slots[i] *= o->processes;
    return NULL;
}

/* The hash ignores the order of names, since that may differ between processes with the same
 * code. The order of queues counts only if the hello itself says that it is strict. */
static uint64_t hash_hello(const struct app_hello *h)
{
    const uint64_t numbers[] = {
        h->slots,       h->drain_ms, h->stop_ms, h->max_silence_ms, h->max_silence_floor_ms,
        h->rerun_alone, h->signals,  h->updates};
    uint64_t hash = hash_bytes(slice_of(numbers, sizeof numbers));

    for (uint32_t i = 0; i < h->kind_count; i++)
        hash += hash_bytes(h->kinds[i]);
    for (uint32_t i = 0; i < h->queues.count; i++) {
        uint64_t queue[] = {hash_bytes(h->queues.names[i]), h->queues.slots[i],
                            h->queues.weights[i], h->strict ? i + 1 : 0};
        hash += hash_bytes(slice_of(queue, sizeof queue));
    }
    return hash;
}

const char *app_hello_parse(struct slice line, const struct app_options *o, struct app_hello *ret)
{
    const char *token = o->listen ? o->token : NULL, *rule;

    (void)encoding_check_and_skip_bom(&line);
    *ret = (struct app_hello){0};
    (void)json_load(line, 0, &ret->tree);
    if (!json_is_integer(get_hello_field(ret, "hello")))
        rule = hello_rule;
    else if (token &&
             !token_matches(json_string_slice(get_hello_field(ret, "token")), slice_str(token)))
        rule = token_rule;
    else if (json_integer_value(get_hello_field(ret, "hello")) != 1)
        rule = version_rule;
    else
        rule = parse_fields(ret, o);
    if (rule)
        app_hello_fini(ret);
    else
        ret->hash = hash_hello(ret);
    return rule;
}

void app_hello_fini(struct app_hello *h)
{
    json_decref(h->tree);
    free(h->kinds);
    *h = (struct app_hello){0};
}

static bool lists_kind(const struct app_hello *h, struct slice kind)
{
    return h->kind_count && bsearch(&kind, h->kinds, h->kind_count, sizeof kind, compare_names);
}

bool app_hello_has_kind(const struct app_hello *h, struct slice kind)
{
    return lists_kind(h, kind) || lists_kind(h, slice_str("*"));
}
