/* model_history.c: follows the jobs in a small history. However its rows are compacted, the jobs
 * keep their order, and a job leaves early only as the oldest one of a full history. Jobs that end
 * in the same commit may be in any order. */
#include "tests/sim/model/model_history.h"

#include "broker/store/inner.h"

/* What a check finds in the store. */
struct stored_history {
    uint64_t jobs;
    const struct known_job *oldest, *newest;
};

static void note_stored_job(const struct model *m, struct known_job *j, struct stored_history *h)
{
    if (!j || !j->ended)
        model_fail("the history has a job that has not ended");
    if (j->stored_in_check == m->history_check)
        model_fail("job %s is in the history twice", j->args);
    if (h->newest && j->ended_in_check < h->newest->ended_in_check)
        model_fail("job %s is in the history after the newer job %s", j->args, h->newest->args);
    j->stored_in_check = m->history_check;
    h->oldest = h->oldest ? h->oldest : j;
    h->newest = j;
    h->jobs++;
}

static struct stored_history read_history(const struct model *m, struct engine *e)
{
    struct stored_history h = {0};
    struct cursor c;
    if (engine_begin(e) != 0 || cursor_open(&c, e, TABLE_HISTORY) != 0)
        model_fail("the history cannot be read");
    for (int error = cursor_seek(&c, SLICE_EMPTY); !error; error = cursor_next(&c)) {
        struct dec d;
        struct slice ids;
        if (!frame_open(TABLE_HISTORY, c.key, c.value, &d) || !history_row_good(d, &ids))
            model_fail("a row of the history is damaged");
        for (size_t i = 0; i < ids.len / sizeof(uint64_t); i++)
            note_stored_job(m, model_find_job(m, slice_u64_at(ids, i)), &h);
    }
    cursor_close(&c);
    engine_abort(e);
    return h;
}

/* The job has left the history since the last check. */
static void check_departure(const struct model *m, const struct known_job *j,
                            const struct stored_history *h)
{
    if (j->lapse_ms <= m->wall_ms || m->clock_set || m->disk_may_fill)
        return;
    if (m->history_jobs <= m->history_jobs_max)
        model_fail("job %s has left a history that was not full", j->args);
    if (h->oldest && h->oldest->ended_in_check < j->ended_in_check)
        model_fail("job %s has left the history before the older job %s", j->args, h->oldest->args);
}

void model_history_on_end(struct model *m, struct known_job *j)
{
    j->ended_in_check = m->history_check;
    j->in_history = true;
    m->history_jobs++;
}

void model_history_sync_and_check(struct model *m, struct engine *e)
{
    if (!m->history_jobs_max)
        return;
    const struct stored_history h = read_history(m, e);
    size_t at = 0;
    for (struct known_job *j; (j = idmap_next(&m->jobs, &at, NULL));) {
        if (!j->in_history || j->stored_in_check == m->history_check)
            continue;
        check_departure(m, j, &h);
        j->in_history = false;
    }
    m->history_jobs = h.jobs;
    m->history_check++;
}

void model_history_check_index(const struct model *m, struct store *s)
{
    if (!m->history_jobs_max)
        return;
    size_t at = 0;
    for (const struct known_job *j; (j = idmap_next(&m->jobs, &at, NULL));) {
        struct history_entry entry;
        if (history_find(s, j->id, &entry) != j->in_history)
            model_fail("the index of the history %s job %s", j->in_history ? "lacks" : "still has",
                       j->args);
    }
}
