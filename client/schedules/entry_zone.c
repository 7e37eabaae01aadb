/* entry_zone.c: see entry_zone.h. */
#include "client/schedules/entry_zone.h"

#include <stdio.h>

#include "client/cron/cron_from_interval.h"
#include "client/cron/plan.h"

/* UTC has other names, such as Etc/UTC and GMT. */
static bool stays_at_utc(const struct zone *zone)
{
    struct zone_period last;
    zone_period_at(zone, PLAN_LAST, &last);
    return last.offset == 0 && last.until == INT64_MAX;
}

bool entry_zone_is_ignored(const struct entry *e, struct zones *zones, struct entry_fault *ret)
{
    const struct msg_schedule *s = &e->schedule;
    const struct zone *zone;
    if (!s->every_s || !s->timezone.len || zones_find(zones, s->timezone, &zone) ||
        stays_at_utc(zone))
        return false;
    char cron[CRON_INTERVAL_SIZE], advice[2 * CRON_INTERVAL_SIZE];
    const char *field = entry_field_name(e, ENTRY_timezone);
    if (cron_from_interval(s->every_s, s->offset_s, cron))
        (void)snprintf(advice, sizeof advice, "write %s \"%s\" instead",
                       e->options ? "--cron" : "cron:", cron);
    else
        (void)snprintf(advice, sizeof advice, "choose a cron expression (none has this interval)");
    *ret = (struct entry_fault){.field = ENTRY_every};
    (void)snprintf(ret->text, sizeof ret->text,
                   "`%s` has no effect on `%s`, which counts in UTC; for local time in %.*s, %s, "
                   "or else remove `%s`",
                   field, entry_field_name(e, ENTRY_every), SLICE_FMT(s->timezone), advice, field);
    return true;
}
