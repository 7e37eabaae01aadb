/* retry_delay.c: pauses a request before a retry, with exponential backoff. A pause is a struct
 * pending with a short deadline. */
#include "client/web/request/retry_delay.h"

#include "client/web/web.h"
#include "proto/base/os/clock.h"

#define MIN_MS 10
#define MAX_MS 200

static void retry_or_give_up(struct pending *pending, int error)
{
    struct retry_delay *p = CONTAINER_OF(pending, struct retry_delay, pending);
    if (error)
        p->over(pending->request, error);
    else
        p->again(pending->request);
}

void retry_delay_reset(struct retry_delay *p)
{
    p->until_ms = 0;
}

void retry_delay_schedule_retry(struct retry_delay *p, struct request *r)
{
    uint64_t now_ms = clock_ms();
    p->ms = p->until_ms ? 2 * p->ms : MIN_MS;
    if (p->ms > MAX_MS)
        p->ms = MAX_MS;
    if (!p->until_ms)
        p->until_ms = now_ms + r->web->options.timeout_ms;
    if (now_ms >= p->until_ms) {
        p->over(r, MUSTER_EBUSY);
        return;
    }
    p->pending.late = retry_or_give_up;
    pending_start_timeout(&p->pending, r, 0);
    p->pending.until_ms = now_ms + p->ms;
    r->web->hurry(r->web, p->pending.until_ms);
}
