/* rules.c: reads each key of a rule by a table, then checks that the keys go together. */
#include "client/alerts/rules/rules.h"

#include <stdio.h>

#include "client/alerts/rules/secret.h"
#include "proto/base/text/lookalike.h"
#include "proto/base/text/text.h"
#include "proto/settings/setting_table.h"

#define DAY_MS     86400000
#define WHY_BYTES  400
#define WORD_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
#define ACTIONS    "webhook, slack, command or job"

/* One bit for each row of `keys`. The first four are in the order of enum rule_action. */
enum {
    KEY_WEBHOOK = 1 << 0,
    KEY_SLACK = 1 << 1,
    KEY_COMMAND = 1 << 2,
    KEY_JOB = 1 << 3,
    KEY_ON = 1 << 4,
    KEY_QUEUE = 1 << 5,
    KEY_KIND = 1 << 6,
    KEY_SECRET = 1 << 7,
    KEY_JOB_QUEUE = 1 << 8,
    KEY_FAILURES = 1 << 9,
    KEY_FOR = 1 << 10,
    KEY_EVERY = 1 << 11,
    KEY_TIMEOUT = 1 << 12,
    KEY_ARGS = 1 << 13,
    KEYS_ACTION = KEY_WEBHOOK | KEY_SLACK | KEY_COMMAND | KEY_JOB,
    KEYS_ALWAYS = KEYS_ACTION | KEY_ON | KEY_EVERY | KEY_TIMEOUT,
};

#define KEY(name, KIND, field, low, high)                                                          \
    {                                                                                              \
        .key = (name), .kind = SETTING_##KIND, .offset = offsetof(struct rule, field),             \
        .least = (low), .most = (high)                                                             \
    }

static const struct setting keys[] = {
    {.key = "webhook"},
    {.key = "slack"},
    KEY("command", COMMAND, target, 0, 0),
    KEY("job", NAME, target, 0, 0),
    {.key = "on"},
    {.key = "queue"},
    {.key = "kind"},
    {.key = "secret"},
    KEY("job-queue", NAME, job_queue, 0, 0),
    KEY("failures", NUMBER, failures, 1, 1000000),
    KEY("for", DURATION, for_ms, 0, 7 * DAY_MS),
    KEY("every", DURATION, every_ms, 100, DAY_MS),
    KEY("timeout", DURATION, timeout_ms, 100, 600000),
    KEY("args", SWITCH, args, 0, 1),
};
static const struct setting_table table = {keys, sizeof keys / sizeof *keys, SECTION_ALERTS};

const struct trigger_row triggers[TRIGGER_COUNT] = {
#define TRIGGER(NAME, ...) {__VA_ARGS__},
#include "client/alerts/rules/triggers.def"
};

struct reader {
    const struct yaml_tree *tree;
    struct yaml_faults *faults;
    struct rule *rule;
    unsigned given; /* the keys that the rule has so far, as KEY_ bits */
    char why[WHY_BYTES];
};

#define FAULT(r, node, ...) yaml_faults_add((r)->faults, (node)->line, (node)->column, __VA_ARGS__)

/* The message quotes only plain words, because anything else may be a secret URL in the wrong
 * place. */
static void report_unknown_word(struct reader *r, const struct yaml_node *node, const char *what,
                                const struct nearest *near, const char *all)
{
    struct lookalike found;
    char hint[NEAREST_HINT_SIZE];
    const char *word = yaml_cstr(r->tree, node), *meant = nearest_close(near);
    if (lookalike_find(slice_str(word), 0, &found)) {
        lookalike_describe(&found, r->why);
        FAULT(r, node, "%s", r->why);
        return;
    }
    FAULT(r, node, "unknown %s \"%.40s\"%s", what, word[strspn(word, WORD_CHARS)] ? "..." : word,
          meant ? nearest_hint(meant, hint) : all);
}

static void read_trigger(struct reader *r, const struct yaml_node *node)
{
    static const char all[] = "; expected one of:"
#define TRIGGER(NAME, name, ...) " " name
#include "client/alerts/rules/triggers.def"
        ;
    struct nearest near;
    nearest_init(&near, yaml_text(r->tree, node));
    for (enum trigger on = 0; on < TRIGGER_COUNT; on++) {
        nearest_offer(&near, triggers[on].name);
        if (slice_is(near.word, triggers[on].name))
            r->rule->on = on;
    }
    if (r->rule->on == TRIGGER_COUNT)
        report_unknown_word(r, node, "event", &near, all);
}

