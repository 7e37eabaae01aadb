/* cron_hints.h: suggests a correction for cron expressions that are valid only in other programs,
 * or that a word processor has changed. */
#ifndef CLIENT_CRON_CRON_HINTS_H
#define CLIENT_CRON_CRON_HINTS_H

#include "client/cron/cron.h"

/* Like cron_parse(), but an error only says where reading stopped. */
int cron_read(struct slice text, struct cron *ret, struct cron_error *ret_error);
/* Rewrites the error of a text that cron_read() has refused, if a likely correction is known. */
void cron_add_hint(struct slice text, struct cron_error *error);

#endif
