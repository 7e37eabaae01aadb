/* workers_serve.h: takes the samples of the roster, and answers GET /v1/workers/history from it. */
#ifndef CLIENT_WEB_HISTORY_WORKERS_SERVE_H
#define CLIENT_WEB_HISTORY_WORKERS_SERVE_H

#include "client/web/web.h"

struct roster_keeper;

/* Creates w->roster. Returns 0 or MUSTER_ENOMEM. */
int roster_begin_keeping(struct web *w) MUSTER_MUSTCHECK;
void roster_tick(struct web *w, uint64_t now_ms);
void roster_end_keeping(struct web *w);

#endif
