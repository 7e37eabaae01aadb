/* trigger.c: builds the FIRE request for a manual run of a schedule, and interprets the replies. */
#include "client/schedules/trigger.h"

#include <stdio.h>

#include "proto/model/schedule.h"

struct msg trigger_make_fire_request(struct trigger *t, const struct schedule_status *status)
{
    struct msg m = {.type = MSG_FIRE};
    if (!t->nominal_ms)
        t->nominal_ms = schedule_choose_manual_run_time(status->now_ms, t->after_ms);
    column_put_u64(t->revision, 0, status->stored.revision);
    column_put_u64(t->nominal, 0, t->nominal_ms);
    m.fire.epoch = status->epoch;
    m.fire.count = 1;
    m.fire.revisions = slice_of(t->revision, sizeof t->revision);
    m.fire.nominals_ms = slice_of(t->nominal, sizeof t->nominal);
    m.fire.mode = FIRE_TRIGGER;
    return m;
}

enum trigger_step trigger_on_fire_reply(struct trigger *t, struct slice body)
{
    struct fire_answer answer;
    if (fire_answer_read(body, 1, &answer))
        return TRIGGER_UNREADABLE;
    switch (answer.verdicts.data[0]) {
    case VERDICT_FIRED:
        job_id_format(slice_u64_at(answer.jobs, 0), t->job);
        return TRIGGER_DONE;
    case VERDICT_KNOWN:
        return TRIGGER_READ_LEDGER;
    case VERDICT_FULL:
        return TRIGGER_FULL;
    case VERDICT_EARLY: /* the broker's clock was set back */
        t->after_ms = t->nominal_ms = 0;
        return TRIGGER_AGAIN;
    default:
        return TRIGGER_AGAIN;
    }
}

enum trigger_step trigger_read_job_from_ledger(struct trigger *t, struct slice row)
{
    struct slice job = field_text(row, "job");
    if (!job.len)
        return TRIGGER_AGAIN;
    (void)snprintf(t->job, sizeof t->job, "%.*s", SLICE_FMT(job));
    return TRIGGER_DONE;
}
