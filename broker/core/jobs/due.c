/* due.c: scheduled jobs. The next ones are in memory, sorted by due time; the others wait in the
 * store. Also ends waiting jobs whose time is up. */
#include "broker/core/jobs/inner.h"

#define DUE_SLICE     2000 /* jobs that become ready in one step */
#define OVERDUE_SLICE 1024 /* jobs that end in one commit */
#define CLOCK_MS      1000 /* the wall clock may be changed, so check it again after this time */

bool due_less(const struct heap_node *a, const struct heap_node *b)
{
    const struct job_head *x = &CONTAINER_OF(a, const struct job, node)->head;
    const struct job_head *y = &CONTAINER_OF(b, const struct job, node)->head;
    return x->due_ms != y->due_ms ? x->due_ms < y->due_ms : x->id < y->id;
}

/* Delays and times of day follow different clocks, so there is a heap for each. */
static struct heap *heap_of(struct core *core, const struct job *job)
{
    return job->head.flags & JOB_AT ? &core->due_at : &core->due;
}

static size_t resident(const struct core *core)
{
    return core->due.count + core->due_at.count;
}

static struct job *top_of(const struct heap *heap)
{
    return heap_top(heap) ? CONTAINER_OF(heap_top(heap), struct job, node) : NULL;
}

/* Returns the job with the smallest (due_ms, id). */
static struct job *first_due(const struct core *core)
{
    struct job *a = top_of(&core->due), *b = top_of(&core->due_at);
    if (!a || (b && due_less(&b->node, &a->node)))
        return b;
    return a;
}

void due_leave(struct core *core, struct job *job)
{
    if (job->place == PLACE_DUE) {
        heap_remove(heap_of(core, job), &job->node);
        return;
    }
    struct queue *queue = lane_at(core, job->head.lane)->queue;
    list_remove(&job->link);
    core->late_count--;
    if (list_empty(&queue->late))
        list_remove(&queue->late_link);
}

static void enter(struct core *core, struct job *job)
{
    job->place = PLACE_DUE;
    if (heap_push(heap_of(core, job), &job->node) != 0)
        core_fail(core, "out of memory for scheduled jobs");
}

static bool beyond_edge(const struct core *core, const struct job_head *h)
{
    return h->due_ms != core->due_edge_ms ? h->due_ms > core->due_edge_ms
                                          : h->id > core->due_edge_id;
}

static void raise_edge(struct core *core, const struct job_head *h)
{
    if (beyond_edge(core, h)) {
        core->due_edge_ms = h->due_ms;
        core->due_edge_id = h->id;
    }
}

static bool needs_fill(const struct core *core)
{
    return !core->due_complete && !core->due_loading &&
           resident(core) <= core->options.due_resident / 2;
}

static void fill(struct core *core)
{
    if (!needs_fill(core))
        return;
    struct op *op = core_op(core, OP_DUE);
    op->due.after_ms = core->due_edge_ms;
    op->due.after_id = core->due_edge_id;
    op->due.max_rows = core->options.due_resident;
    core->due_loading = true;
}

/* Keeps the next `due_resident` jobs in memory, and drops the others. */
static void shrink(struct core *core)
{
    struct list keep;
    list_init(&keep);
    for (uint32_t i = 0; i < core->options.due_resident; i++) {
        struct job *job = first_due(core);
        due_leave(core, job);
        list_push_back(&keep, &job->link);
        core->due_edge_ms = job->head.due_ms;
        core->due_edge_id = job->head.id;
    }
    for (struct job *job; (job = first_due(core));)
        job_forget(core, job);
    core->due_complete = false;
    LIST_FOREACH_SAFE (it, &keep) {
        list_remove(it);
        enter(core, CONTAINER_OF(it, struct job, link));
    }
}

void due_place(struct core *core, struct job *job)
{
    size_t most = core->options.due_resident;
    CORE_CHECK(core, job->place == PLACE_NONE, "a job was to be scheduled from another place");
    job_drop_args(job);
    if (beyond_edge(core, &job->head) && (!core->due_complete || resident(core) >= most)) {
        core->due_complete = false;
        job_forget(core, job);
        fill(core);
        return;
    }
    raise_edge(core, &job->head);
    enter(core, job);
    if (resident(core) > most * 3)
        shrink(core);
}

/* A delay never lasts longer than requested, whatever the wall clock did while the broker was
 * down. */
static void cap_delay(const struct core *core, struct job_head *h)
{
    uint64_t latest = core_smooth_ms(core) + h->delay_ms;
    if (!(h->flags & JOB_AT) && h->due_ms > latest)
        h->due_ms = latest;
}

void on_stored_due(struct core *core, struct op *op)
{
    CORE_CHECK(core, core->due_loading, "the store has read scheduled jobs unasked");
    core->due_loading = false;
    bool fits = op->due.after_ms == core->due_edge_ms && op->due.after_id == core->due_edge_id;
    for (uint32_t i = 0; fits && i < op->due.count; i++) {
        struct record *r = &op->due.records[i];
        raise_edge(core, &r->head);
        if (job_find(core, r->head.id))
            continue;
        cap_delay(core, &r->head);
        struct job *job = job_load(core, &r->head, &r->spec);
        if (job)
            enter(core, job);
    }
    if (fits)
        core->due_complete = op->due.end;
    fill(core);
}

/* Returns the time until the heap's first job can be taken; UINT64_MAX: there is none, or too many
 * jobs are late already. */
static uint64_t wait_of(const struct core *core, const struct heap *heap, uint64_t clock_ms)
{
    const struct job *job = top_of(heap);
    if (!job || core->late_count >= core->options.due_resident)
        return UINT64_MAX;
    return job->head.due_ms > clock_ms ? job->head.due_ms - clock_ms : 0;
}

