/* calendar_serve.h: reads the ledgers for the calendar, and answers GET /v1/calendar from it. */
#ifndef CLIENT_WEB_HISTORY_CALENDAR_SERVE_H
#define CLIENT_WEB_HISTORY_CALENDAR_SERVE_H

#include "client/web/web.h"

/* Creates w->calendar. Returns 0 or MUSTER_ENOMEM. */
int calendar_begin_keeping(struct web *w) MUSTER_MUSTCHECK;
void calendar_tick(struct web *w, uint64_t now_ms);
void calendar_end_keeping(struct web *w);
/* Reads the whole ledger again, since verdicts on old times may have changed. */
void calendar_look_again(struct web *w, const char *schedule);

#endif
