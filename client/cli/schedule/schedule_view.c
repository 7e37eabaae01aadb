/* schedule_view.c: a schedule's state as JSON and as text. */
#include "client/cli/schedule/schedule_view.h"

#include <inttypes.h>

#include "client/cli/term/table.h"
#include "client/cron/occurrence.h"
#include "client/cron/zone/zone_names.h"
#include "proto/base/text/text.h"

#define SECOND_MS  1000
#define OVERDUE_MS 5000 /* when people are warned; a scheduler needs milliseconds */

/* ---- times ---- */

json_t *schedule_seconds(uint64_t unix_ms)
{
    char text[TIME_TEXT_BYTES];
    time_format(unix_ms, text);
    return unix_ms ? json_sprintf("%.19sZ", text) : json_null();
}

static bool has_zone(const struct msg_schedule *s)
{
    return s->every_s == 0 && s->timezone.len > 0 && !slice_is(s->timezone, "UTC");
}

json_t *schedule_local(const struct schedule_status *seen, uint64_t unix_ms)
{
    char text[OCCURRENCE_TEXT_BYTES];
    struct zone_period period;
    if (!unix_ms || !seen->planned || !has_zone(&seen->definition))
        return schedule_seconds(unix_ms);
    struct occurrence o = {.utc = (int64_t)(unix_ms / SECOND_MS)};
    zone_period_at(seen->plan.zone, o.utc, &period);
    o.offset = period.offset;
    o.local = o.utc + o.offset;
    occurrence_format_local(&o, text);
    return json_string(text);
}

json_t *schedule_rule(const struct msg_schedule *s, bool brief)
{
    char every[DURATION_TEXT_BYTES];
    duration_format(s->every_s * SECOND_MS, every);
    if (s->every_s)
        return json_sprintf("every %s", every);
    if (!has_zone(s))
        return json_sprintf("%.*s", SLICE_FMT(s->cron));
    struct slice zone = brief ? zone_name_place(s->timezone) : s->timezone;
    return json_sprintf("%.*s %.*s", SLICE_FMT(s->cron), SLICE_FMT(zone));
}

uint64_t schedule_overdue(const struct schedule_status *seen)
{
    uint64_t owed_ms = schedule_first_overdue_ms(seen);
    return owed_ms && seen->now_ms - owed_ms >= OVERDUE_MS ? seen->now_ms - owed_ms : 0;
}

void schedule_tell_overdue(const struct cli *cli, uint64_t count, uint64_t longest_ms)
{
    char text[32];
    if (count == 0 || cli->json)
        return;
    table_duration(text, sizeof text, (double)longest_ms);
    (void)fflush(stdout);
    (void)fprintf(stderr,
                  "muster: %" PRIu64
                  " schedule%s overdue by up to %s; is a muster scheduler running?\n",
                  count, count == 1 ? " is" : "s are", text);
}
