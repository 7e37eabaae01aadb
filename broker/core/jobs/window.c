/* window.c: how much of each band is in memory. Only open lanes have windows; the jobs of others
 * wait in the store.
 *
 * All windows share one limit. Each band may fill its share of it, at the cost of the windows that
 * were filled least recently. A band always keeps its first job, because that decides its turn. If
 * the job's args do not fit, they are read when it is handed out. */
#include "broker/core/jobs/inner.h"
#include "proto/base/compare.h"

#define SHARE_JOBS_MAX  4096
#define SHARE_BYTES_MAX (4u << 20)

/* ---- who may have how much ---- */

/* The part of the limit that is divided into shares. It leaves room for every band to have its
 * share and another page. */
static uint64_t pool_bytes(const struct core *core)
{
    return core->options.window_bytes / 4;
}

/* The room that is neither used nor held back for shares. A few bands cannot claim the whole pool.
 */
static uint64_t spare_bytes(const struct core *core)
{
    uint64_t held_back = min_u64(pool_bytes(core), (uint64_t)core->bands_active * SHARE_BYTES_MAX);
    uint64_t taken = core->window_bytes + held_back;
    return taken < core->options.window_bytes ? core->options.window_bytes - taken : 0;
}

/* A share grows with the spare room, so that many nearly empty bands do not slow down a busy one.
 */
static uint64_t share_bytes(const struct core *core)
{
    uint64_t equal_part = pool_bytes(core) / (core->bands_active + 1);
    return min_u64(max_u64(equal_part, spare_bytes(core) / 8), SHARE_BYTES_MAX);
}

static bool lacks_share(const struct core *core, const struct band *band)
{
    return band->resident < SHARE_JOBS_MAX && band->bytes <= share_bytes(core);
}

/* New jobs are in memory already, so they may use all the spare room. */
bool window_takes(const struct core *core, const struct band *band)
{
    return band->complete && lane_is_open(band->lane) &&
           (spare_bytes(core) > 0 || lacks_share(core, band));
}

/* ---- jobs enter and leave ---- */

static uint64_t size_with_args(const struct job *job)
{
    return (uint64_t)job->own_bytes + job->head.args_bytes + job->checkpoint.len;
}

/* A blob counts as a whole, since even one small job keeps all of it alive. */
static void count_job(struct core *core, struct band *band, struct job *job)
{
    job->own_bytes = sizeof *job;
    if (job->spec != core->default_spec)
        job->own_bytes += (uint32_t)(sizeof *job->spec + job_spec_slices_length(job->spec));
    core->window_bytes += job->own_bytes;
    if (job->blob && job->blob->cached++ == 0)
        core->window_bytes += job->blob->bytes.len;
    band->bytes += size_with_args(job);
    if (band->resident++ == 0)
        core->bands_active++;
    if (core->windows.prev != &band->window_link) {
        list_remove(&band->window_link);
        list_push_back(&core->windows, &band->window_link);
    }
}

static void uncount_job(struct core *core, struct band *band, const struct job *job)
{
    uint64_t freed = job->own_bytes;
    if (job->blob && --job->blob->cached == 0)
        freed += job->blob->bytes.len;
    CORE_CHECK(core, band->resident > 0, "a band has counted fewer jobs than it has");
    CORE_CHECK(core, core->window_bytes >= freed && band->bytes >= size_with_args(job),
               "the windows have counted fewer bytes than they hold");
    core->window_bytes -= freed;
    band->bytes -= size_with_args(job);
    if (--band->resident == 0) {
        core->bands_active--;
        list_remove(&band->window_link);
    }
}

static void enter_band(struct core *core, struct band *band, struct job *job, enum place place)
{
    CORE_CHECK(core, job->place == PLACE_NONE, "a job was to enter a window from another place");
    job->place = (uint8_t)place;
    count_job(core, band, job);
    mark_enter(band, job);
    if (place == PLACE_WAITING) {
        list_push_back(&band->waiting, &job->link);
        if (!band->unmarked && job->head.seq > band->mark)
            band->unmarked = job;
    } else if (heap_push(&band->returned, &job->node) != 0) {
        core_fail(core, "out of memory for a band");
    }
    if (job->head.seq > band->mark)
        band_touch(core, band);
    if (band_head(band) == job)
        band_refresh(core, band);
}

static void enter_in_order(struct core *core, struct band *band, struct job *job)
{
    bool is_last = list_empty(&band->waiting) ||
                   CONTAINER_OF(band->waiting.prev, struct job, link)->head.seq < job->head.seq;
    enter_band(core, band, job, is_last ? PLACE_WAITING : PLACE_RETURNED);
}

