/* submit_expiry.c: finds the SUBMITs whose jobs would expire before they are due. */
#include "broker/core/clients/inner.h"
#include "broker/model/arrived_expired.h"
#include "proto/model/expiry.h"

static int check_expiry(const struct core *core, const struct event *e, char why[EXPIRY_WHY_SIZE])
{
    const struct job_request *asked = &e->submit.asked;
    if (times_say_arrived_expired(asked->expires_in_ms, asked->delay_ms))
        return 0;
    if (e->submit.at_ms > core->wall_ms)
        return expiry_check(asked->expires_in_ms, e->submit.at_ms - core->wall_ms, "at", why);
    return expiry_check(asked->expires_in_ms, asked->delay_ms,
                        asked->spec.debounce_ms ? "debounce" : "delay", why);
}

const char *submit_expiry_fault(struct core *core, const struct event *e)
{
    char why[EXPIRY_WHY_SIZE];
    if (!check_expiry(core, e, why))
        return NULL;
    return (const char *)core_copy(core, 0, slice_of(why, strlen(why) + 1)).data;
}
