/* schedules.c: checks the nominal times that schedulers report, and their runs. */
#include "client/schedules/answers.h"
#include "tests/sim/oracle/inner.h"

/* Returns the counter of how often this name was deleted. A schedule that is created again is a new
 * one, and may repeat a nominal time. */
static uint64_t *deletion_counter_of(struct oracle *o, struct slice name)
{
    return find_or_add_entry(o, &o->nominals, name, SLICE_EMPTY, sizeof(uint64_t));
}

void count_schedule_deletions(struct oracle *o, const struct msg_schedule_act *m)
{
    struct slice name;
    for (size_t at = 0; m->action == SCHEDULE_DELETE && strs_next(&m->names, &at, &name);)
        ++*deletion_counter_of(o, name);
}

/* An epoch and a revision stand for one definition. */
static uint64_t pack_epoch_and_revision(uint64_t epoch, uint64_t revision)
{
    return epoch << 32 | revision;
}

void record_interval_schedules(struct oracle *o, struct slice body)
{
    struct schedules_answer answer;
    struct told_schedule told;
    if (schedules_answer_read(body, &answer) != 0)
        fail_promise(o, PROMISE_SCHEDULES, 0, "the answer to SCHEDULES cannot be read");
    while (schedules_answer_next(&answer, &told) > 0) {
        struct msg_schedule *s = alloc_in_arena(o, sizeof *s);
        uint64_t version = pack_epoch_and_revision(answer.epoch, told.revision);
        if (wire_decode_schedule(copy_to_arena(o, told.definition), s, NULL, 0) == 0 && s->every_s)
            assert_allocated(o, idmap_put(&o->intervals, version, s) == 0);
    }
}

/* Checks that the scheduler skips no nominal time. The broker does not evaluate a schedule's rule,
 * and would not notice. */
void count_fires_and_check_gaps(struct oracle *o, const struct seen_session *scheduler,
                                const struct msg_fire *m)
{
    o->fired += m->count;
    for (uint32_t i = 0; scheduler->poll && m->mode == FIRE_DUE && i < m->count; i++) {
        const struct msg_schedule *s = idmap_get(
            &o->intervals, pack_epoch_and_revision(m->epoch, slice_u64_at(m->revisions, i)));
        if (!s || s->start_ms)
            continue;
        uint64_t previous_ms = slice_u64_at(m->previous_ms, i), every_ms = s->every_s * 1000;
        uint64_t nominal_ms = slice_u64_at(m->nominals_ms, i);
        uint64_t times = nominal_ms / every_ms - previous_ms / every_ms;
        uint32_t count = u32_at_or_default(m->counts, i, 0);
        if (nominal_ms % every_ms != (count ? NOMINAL_SPAN_MS : 0) || times != (count ? count : 1))
            fail_promise(o, PROMISE_SCHEDULES, 0,
                         "a scheduler goes from %" PRIu64 " to %" PRIu64 " for %.*s", previous_ms,
                         nominal_ms, SLICE_FMT(s->name));
    }
}

void check_nominal_time(struct oracle *o, const struct start *start)
{
    struct slice time = slice_of(&start->nominal_ms, sizeof start->nominal_ms);
    uint64_t *jobs = find_or_add_entry(o, &o->nominals, start->schedule, time, sizeof *jobs);
    *jobs += !start->job->run;
    if (*jobs > 1 + *deletion_counter_of(o, start->schedule))
        fail_promise(o, PROMISE_SCHEDULES, start->job->id, "is the second run of %.*s for %" PRIu64,
                     SLICE_FMT(start->schedule), start->nominal_ms);
    if (!o->clock_set && *o->options.wall_ms / 1000 < start->nominal_ms / 1000)
        fail_promise(o, PROMISE_NOT_EARLY, start->job->id, "starts before its nominal time");
}