/* Reads one pattern, or a list of them. Returns NULL, or what is wrong. */
static const char *parse_name_patterns(struct reader *r, const struct yaml_node *node,
                                       struct access *ret)
{
    struct slice patterns[RULE_PATTERNS_MAX];
    bool list = node->kind == YAML_LIST;
    uint32_t count = list ? node->count : 1;
    const struct yaml_node *each = NULL;
    if (!count || count > RULE_PATTERNS_MAX)
        return "a list must have 1 to 64 names";
    for (uint32_t i = 0; i < count; i++) {
        each = list ? yaml_next(r->tree, node, each) : node;
        patterns[i] = yaml_text(r->tree, each);
        if (!patterns[i].len || !access_pattern_valid(patterns[i]))
            return "expected a name, a prefix followed by *, or a list such as [mail, report.*]";
    }
    access_fini(ret);
    return access_set(ret, patterns, count) ? "out of memory" : NULL;
}

static void read_rule_value(struct reader *r, const struct setting *row,
                            const struct yaml_node *node)
{
    const unsigned key = 1u << (row - keys);
    const char *wrong = NULL;
    if (yaml_is_null(r->tree, node))
        wrong = "a value is required";
    else if (key == KEY_WEBHOOK || key == KEY_SLACK)
        wrong = secret_read_url(r->tree, node, r->rule);
    else if (key == KEY_SECRET)
        wrong = secret_read_key(r->tree, node, r->rule);
    else if (key == KEY_QUEUE || key == KEY_KIND)
        wrong = parse_name_patterns(r, node, key == KEY_QUEUE ? &r->rule->queues : &r->rule->kinds);
    else if (node->kind != YAML_TEXT)
        wrong = "expected a single value, not a list or map";
    else if (key != KEY_COMMAND && strstr(yaml_cstr(r->tree, node), "://"))
        wrong = "a URL belongs under webhook or slack";
    else if (key == KEY_ON)
        read_trigger(r, node);
    else if (setting_set(r->rule, row, yaml_cstr(r->tree, node), r->why, sizeof r->why))
        FAULT(r, node, "%s", r->why);
    if (wrong)
        FAULT(r, node, "%s: %s", row->key, wrong);
}

static void read_rule_pair(struct reader *r, const struct yaml_pair *pair)
{
    struct nearest near;
    nearest_init(&near, yaml_text(r->tree, pair->key));
    const struct setting *row = settings_find(&table, near.word);
    if (!row) {
        for (size_t i = 0; i < table.count; i++)
            nearest_offer(&near, keys[i].key);
        report_unknown_word(r, pair->key, "key", &near, "; a rule needs `on` and one of " ACTIONS);
        return;
    }
    const unsigned key = 1u << (row - keys);
    if (key & KEYS_ACTION && r->given & KEYS_ACTION)
        FAULT(r, pair->key, "a rule can have only one action; add a second rule for %s", row->key);
    if (key & KEYS_ACTION)
        r->rule->action = (enum rule_action)(row - keys);
    r->given |= key;
    read_rule_value(r, row, pair->value);
}

/* Reports keys that have no effect with the rule's trigger and action, since they would mislead. */
static void check_keys_have_effect(struct reader *r, const struct yaml_node *map)
{
    const struct trigger_row *on = &triggers[r->rule->on];
    const unsigned allowed = KEYS_ALWAYS | on->keys | (r->given & KEY_WEBHOOK ? KEY_SECRET : 0) |
                             (r->given & KEY_JOB ? KEY_JOB_QUEUE : 0);
    for (struct yaml_pair pair = {0}; yaml_next_pair(r->tree, map, &pair);) {
        const struct setting *row = settings_find(&table, yaml_text(r->tree, pair.key));
        if (!row)
            continue;
        const unsigned key = 1u << (row - keys);
        if (key & ~allowed)
            FAULT(r, pair.key, "`%s` has no effect with %s; remove it", row->key,
                  key & (KEY_SECRET | KEY_JOB_QUEUE) ? rule_action_name(r->rule) : on->name);
        if (key == KEY_JOB && r->rule->on == ON_BROKER_DOWN)
            FAULT(r, pair.key,
                  "cannot submit a job while the broker is down; use webhook, slack or command");
    }
}

