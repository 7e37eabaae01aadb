/* schedules.c: the runs of schedules. */
#include "tests/sim/oracle/inner.h"

/* A schedule that was deleted and made again is another one. */
static uint64_t *deletions_of(struct oracle *o, struct slice name)
{
    return entry_for(o, &o->nominals, name, SLICE_EMPTY, sizeof(uint64_t));
}

void saw_schedule_act(struct oracle *o, const struct msg_schedule_act *m)
{
    struct slice name;
    for (size_t at = 0; m->action == SCHEDULE_DELETE && strs_next(&m->names, &at, &name);)
        ++*deletions_of(o, name);
}

void judge_nominal_time(struct oracle *o, const struct start *start)
{
    struct slice time = slice_of(&start->nominal_ms, sizeof start->nominal_ms);
    uint64_t *jobs = entry_for(o, &o->nominals, start->schedule, time, sizeof *jobs);
    *jobs += !start->job->run;
    if (*jobs > 1 + *deletions_of(o, start->schedule))
        violation(o, PROMISE_SCHEDULES, start->job->id, "is the second run of %.*s for %" PRIu64,
                  SLICE_FMT(start->schedule), start->nominal_ms);
    if (!o->clock_set && *o->options.wall_ms / 1000 < start->nominal_ms / 1000)
        violation(o, PROMISE_NOT_EARLY, start->job->id, "starts before its nominal time");
}
