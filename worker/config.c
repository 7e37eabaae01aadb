/* config.c: the table of settings, and values that only the worker has: lists. */
#include "worker/config.h"

#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/limits.h"
#include "proto/base/text/clean.h"
#include "proto/base/text/text.h"
#include "worker/app/app.h"

static const struct setting rows[] = {
#define SETTING(field, key, kind, def, least, most, flag, value, variable, about)                  \
    {key,   SETTING_##kind, offsetof(struct config, field), def, least, most, "", about, flag,     \
     value, variable},
#include "worker/config.def"
};
const struct setting_table config_settings = {rows, sizeof rows / sizeof *rows, SECTION_WORKER};

int config_init(struct config *c)
{
    *c = (struct config){0};
    return settings_init_defaults(&config_settings, c);
}

static void free_names(const struct queue_list *l)
{
    for (uint32_t i = 0; i < l->count; i++)
        free((void *)(uintptr_t)l->names[i].data);
}

void config_fini(struct config *c)
{
    endpoints_fini(&c->brokers);
    free_names(&c->queues);
    free_names(&c->queue_slots);
    for (size_t i = 0; i < c->exec_count; i++) {
        free(c->execs[i].kind);
        free(c->execs[i].command);
    }
    free(c->execs);
    settings_fini(&config_settings, c);
    *c = (struct config){0};
}

/* ---- lists ---- */

static int refuse(char *why, size_t why_size, const char *value, const char *rule)
{
    char begin[201];

    clean_line(slice_str(value), begin, sizeof begin);
    snprintf(why, why_size, "\"%s\": %s", begin, rule);
    return MUSTER_EINVAL;
}

/* NAME[:WEIGHT]: if digits follow the last colon, they are a weight. */
static int split_weight(const char *value, size_t *ret_name_len, uint32_t *ret_weight)
{
    const char *colon = strrchr(value, ':');
    unsigned long weight;

    *ret_name_len = strlen(value);
    *ret_weight = 1;
    if (!colon || !colon[1] || strspn(colon + 1, "0123456789") != strlen(colon + 1))
        return 0;
    errno = 0;
    weight = strtoul(colon + 1, NULL, 10);
    if (errno || weight < 1 || weight > WEIGHT_MAX)
        return MUSTER_EINVAL;
    *ret_name_len = (size_t)(colon - value);
    *ret_weight = (uint32_t)weight;
    return 0;
}

static int take_queue(struct config *c, const char *value, char *why, size_t why_size)
{
    struct queue_list *l = &c->queues;
    uint32_t weight;
    size_t len;
    char *name;

    if (split_weight(value, &len, &weight))
        return refuse(why, why_size, value, "the weight must be a number from 1 to 1000000");
    if (!name_valid(slice_of(value, len)))
        return refuse(why, why_size, value, "a name must be " NAME_RULE);
    if (queue_list_index_of(l, slice_of(value, len)) < l->count)
        return refuse(why, why_size, value, "the queue is listed twice");
    if (!(name = strndup(value, len)))
        return MUSTER_ENOMEM;
    if (!queue_list_put(l, slice_str(name), 0)) {
        free(name);
        return refuse(why, why_size, value, TOO_MANY_QUEUES);
    }
    l->weights[l->count - 1] = weight;
    return 0;
}

/* Adds QUEUE=N, and returns NULL or the rule that it breaks. Writes a NUL over the =. */
static const char *add_queue_slots(struct queue_list *l, char *pair)
{
    char *equals = strchr(pair, '='), *end;

    if (!equals)
        return "expected QUEUE=N, such as video=1,mail=5";
    *equals = 0;
    long slots = strtol(equals + 1, &end, 10);
    if (!name_valid(slice_str(pair)))
        return "a name must be " NAME_RULE;
    if (*end || slots < 1 || slots > SLOTS_MAX)
        return "the number of slots must be from 1 to 65536";
    if (queue_list_index_of(l, slice_str(pair)) < l->count)
        return "a queue is listed twice";
    return queue_list_put(l, slice_str(pair), (uint32_t)slots) ? NULL : TOO_MANY_QUEUES;
}

static int take_queue_slots(struct config *c, const char *value, char *why, size_t why_size)
{
    for (const char *at = value;; at++) {
        size_t len = strcspn(at, ",");
        char *pair = strndup(at, len);
        if (!pair)
            return MUSTER_ENOMEM;
        const char *wrong = add_queue_slots(&c->queue_slots, pair);
        if (wrong) {
            free(pair);
            return refuse(why, why_size, value, wrong);
        }
        at += len;
        if (!*at)
            return 0;
    }
}

static int take_command(struct config *c, bool serve, const char *value, char *why, size_t why_size)
{
    const char *equals = strchr(value, '='), *wrong = NULL;

    if (!equals)
        return refuse(why, why_size, value,
                      "expected KIND=COMMAND, such as email.send=./send-mail");
    struct slice kind = slice_of(value, (size_t)(equals - value));
    if (!slice_is(kind, "*") && !name_valid(kind))
        wrong = "KIND must be a valid name, or * for all other kinds";
    else if (!equals[1 + strspn(equals + 1, " \t\r\n")])
        wrong = "the command is empty";
    else if (c->exec_count == KINDS_PER_WORKER)
        wrong = "a worker can handle at most 1024 kinds";
    for (size_t i = 0; i < c->exec_count; i++)
        if (slice_is(kind, c->execs[i].kind))
            wrong = "the kind already has a command";
    struct exec_setting one = {strndup(value, kind.len), strdup(equals + 1), serve};
    struct exec_setting *grown = NULL;
    if (!wrong && one.kind && one.command)
        grown = realloc(c->execs, (c->exec_count + 1) * sizeof *grown);
    if (grown) {
        c->execs = grown;
        grown[c->exec_count++] = one;
        return 0;
    }
    if (wrong)
        refuse(why, why_size, one.kind ? one.kind : "", wrong);
    free(one.kind);
    free(one.command);
    return wrong ? MUSTER_EINVAL : MUSTER_ENOMEM;
}

bool config_queues(const struct config *c, struct queue_list *ret)
{
    *ret = c->queues;
    if (!ret->count && c->exec_count)
        (void)queue_list_put(ret, slice_str("default"), 0);
    return !ret->count || queue_list_merge(ret, &c->queue_slots);
}

/* ---- all ---- */

int config_take(void *config, const struct setting *row, const char *value, char *why,
                size_t why_size)
{
    struct config *c = config;

    if (row->offset == offsetof(struct config, drain_ms))
        c->drain_ms_given = true;
    if (row->offset == offsetof(struct config, stop_ms))
        c->stop_ms_given = true;
    switch (row->kind) {
    case SETTING_ENDPOINTS:
        return endpoints_add(&c->brokers, value, why, why_size);
    case SETTING_QUEUES:
        return take_queue(c, value, why, why_size);
    case SETTING_QUEUE_SLOTS:
        return take_queue_slots(c, value, why, why_size);
    case SETTING_COMMANDS:
        return take_command(c, strcmp(row->key, "serve") == 0, value, why, why_size);
    default:
        return setting_set(c, row, value, why, why_size);
    }
}
