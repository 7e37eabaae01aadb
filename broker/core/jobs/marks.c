/* marks.c: how far jobs may be handed out without writing anything. After a restart, the rows at or
 * below the durable mark are in doubt, so a mark runs ahead of the jobs that are handed out, but
 * not by much. */
#include "broker/core/jobs/inner.h"

#define MARK_AHEAD_MAX 200000

/* The free credit, plus what workers took in the last one or two tenths of a second. Credit
 * beyond what limits allow at once does not count: those jobs would only be in doubt after a crash.
 */
static uint32_t ahead_wanted(const struct core *core, uint32_t at_once)
{
    if (at_once == 0)
        return 0;
    uint64_t want = core->free_credit < at_once ? core->free_credit : at_once;
    if (want > 0 || core->out > 0)
        want += core->granted_window + core->granted_before;
    return want > MARK_AHEAD_MAX ? MARK_AHEAD_MAX : (uint32_t)want;
}

void mark_enter(struct band *band, struct job *job)
{
    if (job->head.seq > band->mark)
        return;
    job->marked = true;
    band->marked++;
}

void mark_leave(struct band *band, struct job *job)
{
    if (job->marked)
        band->marked--;
    job->marked = false;
}

/* One operation in a batch is enough, however often the mark moves. */
static struct op *mark_op(struct core *core, struct band *band)
{
    struct batch *b = core_batch(core);
    if (!core->failed && band->mark_batch == b->number)
        return &b->ops[band->mark_op];
    band->mark_batch = b->number;
    band->mark_op = b->op_count;
    struct op *op = core_op(core, OP_MARK);
    op->mark.lane = band->lane->number;
    op->mark.priority = band->priority;
    return op;
}

void mark_raise(struct core *core, struct band *band, uint64_t seq)
{
    if (seq <= band->mark)
        return;
    band->mark = seq;
    while (band->unmarked && band->unmarked->head.seq <= seq) {
        struct list *next = band->unmarked->link.next;
        mark_enter(band, band->unmarked);
        band->unmarked = next == &band->waiting ? NULL : CONTAINER_OF(next, struct job, link);
    }
    mark_op(core, band)->mark.seq = seq;
}

uint32_t marks_cover_submit(struct core *core, struct band *band, uint64_t first_seq,
                            uint32_t count)
{
    uint32_t ahead = band->marked + band->marked_coming;
    uint32_t want = ahead_wanted(core, lane_max_burst(band->lane));
    if (ahead >= want || band->unmarked || !window_takes(core, band) || first_seq <= band->mark)
        return 0;
    if (count > want - ahead)
        count = want - ahead;
    band->marked_coming += count;
    mark_raise(core, band, first_seq + ID_STEP * (uint64_t)(count - 1));
    return count;
}

static uint64_t seq_to_mark(const struct band *band, uint32_t more)
{
    const struct job *head = band_head(band);
    uint64_t seq = head && head->head.seq > band->mark ? head->head.seq : 0;
    const struct job *job = band->unmarked;
    for (uint32_t i = 0; job && i < more; i++) {
        if (job->head.seq > seq)
            seq = job->head.seq;
        job = job->link.next == &band->waiting ? NULL
                                               : CONTAINER_OF(job->link.next, struct job, link);
    }
    return seq;
}

void marks_advance(struct core *core)
{
    if (ahead_wanted(core, UINT32_MAX) == 0)
        return;
    LIST_FOREACH_SAFE (it, &core->touched) {
        struct band *band = CONTAINER_OF(it, struct band, touched_link);
        uint32_t ahead = band->marked + band->marked_coming;
        uint32_t want = ahead_wanted(core, lane_max_burst(band->lane));
        /* Half of it is enough, because otherwise every turn would write a mark for a few jobs. */
        if (lane_is_open(band->lane) && want > 0 && ahead <= want / 2)
            mark_raise(core, band, seq_to_mark(band, want - ahead));
        const struct job *head = band_head(band);
        if (!band->unmarked && (!head || head->head.seq <= band->mark)) {
            list_remove(&band->touched_link);
            band->touched = false;
        }
    }
}
