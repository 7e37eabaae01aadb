/* zone_rule.h: the rule that applies after a zone's last transition: the footer of a TZif file, a
 * POSIX TZ string such as "CET-1CEST,M3.5.0,M10.5.0/3". */
#ifndef CLIENT_CRON_ZONE_ZONE_RULE_H
#define CLIENT_CRON_ZONE_ZONE_RULE_H

#include "client/cron/zone/zone.h"

struct zone_rule {
    struct zone_rule_side {
        int32_t offset; /* seconds east of UTC; TZ strings count west of it */
        char abbreviation[ZONE_ABBREVIATION_SIZE];
    } standard, daylight;
    bool has_daylight; /* otherwise, the rest is not used */
    /* When the side begins, in the local time of the other side. */
    struct zone_rule_date {
        enum zone_rule_day {
            ZONE_RULE_JULIAN, /* Jn: 1 to 365; February 29 is not counted */
            ZONE_RULE_DAY,    /* n: 0 to 365; February 29 is counted */
            ZONE_RULE_WEEKDAY /* Mm.w.d */
        } kind;
        int day, month,
            week;     /* for Mm.w.d: `day` is the weekday, 0 is Sunday; week 5 is the last */
        int32_t time; /* seconds after that day's midnight, -167 to 167 hours */
    } daylight_begins, standard_begins;
};

/* Reads the whole text. Returns 0, or MUSTER_EDAMAGED with the reason as half a sentence. */
int zone_rule_parse(struct slice text, struct zone_rule *ret, char why[ZONE_WHY_SIZE]);
/* Returns the period of `utc` as if the rule had always applied, from year 0 to 9999. */
void zone_rule_period(const struct zone_rule *rule, int64_t utc, struct zone_period *ret);

#endif
