/* census.c: counts the jobs of each lane, and answers OP_CENSUS and OP_LANES. */
#include "broker/store/tables/census.h"

#include "broker/store/inner.h"
#include "proto/base/os/clock.h"

#define SLICE_US   10000 /* a slice is timed, because its rows may have to be read from the disk */
#define CLOCK_ROWS 16    /* rows between two readings of the clock */

struct budget {
    uint64_t rows, until_us;
};

void census_begin(struct store *s)
{
    bool is_empty = true;
    size_t at = 0;
    for (const struct queue *q; (q = strmap_next(&s->queues, &at)) != NULL;)
        is_empty = is_empty && !queue_waiting(&q->record.counters) && !q->record.counters.parked;
    s->census = (struct lane_census){.has_all_rows = is_empty, .has_all_inline = is_empty};
}

static bool is_complete(const struct lane_census *c)
{
    return c->has_all_rows && c->has_all_inline;
}

/* ---- changes ---- */

static uint64_t *count_of_state(struct lane_counts *counts, const struct job_head *head)
{
    if (head->flags & JOB_BLOCKED)
        return &counts->blocked;
    if (head->state == JOB_SCHEDULED)
        return &counts->scheduled;
    return head->state == JOB_PARKED ? &counts->parked : &counts->ready;
}

void census_count_row(const struct store *s, struct lane *lane, const struct job_head *head,
                      int change)
{
    if (!s->census.has_all_rows && head->id >= s->census.id)
        return;
    *count_of_state(&lane->counts, head) += (uint64_t)change;
    if (job_is_failing(head))
        lane->counts.failing += (uint64_t)change;
}

static bool has_passed(const struct lane_census *c, uint32_t lane, uint8_t priority, uint64_t seq)
{
    if (lane != c->lane)
        return lane < c->lane;
    return priority != c->priority ? priority < c->priority : seq < c->seq;
}

void census_count_inline(const struct store *s, struct lane *lane, uint8_t priority, uint64_t seq,
                         int64_t change)
{
    if (s->census.has_all_inline || has_passed(&s->census, lane->number, priority, seq))
        lane->counts.ready += (uint64_t)change;
}

/* ---- stored jobs; a damaged row is passed over, and reported when its job is needed ---- */

static void pass_job_row(struct store *s, const struct cursor *c)
{
    struct record job;
    if (c->key.len != sizeof job.head.id)
        return;
    s->census.id = key_u64_at(c->key, 0) + 1;
    bool is_valid = job_skim(s, TABLE_JOB, c->key, c->value, &job) == 0;
    struct lane *lane = is_valid ? lane_row_find(s, job.head.lane) : NULL;
    if (lane)
        census_count_row(s, lane, &job.head, 1);
    s->why[0] = '\0';
}

static void pass_ready_row(struct store *s, const struct cursor *c)
{
    if (c->key.len != KEY_READY_BYTES)
        return;
    s->census.lane = key_u32_at(c->key, 0);
    s->census.priority = c->key.data[4];
    s->census.seq = key_u64_at(c->key, 5) + 1;
    struct lane *lane = lane_row_find(s, s->census.lane);
    if (lane && row_kind(c->value) != ROW_REF)
        lane->counts.ready++;
}

static bool take_row(const struct store *s, struct budget *budget)
{
    budget->rows++;
    if (s->options.census_rows)
        return budget->rows <= s->options.census_rows;
    return budget->rows % CLOCK_ROWS != 0 || clock_us() < budget->until_us;
}

/* Passes the rows from the key `from` on, until the budget is used up or the table ends. */
static int pass_rows(struct store *s, enum table table, struct slice from, struct budget *budget,
                     bool *ret_ended)
{
    struct cursor c;
    int error = cursor_open(&c, s->engine, table);
    if (!error)
        error = cursor_seek(&c, from);
    while (!error && take_row(s, budget)) {
        if (table == TABLE_JOB)
            pass_job_row(s, &c);
        else
            pass_ready_row(s, &c);
        error = cursor_next(&c);
    }
    cursor_close(&c);
    *ret_ended = error == MUSTER_ENOTFOUND;
    return error && !*ret_ended ? store_failed(s, error) : 0;
}

int op_census(struct store *s, struct batch *b, struct op *op)
{
    (void)b;
    struct lane_census *c = &s->census;
    struct budget budget = {.until_us = clock_us() + SLICE_US};
    struct key k;
    int error = 0;
    if (!c->has_all_rows)
        error = pass_rows(s, TABLE_JOB, key_u64(&k, c->id), &budget, &c->has_all_rows);
    if (!error && c->has_all_rows && !c->has_all_inline)
        error = pass_rows(s, TABLE_READY, key_ready(&k, c->lane, c->priority, c->seq), &budget,
                          &c->has_all_inline);
    op->census.complete = is_complete(c);
    return error;
}

int op_lanes(struct store *s, struct batch *b, struct op *op)
{
    (void)b;
    struct page *page = page_new();
    struct lane_info *infos = page ? page_alloc(page, (s->lanes.count + 1) * sizeof *infos) : NULL;
    uint32_t count = 0;
    size_t at = 0;
    for (const struct lane *lane; infos && (lane = idmap_next(&s->lanes, &at, NULL)) != NULL;)
        if (!lane->dropped)
            infos[count++] = (struct lane_info){.lane = lane->number, .counts = lane->counts};
    op->lanes.infos = infos;
    op->lanes.count = count;
    op->lanes.counting = !is_complete(&s->census);
    return page_answer(page, op, infos ? 0 : store_nomem(s));
}
