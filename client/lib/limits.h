/* limits.h: reads the settings of a limit as people write them, on the command line, in files and
 * in requests, and makes the requests about limits and groups. */
#ifndef CLIENT_LIB_LIMITS_H
#define CLIENT_LIB_LIMITS_H

#include "client/lib/question.h"

#define LIMIT_WHY_SIZE 300

enum limit_setting {
    LIMIT_CONCURRENCY,
    LIMIT_RATE,
    LIMIT_BURST,
    LIMIT_MAX_WAITING,
    LIMIT_HOLD,
    LIMIT_SETTINGS
};

/* A limit as the user wrote it: its scope and its settings. A setting that is NULL stays
 * unchanged. */
struct limit_texts {
    const char *queue, *kind, *group_key;
    bool each_group;
    const char *settings[LIMIT_SETTINGS];
};

/* The names of the settings, as keys in files and JSON. */
extern const char *const limit_setting_names[LIMIT_SETTINGS];

/* Adds one setting to the message; "none" removes it. Returns 0, or MUSTER_EINVAL with the mistake
 * in `why`, which begins with the setting's key or, with `flags`, its flag. */
int limit_parse_setting(struct msg_limit_set *to, enum limit_setting setting, const char *text,
                        bool flags, char why[LIMIT_WHY_SIZE]) MUSTER_MUSTCHECK;
/* Parses a limit's scope and settings; at least one setting is required. The message borrows the
 * names. Errors are as for limit_parse_setting(). */
int limit_parse(const struct limit_texts *limit, bool flags, struct msg_limit_set *ret,
                char why[LIMIT_WHY_SIZE]) MUSTER_MUSTCHECK;
/* Returns what is wrong with a group key, to be printed after the option's name, or NULL if the key
 * is valid. */
const char *group_key_why_invalid(const char *group_key);

/* Builds a LIMIT_SET. The limit of a queue or kind goes to every broker, and the first one's answer
 * is used. A limit of groups goes to the broker that has their jobs. */
struct ask ask_limit_set(const struct msg_limit_set *set);
/* Builds a LIMITS request. The answer has an entry for each limit at each broker. */
struct ask ask_limits(void);
/* Builds the request for a page of groups. While the reply has `more`, ask again from its
 * `after_name`, even if the page was empty. */
struct ask ask_groups(const struct msg_groups *filter);

#endif