/* Leaves it to the store. A page that begins before it loads it again. */
static void to_backlog(struct core *core, struct band *band, struct job *job)
{
    if (job->head.seq <= band->edge)
        band->edge = job->head.seq - 1;
    band->complete = false;
    job_forget(core, job);
}

/* An open window always takes back a returning job, even when it is full. Otherwise, later jobs
 * would overtake that job. */
void window_place(struct core *core, struct job *job)
{
    struct band *band = band_get(core, lane_at(core, job->head.lane), job->head.priority);
    if (job->head.seq <= band->edge && lane_is_open(band->lane)) {
        enter_band(core, band, job, PLACE_RETURNED);
    } else if (job->blob && window_takes(core, band)) {
        band->edge = job->head.seq;
        enter_in_order(core, band, job);
    } else {
        to_backlog(core, band, job);
        window_fill(core, band);
    }
}

void window_remove(struct core *core, struct job *job)
{
    struct band *band = lane_at(core, job->head.lane)->bands[job->head.priority];
    if (job->place == PLACE_WAITING) {
        if (band->unmarked == job)
            band->unmarked = job->link.next == &band->waiting
                                 ? NULL
                                 : CONTAINER_OF(job->link.next, struct job, link);
        list_remove(&job->link);
    } else {
        heap_remove(&band->returned, &job->node);
    }
    mark_leave(band, job);
    uncount_job(core, band, job);
    job->place = PLACE_NONE;
    band_refresh(core, band);
}

void window_leave(struct core *core, struct job *job)
{
    bool waited = job->place == PLACE_WAITING || job->place == PLACE_RETURNED;
    job_unplace(core, job);
    if (waited)
        window_fill(core, lane_at(core, job->head.lane)->bands[job->head.priority]);
}

/* ---- making room ---- */

void window_evict(struct core *core, struct band *band)
{
    for (struct job *job; (job = band_head(band));)
        to_backlog(core, band, job);
}

bool windows_need_trim(const struct core *core)
{
    return core->window_bytes + core->paging_bytes > core->options.window_bytes &&
           !list_empty(&core->windows);
}

void windows_trim(struct core *core)
{
    while (windows_need_trim(core) && !core->failed) {
        struct band *band = CONTAINER_OF(core->windows.next, struct band, window_link);
        struct job *first = band_head(band);
        window_remove(core, first);
        window_evict(core, band);
        job_drop_args(first);
        enter_in_order(core, band, first);
        list_remove(&band->window_link);
    }
}

/* ---- pages ---- */

/* Many bands may open at once, so a page only takes a part of the room that is left for pages. */
static uint32_t page_bytes(const struct core *core)
{
    return (uint32_t)min_u64(share_bytes(core), (pool_bytes(core) - core->paging_bytes) / 4);
}

void window_fill(struct core *core, struct band *band)
{
    if (band->complete || band->loading || !lane_is_open(band->lane) || !lacks_share(core, band))
        return;
    uint32_t bytes = page_bytes(core);
    if (band->resident > 0 && bytes < band->bytes / band->resident)
        return; /* reading ahead would bring no args */
    struct op *op = core_op(core, OP_PAGE);
    op->page.lane = band->lane->number;
    op->page.priority = band->priority;
    op->page.after = band->edge;
    op->page.max_rows = (uint32_t)min_u64(bytes / sizeof(struct job), SHARE_JOBS_MAX);
    op->page.max_bytes = bytes;
    core->paging_bytes += bytes;
    band->loading = true;
    band_refresh(core, band);
}

static void take_record(struct core *core, struct band *band, const struct op *op,
                        const struct record *r)
{
    if (job_find(core, r->head.id))
        return; /* what is in memory is newer than its row */
    struct job *job = job_load(core, &r->head, &r->spec);
    if (!job)
        return;
    if (r->has_args)
        job_set_args(job, op->memory, r->args, r->checkpoint);
    enter_in_order(core, band, job);
}

void on_stored_page(struct core *core, struct op *op)
{
    struct lane *lane = lane_at(core, op->page.lane);
    struct band *band = lane ? lane->bands[op->page.priority] : NULL;
    core->paging_bytes -= op->page.max_bytes;
    if (band) {
        band->loading = false;
        /* A page that does not begin at the current edge belongs to an earlier window. */
        if (op->page.after == band->edge && lane_is_open(lane)) {
            for (uint32_t i = 0; i < op->page.count; i++)
                take_record(core, band, op, &op->page.records[i]);
            if (op->page.last > band->edge)
                band->edge = op->page.last;
            band->complete = op->page.end;
        }
        window_fill(core, band);
        band_refresh(core, band);
        core->dispatch_wanted = true;
    }
}