static void read_rule(struct reader *r, const struct yaml_pair *named)
{
    struct rule *rule = r->rule;
    const struct yaml_node *map = named->value;
    *rule =
        (struct rule){.on = TRIGGER_COUNT, .failures = 3, .every_ms = 300000, .timeout_ms = 10000};
    r->given = 0;
    rule->name = slice_dup(yaml_text(r->tree, named->key));
    if (!rule->name || !name_valid(slice_str(rule->name)))
        FAULT(r, named->key, "a rule name must be " NAME_RULE);
    if (map->kind != YAML_MAP) {
        FAULT(r, named->key,
              "expected a rule name, with `on: EVENT` and an action indented below it");
        return;
    }
    for (struct yaml_pair pair = {0}; yaml_next_pair(r->tree, map, &pair);)
        read_rule_pair(r, &pair);
    if (!(r->given & KEY_ON))
        FAULT(r, named->key, "the rule has no event; add a line such as `on: job.parked`");
    if (!(r->given & KEYS_ACTION))
        FAULT(r, named->key, "the rule has no action; add " ACTIONS);
    if (rule->on == TRIGGER_COUNT || !(r->given & KEYS_ACTION))
        return;
    check_keys_have_effect(r, map);
    rule->has_threshold = r->given & KEY_FAILURES;
    if (!(r->given & KEY_FOR))
        rule->for_ms = triggers[rule->on].for_ms;
}

static void read_alerts_section(struct reader *r, struct rules *ret)
{
    const struct yaml_node *map = section_find(r->tree, SECTION_ALERTS);
    sections_check(r->tree, r->faults);
    if (!map || !map->count) {
        if (!yaml_faults_any(r->faults))
            yaml_faults_add(r->faults, 0, 0, "no rules found; add them under `alerts:`");
        return;
    }
    if (map->count / 2 > RULES_MAX) {
        FAULT(r, map, "at most %d rules are allowed, got %u", RULES_MAX, map->count / 2);
        return;
    }
    ret->list = calloc(map->count / 2, sizeof *ret->list);
    if (!ret->list)
        FAULT(r, map, "out of memory");
    for (struct yaml_pair pair = {0}; ret->list && yaml_next_pair(r->tree, map, &pair);) {
        r->rule = &ret->list[ret->count++];
        read_rule(r, &pair);
    }
}

int rules_read(const char *path, struct rules *ret, struct yaml_faults *faults)
{
    struct yaml_tree tree = {0};
    struct reader r = {.tree = &tree, .faults = faults};
    *ret = (struct rules){0};
    if (yaml_tree_read(&tree, path, faults) == 0)
        read_alerts_section(&r, ret);
    yaml_tree_fini(&tree);
    yaml_faults_sort(faults);
    return yaml_faults_any(faults) ? MUSTER_EINVAL : 0;
}

void rules_fini(struct rules *r)
{
    for (size_t i = 0; i < r->count; i++) {
        struct rule *rule = &r->list[i];
        free(rule->name);
        free(rule->target);
        free(rule->job_queue);
        access_fini(&rule->queues);
        access_fini(&rule->kinds);
    }
    free(r->list);
    *r = (struct rules){0};
}

const char *rule_action_name(const struct rule *rule)
{
    return keys[rule->action].key;
}

bool rule_matches(const struct rule *rule, struct slice queue, struct slice kind)
{
    return access_covers(&rule->queues, queue) && access_covers(&rule->kinds, kind);
}

bool rules_is_alert_job(const struct rules *r, struct slice queue, struct slice kind)
{
    for (size_t i = 0; i < r->count; i++) {
        const struct rule *rule = &r->list[i];
        if (rule->action == ACTION_JOB && slice_is(kind, rule->target) &&
            slice_is(queue, rule->job_queue ? rule->job_queue : "default"))
            return true;
    }
    return false;
}
