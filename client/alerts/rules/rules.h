/* rules.h: the rules of muster-alerts, from the section `alerts` of a YAML file. */
#ifndef CLIENT_ALERTS_RULES_RULES_H
#define CLIENT_ALERTS_RULES_RULES_H

#include "proto/base/err.h"
#include "proto/base/slice.h"
#include "proto/model/access.h"
#include "proto/settings/yaml/yaml_fault.h"

#define RULES_MAX         100
#define RULE_PATTERNS_MAX 64
#define RULE_SECRET_MAX   64 /* bytes of a key for signing */

enum trigger {
#define TRIGGER(NAME, ...) ON_##NAME,
#include "client/alerts/rules/triggers.def"
    TRIGGER_COUNT
};

struct trigger_row {
    const char *name;
    bool condition;
    unsigned keys;
    uint64_t for_ms;
    const char *one, *several, *over, *view;
};

extern const struct trigger_row triggers[TRIGGER_COUNT];

enum rule_action { ACTION_WEBHOOK, ACTION_SLACK, ACTION_COMMAND, ACTION_JOB };

struct rule {
    char *name;
    enum trigger on;
    struct access queues, kinds; /* patterns of names; none: all */
    uint64_t failures;           /* for job.failing: the number of failures that triggers it */
    bool has_threshold;          /* the rule gives `failures`, so nothing else triggers it */
    uint64_t for_ms;             /* how long a condition must last before it is reported */
    uint64_t every_ms;           /* after a message, further events are collected this long */
    uint64_t args;               /* not 0: messages include a job's args */
    enum rule_action action;
    char *target;        /* a URL, which is a secret; a command; or a job's kind */
    char *job_queue;     /* NULL: the default queue */
    uint64_t timeout_ms; /* for one delivery */
    uint8_t secret[RULE_SECRET_MAX];
    size_t secret_bytes; /* 0: webhooks are not signed */
};

struct rules {
    struct rule *list;
    size_t count;
};

/* Reads the file, and the secrets that it names. Returns MUSTER_EINVAL with all mistakes in
 * `faults`, which never quote a secret. Call rules_fini() in any case. */
int rules_read(const char *path, struct rules *ret, struct yaml_faults *faults) MUSTER_MUSTCHECK;
void rules_fini(struct rules *r);

/* Returns the action's key in the file, such as "webhook". */
const char *rule_action_name(const struct rule *rule);
/* Whether the rule's filters let this queue and kind pass. */
bool rule_matches(const struct rule *rule, struct slice queue, struct slice kind);
/* Whether some rule sends its alerts as jobs of this queue and kind. */
bool rules_is_alert_job(const struct rules *r, struct slice queue, struct slice kind);

#endif
