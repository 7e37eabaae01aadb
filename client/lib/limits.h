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

/* Whose limit it is, and its settings. One that is NULL stays as it is. */
struct limit_texts {
    const char *queue, *kind, *group_key;
    bool each_group;
    const char *settings[LIMIT_SETTINGS];
};

/* The keys in files and JSON. */
extern const char *const limit_setting_names[LIMIT_SETTINGS];

/* Adds one setting to the message; "none" removes it. Returns 0, or MUSTER_EINVAL with the mistake
 * in `why`, which begins with the setting's key or, with `flags`, its flag. */
int limit_parse_setting(struct msg_limit_set *to, enum limit_setting setting, const char *text,
                        bool flags, char why[LIMIT_WHY_SIZE]) MUSTER_MUSTCHECK;
/* Reads whose limit it is, and all its settings, of which there must be one. The message borrows
 * the names. Errors as above. */
int limit_parse(const struct limit_texts *limit, bool flags, struct msg_limit_set *ret,
                char why[LIMIT_WHY_SIZE]) MUSTER_MUSTCHECK;
/* Returns what is wrong with the name of a group, or NULL. The words continue the option's name. */
const char *group_key_why_invalid(const char *group_key);

/* For a queue or kind it goes to every broker, and the answer is the first one's. For groups it
 * goes to the broker that has their jobs. */
struct ask ask_limit_set(const struct msg_limit_set *set);
/* The answer has an entry for each limit at each broker, as for queues. */
struct ask ask_limits(void);
/* While the reply has `more`, continue after its `after_name`. A page may be empty even then. */
struct ask ask_groups(const struct msg_groups *filter);

#endif
