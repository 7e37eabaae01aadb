/* cron_words.h: converts "every day at 03:00", as some schedulers accept it, to cron. */
#ifndef CLIENT_CRON_CRON_WORDS_H
#define CLIENT_CRON_CRON_WORDS_H

#include "proto/base/slice.h"
#include "proto/base/text/text.h"

#define CRON_WORDS_SIZE 96

/* The meaning of the words: an expression or an interval. */
struct cron_words {
    char cron[CRON_WORDS_SIZE];      /* "": it is an interval */
    char every[DURATION_TEXT_BYTES]; /* "5m" */
};

/* "every 5 minutes", "@every 1h30m", "every weekday at 9:30am", "daily"; false: anything else. */
bool cron_words(struct slice text, struct cron_words *ret);

#endif
