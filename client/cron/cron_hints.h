/* cron_hints.h: what to write for expressions that are valid elsewhere, or were changed by a word
 * processor. */
#ifndef CLIENT_CRON_CRON_HINTS_H
#define CLIENT_CRON_CRON_HINTS_H

#include "client/cron/cron.h"

/* Like cron_parse(), but an error only says where reading stopped. */
int cron_read(struct slice text, struct cron *ret, struct cron_error *ret_error);
/* Replaces the error for a text that cron_read() refused, if it is known what was meant. */
void cron_add_hint(struct slice text, struct cron_error *error);

#endif
