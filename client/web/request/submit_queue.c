/* submit_queue.c: retries waiting jobs in order. */
#include "client/web/request/submit_queue.h"

#include "client/lib/brokers_status.h"
#include "client/web/web.h"

/* With several brokers, a round of retries goes on past this many jobs without room, so that one
 * slow broker does not hold up the jobs for the others. */
#define FAILURES_MAX 100

void submit_queue_add(struct web *w, struct queued_submit *r)
{
    if (list_empty(&r->link))
        list_push_back(&w->queued, &r->link);
}

void submit_queue_retry(struct web *w)
{
    unsigned failures = 0, most = brokers_endpoint_at(w->client, 1) ? FAILURES_MAX : 1;
    LIST_FOREACH_SAFE (it, &w->queued) {
        struct queued_submit *r = CONTAINER_OF(it, struct queued_submit, link);
        if (!r->again(r) && ++failures == most)
            return;
    }
}
