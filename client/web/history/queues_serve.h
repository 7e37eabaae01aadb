/* queues_serve.h: takes the samples of the history, and answers GET /v1/history from it. */
#ifndef CLIENT_WEB_HISTORY_QUEUES_SERVE_H
#define CLIENT_WEB_HISTORY_QUEUES_SERVE_H

#include "client/web/web.h"

int history_begin(struct web *w) MUSTER_MUSTCHECK;
void history_tick(struct web *w, uint64_t now_ms);
void history_end(struct web *w);

#endif
