/* calendar_serve.h: reads the ledgers for the calendar, and answers GET /v1/calendar from it. */
#ifndef CLIENT_WEB_HISTORY_CALENDAR_SERVE_H
#define CLIENT_WEB_HISTORY_CALENDAR_SERVE_H

#include "client/web/web.h"

/* Makes the next reading cover this schedule's whole ledger. Call it when verdicts on old times may
 * have changed. */
void calendar_mark_schedule_stale(struct web *w, const char *schedule);

#endif
