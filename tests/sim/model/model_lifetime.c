/* model_lifetime.c: checks that a key with idempotency_until is held exactly as long as it is
 * promised, and that a finished job can be read until its retain_for is over, and no longer. */
#include "tests/sim/model/model_lifetime.h"

#include <stdio.h>

static bool has_lapsed(const struct model *m, const struct known_job *j)
{
    return j->ended && j->lapse_ms <= m->batch_wall_ms;
}

static bool is_surely_kept(const struct model *m, const struct known_job *j)
{
    return !j->ended || (j->in_history && !(has_lapsed(m, j) || m->disk_may_fill || m->clock_set));
}

/* Returns NULL if the job has no key, or one that no other job gets. */
static struct known_key *find_key(struct model *m, const struct op *op, uint32_t at)
{
    struct slice lengths = op->submit.key_lengths, keys = op->submit.keys, key = SLICE_EMPTY;
    for (uint32_t i = 0; i <= at; i++)
        key = column_shift(&lengths, &keys);
    for (unsigned n = 0; key.len && n < MODEL_KEYS; n++) {
        char name[sizeof "key4294967295"];
        (void)snprintf(name, sizeof name, "key%u", n);
        if (slice_is(key, name))
            return &m->keys[m->lanes[op->submit.lane].queue][n];
    }
    return NULL;
}

static void check_tied_key(const struct model *m, const struct known_key *key, bool has_batch,
                           uint8_t outcome, uint64_t id)
{
    const struct known_job *j = key->holder;
    bool may_hold = !j->ended || (key->until == KEY_UNTIL_DELETED && j->state == JOB_COMPLETED &&
                                  !has_lapsed(m, j));
    bool duplicate = outcome == SUBMIT_DUPLICATE || outcome == SUBMIT_CONFLICT;
    if (outcome == SUBMIT_CONFLICT && !has_batch)
        model_fail("the key that is tied to job %s causes a conflict", j->args);
    if (duplicate && (!may_hold || id != j->id))
        model_fail("a submit is swallowed by the key that job %s has given up", j->args);
    if (!duplicate && may_hold && is_surely_kept(m, j))
        model_fail("job %s holds its key, but a submit with that key made a new job", j->args);
}

void model_lifetime_on_submit(struct model *m, const struct op *op, uint32_t at, uint8_t outcome,
                              uint64_t id)
{
    struct known_key *key = find_key(m, op, at);
    if (key && key->until)
        check_tied_key(m, key, op->submit.spec->batch.len > 0, outcome, id);
    if (key && outcome == SUBMIT_NEW)
        *key = (struct known_key){model_find_job(m, id), op->submit.key_until};
}

void model_lifetime_on_end(struct known_job *j, const struct end_row *row)
{
    bool owes_result = j->keep_result && row->state != JOB_COMPLETED;
    bool limited = j->retain_for_ms != RETAIN_FOR_UNSET && !owes_result;
    j->lapse_ms = limited ? row->finished_ms + j->retain_for_ms : UINT64_MAX;
    if (row->state == JOB_STATE_COUNT)
        j->lapse_ms = 0;
}

static void check_view(const struct model *m, const struct job_view *v, bool after_order)
{
    const struct known_job *j = model_find_job(m, v->id);
    if (!j || !j->ended)
        return;
    if (!v->error && has_lapsed(m, j) && !after_order)
        model_fail("job %s is shown after its retain_for", j->args);
    if (v->error && is_surely_kept(m, j))
        model_fail("job %s is gone before its time", j->args);
}

void model_lifetime_check_read(const struct model *m, const struct op *op)
{
    for (uint32_t i = 0; op->type == OP_JOBS && i < op->jobs.count; i++)
        check_view(m, &op->jobs.views[i], op->jobs.after_order);
    for (uint32_t i = 0; op->type == OP_LIST && i < op->list.count; i++)
        check_view(m, &op->list.views[i], false);
}