static void time_has_come(struct core *core, struct job *job)
{
    if (is_overdue(core, &job->head, job->spec))
        change_overdue(core, job);
    else
        change_due(core, job);
}

/* The due time must change: that tells the store to end a debounce, too. */
void due_early(struct core *core, struct job *job)
{
    job->head.due_ms = core->wall_ms - (job->head.due_ms == core->wall_ms);
    time_has_come(core, job);
}

static void join_late_jobs(struct core *core, struct job *job)
{
    struct queue *queue = lane_at(core, job->head.lane)->queue;
    job_unplace(core, job);
    if (list_empty(&queue->late))
        list_push_back(&core->late_queues, &queue->late_link);
    job->place = PLACE_LATE;
    list_push_back(&queue->late, &job->link);
    core->late_count++;
}

static void take_due_jobs(struct core *core, struct heap *heap, uint64_t clock_ms)
{
    for (uint32_t i = 0; i < DUE_SLICE && wait_of(core, heap, clock_ms) == 0; i++)
        join_late_jobs(core, top_of(heap));
}

static bool can_take_late_job(const struct core *core)
{
    return core->late_count > 0 && core->pace.uncommitted < core->pace.limit &&
           core->rewritten.due < SLICE_ARGS_BYTES;
}

/* A queue's turn ends when the commit is full or the pace's limit is reached. */
static void take_late_jobs(struct core *core)
{
    for (uint32_t i = 0; i < DUE_SLICE && can_take_late_job(core); i++) {
        struct queue *queue = CONTAINER_OF(core->late_queues.next, struct queue, late_link);
        struct job *job = CONTAINER_OF(queue->late.next, struct job, link);
        pace_add_job(&core->pace, core_batch(core), core->now_ms);
        if (job->head.args_bytes > SMALL_ARGS_BYTES)
            core->rewritten.due += job->head.args_bytes;
        if (!can_take_late_job(core)) {
            list_remove(&queue->late_link);
            list_push_back(&core->late_queues, &queue->late_link);
        }
        time_has_come(core, job);
    }
}

void due_tick(struct core *core)
{
    take_due_jobs(core, &core->due, core_smooth_ms(core));
    take_due_jobs(core, &core->due_at, core->wall_ms);
    pace_tick(&core->pace, core->late_count, core->now_ms);
    take_late_jobs(core);
    fill(core);
}

/* Delays continue while the machine sleeps. Peers are judged by the clock that stood still. */
void core_on_slept(struct core *core, const struct event *event)
{
    core->smooth_offset += (int64_t)event->slept.ms;
}

uint64_t due_deadline(const struct core *core)
{
    /* A fill is still needed if jobs have left before their time. */
    if (needs_fill(core) || can_take_late_job(core))
        return core->now_ms;
    uint64_t delay = wait_of(core, &core->due, core_smooth_ms(core));
    uint64_t at = wait_of(core, &core->due_at, core->wall_ms);
    if (at != UINT64_MAX && at > CLOCK_MS)
        at = CLOCK_MS;
    uint64_t wait = delay < at ? delay : at;
    return wait == UINT64_MAX ? UINT64_MAX : core->now_ms + wait;
}

/* ---- overdue jobs, wherever they wait. Each commit says when the store may have some. ---- */

void cancel_unwanted_job(struct core *core, struct job *job)
{
    static const struct {
        uint32_t flag;
        const char *code, *message;
    } reasons[] = {
        {JOB_AWAITED_FAILED, "batch_failed",
         "a batch that the job was waiting for can no longer complete"},
        {JOB_NOT_NEEDED, "not_needed",
         "the job was waiting for a failure, but all its batches completed"},
        {JOB_SUPERSEDED, "superseded",
         "the job failed, and a newer job with the same unique key runs instead of its retry"},
    };
    size_t i = 0;
    while (!(job->head.flags & reasons[i].flag))
        i++;
    struct run_end end = {.code = slice_str(reasons[i].code),
                          .message = slice_str(reasons[i].message),
                          .exit_status = -1};
    change_end(core, job, JOB_EV_DISCARD, &end);
}

void overdue_tick(struct core *core)
{
    if (core->overdue_loading || core->overdue_ms > core->wall_ms)
        return;
    core_op(core, OP_OVERDUE)->overdue.most = OVERDUE_SLICE;
    core->overdue_loading = true;
}

uint64_t overdue_deadline(const struct core *core)
{
    if (core->overdue_loading || core->overdue_ms == UINT64_MAX)
        return UINT64_MAX;
    uint64_t wait_ms = core->overdue_ms > core->wall_ms ? core->overdue_ms - core->wall_ms : 0;
    return core->now_ms + (wait_ms < CLOCK_MS ? wait_ms : CLOCK_MS);
}

/* A job in memory is newer than its row, except that the store may have marked it as superseded. */
void on_stored_overdue(struct core *core, struct op *op)
{
    CORE_CHECK(core, core->overdue_loading, "the store has read overdue jobs unasked");
    core->overdue_loading = false;
    for (uint32_t i = 0; i < op->overdue.count && !core->failed; i++) {
        const struct record *r = &op->overdue.records[i];
        struct job *job = job_find(core, r->head.id);
        if (!job && is_overdue(core, &r->head, &r->spec))
            job = job_load(core, &r->head, &r->spec);
        if (job && job->changes == 0 && !job_may_be_at_worker(job))
            job->head.flags |= r->head.flags & JOB_SUPERSEDED;
        if (job && is_waiting_and_overdue(core, job))
            change_overdue(core, job);
    }
}
