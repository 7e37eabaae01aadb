/* cron_from_english.h: converts "every day at 03:00", as some schedulers accept it, to cron. */
#ifndef CLIENT_CRON_CRON_FROM_ENGLISH_H
#define CLIENT_CRON_CRON_FROM_ENGLISH_H

#include "proto/base/slice.h"
#include "proto/base/text/text.h"

#define CRON_ENGLISH_SIZE 96

/* The meaning of the words: an expression or an interval. */
struct cron_english {
    char cron[CRON_ENGLISH_SIZE];    /* empty if the words mean an interval */
    char every[DURATION_TEXT_BYTES]; /* the interval, such as "5m" */
};

/* Converts phrases such as "every 5 minutes", "@every 1h30m", "every weekday at 9:30am" and
 * "daily". Returns false if the text is not understood. */
bool cron_from_english(struct slice text, struct cron_english *ret);

#endif
