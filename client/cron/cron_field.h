/* cron_field.h: the fields of a cron expression: names, limits, and words for numbers. */
#ifndef CLIENT_CRON_CRON_FIELD_H
#define CLIENT_CRON_CRON_FIELD_H

#include "proto/base/slice.h"

/* In the order of an expression with six fields. */
enum cron_field {
    CRON_SECOND,
    CRON_MINUTE,
    CRON_HOUR,
    CRON_DAY,
    CRON_MONTH,
    CRON_WEEKDAY,
    CRON_FIELDS /* no field: the whole expression */
};

struct cron_field_rule {
    const char *name;  /* for error messages */
    int min, max;      /* allowed numbers; a weekday of 7 is Sunday, like 0 */
    const char *words; /* three letters each, for min, min + 1 and so on; "" for none */
};

const struct cron_field_rule *cron_field_rule(enum cron_field field);
/* Returns the number for three letters in any case, or -1. */
int cron_field_word(enum cron_field field, struct slice word);

#endif
