/* rebuild_steps.c: copies the steps of a job, and derives its totals and flags from them. */
#include <inttypes.h>
#include <stdio.h>

#include "broker/store/salvage/rebuild.h"
#include "broker/store/tables/steps.h"

/* What is known of one job's steps. Slices borrow from the remains. */
struct census {
    uint64_t id;
    struct step_totals stored; /* the totals that were found; count 0: lost, or no steps */
    struct step_totals totals; /* the totals for the new store, including placeholders */
    struct step awaited;       /* the step that the job waits for; number 0: none */
    uint32_t copied;
    bool has_number[STEPS_MAX + 1];
};

static int copy_step_or_read_totals(struct rebuild *r, struct census *c, struct slice key,
                                    struct slice value)
{
    struct dec d;
    struct step step;
    struct step_totals totals;
    if (key.len == sizeof c->id && frame_open(TABLE_STEP, key, value, &d) &&
        step_totals_decode(&d, &totals)) {
        c->stored = totals;
        c->totals.count = totals.count;
        return 0;
    }
    if (!step_row_decode(key, value, &step) || c->has_number[step.number]) {
        r->dropped[TABLE_STEP] = true;
        return 0;
    }
    if (slice_eq(step.name, c->stored.awaited))
        c->awaited = step;
    c->has_number[step.number] = true;
    c->copied++;
    if (step.number > c->totals.count)
        c->totals.count = step.number;
    c->totals.value_bytes += step.value.len;
    r->pending += key.len + value.len;
    return step_put(r->to, c->id, &step);
}

static int copy_steps(struct rebuild *r, struct census *c)
{
    struct key k;
    struct cursor rows;
    struct slice id = key_u64(&k, c->id);
    int error = cursor_open(&rows, r->from->engine, TABLE_STEP);
    if (!error)
        error = cursor_seek(&rows, id);
    while (!error && key_starts(rows.key, id.data, id.len)) {
        error = copy_step_or_read_totals(r, c, rows.key, rows.value);
        if (!error)
            error = cursor_next(&rows);
    }
    cursor_close(&rows);
    return error == MUSTER_ENOTFOUND ? 0 : error;
}

/* Stores a placeholder for a lost step, under a name that no handler asks for. Step numbers must
 * have no gaps, and the other steps must keep theirs, because a step that calls other jobs finds
 * their job batch by its number. */
static int write_lost_step_placeholder(struct rebuild *r, uint64_t id, uint32_t number)
{
    char name[sizeof "(lost step 4294967295)"];
    snprintf(name, sizeof name, "(lost step %" PRIu32 ")", number);
    const struct step step = {.name = slice_str(name),
                              .state = STEP_FAILED,
                              .number = number,
                              .started_ms = r->to->now_ms,
                              .ended_ms = r->to->now_ms,
                              .code = slice_str(SALVAGED_CODE),
                              .message = slice_str("the record of this step was lost")};
    return step_put(r->to, id, &step);
}

/* Whether all steps were found. If the totals are lost, nothing shows whether the last steps are
 * missing. */
static bool has_all_steps(const struct census *c, const struct job_head *head)
{
    return c->copied > 0 && c->copied == c->stored.count && c->copied == c->totals.count &&
           (!(head->flags & JOB_ASLEEP) ||
            is_scheduled_with_open_wait(head, c->awaited.number ? &c->awaited : NULL));
}

int rebuild_steps(struct rebuild *r, struct found_job *job)
{
    struct job_head *head = &job->record.head;
    struct census c = {.id = head->id};
    int error = copy_steps(r, &c);
    if (error || !(c.totals.count || head->flags & (JOB_STEPS | JOB_ASLEEP)))
        return error;
    job->lacks_steps = r->remains->commits_lost || !has_all_steps(&c, head);
    head->flags &= ~(uint32_t)(JOB_STEPS | (job->lacks_steps ? JOB_ASLEEP : 0));
    c.totals.awaited = c.awaited.name;
    if (c.totals.count == 0)
        return 0;
    head->flags |= JOB_STEPS;
    job->has_row = true;
    job->step_bytes = step_totals_bytes(&c.totals);
    for (uint32_t number = 1; number <= c.totals.count && !error; number++)
        if (!c.has_number[number])
            error = write_lost_step_placeholder(r, c.id, number);
    return error ? error : step_totals_put(r->to, c.id, &c.totals);
}
