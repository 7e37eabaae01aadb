/* outage.c: judges what the store's threads have found out about the database. */
#include "broker/run/pg/outage.h"

#include <stdio.h>

#include "broker/run/broker.h"
#include "broker/run/log.h"
#include "proto/base/os/clock.h"

#define TOLD_MS 1000 /* shorter interruptions are not reported */

void outage_look(struct broker *b)
{
    struct outage *a = &b->outage;
    char why[SERVING_WHY_BYTES] = "";
    uint64_t ms = serving_trouble(&b->serving, why);
    bool wrong = ms >= TOLD_MS;
    if (wrong)
        snprintf(a->reason, sizeof a->reason, "nothing can be stored for %llu s: %s",
                 (unsigned long long)ms / 1000, why);
    if (wrong && !a->told)
        log_write(LEVEL_WARN, "the database cannot be used: the broker waits for it",
                  LOG_FIELDS(log_text("reason", why)));
    if (!wrong && a->told) {
        log_write(LEVEL_INFO, "the database can be used again", LOG_NO_FIELDS);
        a->over_ms = clock_ms();
    }
    a->told = wrong;
}

const char *outage_reason(const struct broker *b)
{
    return b->outage.told ? b->outage.reason : NULL;
}

uint64_t outage_over_ms(const struct broker *b)
{
    return b->outage.told ? 0 : clock_ms() - b->outage.over_ms;
}
