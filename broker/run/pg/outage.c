/* outage.c: reports an outage of the database, once the store's threads have failed to use it for a
 * second. */
#include "broker/run/pg/outage.h"

#include <stdio.h>

#include "broker/run/broker.h"
#include "broker/run/log.h"
#include "proto/base/compare.h"
#include "proto/base/os/clock.h"

#define REPORT_AFTER_MS 1000 /* shorter interruptions are not reported */

/* Slow answers can let the lease run out although no single statement reports a problem. */
static uint64_t ms_since_lease_ran_out(const struct serving *s)
{
    uint64_t until_ms = s->until_ms, now_ms = serving_clock_ms();
    return until_ms && until_ms < now_ms ? now_ms - until_ms : 0;
}

void outage_update_and_log(struct broker *b)
{
    struct outage *outage = &b->outage;
    char why[SERVING_WHY_BYTES] = SERVING_TOO_SLOW;
    uint64_t ms =
        max_u64(serving_oldest_problem_age(&b->serving, why), ms_since_lease_ran_out(&b->serving));
    bool is_down = ms >= REPORT_AFTER_MS;
    if (is_down)
        snprintf(outage->reason, sizeof outage->reason,
                 "unable to store anything for the last %llu s: %s", (unsigned long long)ms / 1000,
                 why);
    if (is_down && !outage->reported)
        log_write(LEVEL_WARN, "the database is unavailable; waiting for it to recover",
                  LOG_FIELDS(log_text("reason", why)));
    if (!is_down && outage->reported) {
        log_write(LEVEL_INFO, "the database is available again", LOG_NO_FIELDS);
        outage->over_ms = clock_ms();
    }
    outage->reported = is_down;
}

const char *outage_reason(const struct broker *b)
{
    return b->outage.reported ? b->outage.reason : NULL;
}

uint64_t outage_ms_since_end(const struct broker *b)
{
    return b->outage.reported ? 0 : clock_ms() - b->outage.over_ms;
}
