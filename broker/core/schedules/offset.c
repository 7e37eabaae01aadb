/* offset.c: corrects schedulers up to 0.3.0, which ignore a schedule's offset. They would start its
 * runs at the wrong times, and duplicate the runs of a newer scheduler. */
#include "broker/core/schedules/inner.h"

static bool ignores_offset(const struct schedule_def *def, const struct fire_item *item)
{
    uint64_t second = item->nominal_ms / 1000;
    return item->chained && def->offset_s && second % def->every_s != def->offset_s;
}

static bool ends_before(const struct schedule_def *def, uint64_t nominal_ms)
{
    return def->end_ms && def->end_ms <= nominal_ms;
}

bool offset_correct_item(const struct core *core, const struct schedule *s, struct fire_item *item,
                         enum fire_verdict *ret_refusal)
{
    const struct schedule_def *def = &s->def;
    if (!ignores_offset(def, item) || item->nominal_ms <= s->through_ms)
        return true;
    uint64_t owed_ms = schedule_def_next_ms(def, s->through_ms);
    bool has_ended = ends_before(def, owed_ms);
    if (has_ended || owed_ms > core->wall_ms) {
        /* After FULL, a scheduler asks again in a second. After EARLY, it would not wait at all. */
        *ret_refusal = has_ended ? VERDICT_STALE : VERDICT_FULL;
        return false;
    }
    uint64_t next_ms = schedule_def_next_ms(def, owed_ms);
    bool is_latest = next_ms > core->wall_ms || ends_before(def, next_ms);
    item->nominal_ms = owed_ms;
    item->previous_ms = s->through_ms;
    item->ask = is_latest || def->catch_up == CATCH_UP_ALL ? FIRE_RUN : FIRE_MISSED;
    item->first_ms = 0;
    item->count = 0;
    return true;
}
