/* cron.h: a cron expression as sets of bits, and the local times that it names, without a time
 * zone. Pure, and without allocations. docs/reference/schedules.md explains the syntax. */
#ifndef CLIENT_CRON_CRON_H
#define CLIENT_CRON_CRON_H

#include "client/cron/cron_field.h"
#include "proto/base/err.h"
#include "proto/base/text/text.h"

#define CRON_ERROR_SIZE 512
#define CRON_ZONE_SIZE  65

/* Each bit stands for a number: bit 7 of `hours` is 07:00 to 07:59. */
struct cron {
    uint64_t seconds, minutes;
    uint32_t hours, days, months;
    uint32_t nearest;      /* "15W": the weekday nearest to the 15th, in the same month */
    uint32_t before_last;  /* bit 0: "L", the last day of the month; bit n: "L-n" */
    uint64_t nth_weekdays; /* "1#2", the second Monday: bit 7 * (2 - 1) + 1 */
    uint8_t weekdays;      /* Sunday is bit 0 */
    uint8_t last_weekdays; /* "5L": the last Friday of the month */
    bool last_working_day; /* "LW" */
    /* A day matches if it matches both fields; if both are restricted (not "*" or "?"), if it
     * matches either one. */
    bool days_restricted, weekdays_restricted;
    bool wildcard; /* the hour or minute field begins with "*" */
};

struct cron_error {
    enum cron_field field;      /* CRON_FIELDS: not a single one */
    size_t position;            /* position in bytes, from 1; 0: everything */
    char text[CRON_ERROR_SIZE]; /* a sentence with all of this and the rule, without a full stop */
    /* What to write instead, and what belongs into fields of its own; "": nothing. */
    char cron[CRON_ERROR_SIZE];
    char every[DURATION_TEXT_BYTES], timezone[CRON_ZONE_SIZE];
};

/* Reads five fields, six (seconds first), or a macro such as @daily. On MUSTER_EINVAL, `ret_error`
 * says why; this includes expressions that never fire, such as 30 February. For syntax of other
 * schedulers, it has the equivalent expression. */
int cron_parse(struct slice text, struct cron *ret, struct cron_error *ret_error);
/* Prints the whole error with the fields to set: `...; write cron: "0 9 * * *"` or `every: 5m`;
 * with `options`, as on a command line: `"0 9 * * *"` or `--every 5m`. */
void cron_error_print(const struct cron_error *error, bool options, char *ret, size_t size);

/* Returns the first matching time after `after` (and the next function, the last one before
 * `before`), in seconds since 1970-01-01 00:00:00 of the local clock. False: there is none within
 * 400 years, or it is more than 30 million years away. */
bool cron_next(const struct cron *c, int64_t after, int64_t *ret);
bool cron_previous(const struct cron *c, int64_t before, int64_t *ret);
bool cron_matches(const struct cron *c, int64_t local);

#endif
