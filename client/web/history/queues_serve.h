/* queues_serve.h: takes the samples of the history, and answers GET /v1/history from it. */
#ifndef CLIENT_WEB_HISTORY_QUEUES_SERVE_H
#define CLIENT_WEB_HISTORY_QUEUES_SERVE_H

#include "client/web/web.h"

int queue_history_begin(struct web *w) MUSTER_MUSTCHECK;
void queue_history_tick(struct web *w, uint64_t now_ms);
void queue_history_end(struct web *w);

#endif
