/* crontab_detect.h: recognizes files that are for cron. */
#ifndef CLIENT_CRON_CRONTAB_DETECT_H
#define CLIENT_CRON_CRONTAB_DETECT_H

#include "client/cron/cron.h"
#include "proto/base/slice.h"

#define CRONTAB_NAME_SIZE 65
#define CRONTAB_TIME_SIZE 129

/* The first entry of a crontab. */
struct crontab_entry {
    unsigned line; /* from 1 */
    char times[CRONTAB_TIME_SIZE];
    char name[CRONTAB_NAME_SIZE]; /* derived from the command: for a schedule and a kind */
};

/* Parses the first line that is not empty, a comment or a variable. Returns whether it has times
 * and a command, as in a crontab. */
bool crontab_parse_first_entry(struct slice file, struct crontab_entry *ret);

#endif
