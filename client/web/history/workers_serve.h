/* workers_serve.h: takes the samples of the history, and answers GET /v1/workers/history from it.
 */
#ifndef CLIENT_WEB_HISTORY_WORKERS_SERVE_H
#define CLIENT_WEB_HISTORY_WORKERS_SERVE_H

#include "client/web/web.h"

struct worker_history_keeper;

/* Creates w->history. Returns 0 or MUSTER_ENOMEM. */
int worker_history_begin_keeping(struct web *w) MUSTER_MUSTCHECK;
void worker_history_tick(struct web *w, uint64_t now_ms);
void worker_history_end_keeping(struct web *w);

#endif
