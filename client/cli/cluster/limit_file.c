/* limit_file.c: parses the limits in a YAML file. A file has neither holds nor limits of single
 * groups, because both are short-lived. */
#include "client/cli/cluster/scope_file.h"
#include "client/lib/limits.h"

/* Returns LIMIT_HOLD unless a file can have the setting. */
static enum limit_setting find_setting(const char *name)
{
    enum limit_setting i = 0;
    while (i < LIMIT_HOLD && strcmp(name, limit_setting_names[i]) != 0)
        i++;
    return i;
}

static void parse_setting(struct scope_file *f, const struct yaml_pair *pair,
                          struct msg_limit_set *to)
{
    char why[LIMIT_WHY_SIZE];
    const char *key = yaml_cstr(&f->tree, pair->key);
    enum limit_setting i = find_setting(key);
    if (i == LIMIT_HOLD)
        SCOPE_FAULT(f, pair->key,
                    "unknown key \"%.*s\"; expected concurrency, rate or burst; a queue also "
                    "accepts max_waiting and each_group (a map of the first three)",
                    SCOPE_KEY_FMT(slice_str(key)));
    else if (pair->value->kind != YAML_TEXT)
        SCOPE_FAULT(f, pair->value, "%s must be a single value", key);
    else if (limit_parse_setting(to, i, yaml_cstr(&f->tree, pair->value), false, why))
        SCOPE_FAULT(f, pair->value, "%s", why);
}

/* Parses the settings in `map` for the queue, kind or groups that `set` names. */
static void parse_limit(struct scope_file *f, const struct yaml_node *map, struct msg_limit_set set)
{
    struct yaml_pair pair = {0};
    uint32_t faults = f->faults.count;
    while (yaml_next_pair(&f->tree, map, &pair))
        if (set.each_group || !slice_is(yaml_text(&f->tree, pair.key), "each_group"))
            parse_setting(f, &pair, &set);
        else if (!set.queue.len)
            SCOPE_FAULT(f, pair.key,
                        "each_group is only valid for queues, because groups belong to a queue");
        else if (pair.value->kind != YAML_MAP)
            SCOPE_FAULT(f, pair.key, "each_group must be a map, such as {concurrency: 2}");
        else
            parse_limit(f, pair.value, (struct msg_limit_set){.queue = set.queue, .each_group = 1});
    if (set.burst && !set.rate_count && f->faults.count == faults)
        SCOPE_FAULT(f, map, "the burst option needs a rate");
    if (set.has || set.unset)
        scope_file_add_message(f, map, (struct scope){set.kind, set.queue, set.each_group},
                               &(struct msg){.type = MSG_LIMIT_SET, .limit_set = set});
}

static void parse_scope_limits(struct scope_file *f, struct slice kind, struct slice queue,
                               const struct yaml_node *map)
{
    parse_limit(f, map, (struct msg_limit_set){.kind = kind, .queue = queue});
}

static struct msg new_message(struct scope scope)
{
    return (struct msg){
        .type = MSG_LIMIT_SET,
        .limit_set = {.kind = scope.kind, .queue = scope.queue, .each_group = scope.each_group}};
}

static bool add_setting(struct msg *to, const char *name, const char *text)
{
    char why[LIMIT_WHY_SIZE];
    enum limit_setting setting = find_setting(name);
    return setting != LIMIT_HOLD &&
           limit_parse_setting(&to->limit_set, setting, text ? text : "none", false, why) == 0;
}

const struct scope_form limits_form = {
    .section = SECTION_LIMITS,
    .example = "queues: {QUEUE: {concurrency: 20}}, kinds: {KIND: {rate: 5/s}}",
    .parse_scope = parse_scope_limits,
    .applied = APPLIED_LIMITS,
    .list_request = MSG_LIMITS,
    .new_message = new_message,
    .add_setting = add_setting,
};
