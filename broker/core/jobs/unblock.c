/* unblock.c: asks the store to make blocked jobs ready, but few more than workers can take. The
 * later a job becomes ready, the better the store knows which group's turn it is. */
#include "broker/core/jobs/unblock.h"

#include "broker/core/jobs/inner.h"
#include "proto/base/compare.h"

#define UNBLOCK_MAX     4096         /* jobs in one commit */
#define AGENDA_FEW      64           /* jobs from the agenda in one commit, unless it is behind */
#define UNCOMMITTED_FEW (256u << 10) /* bytes of submits: 4,096 jobs at most */
#define BANDS_MAX       256          /* bands in one commit */
#define RUNS_MS         100          /* between two lists of the jobs that run */

void unblock_check_band_later(struct core *core, struct band *band)
{
    if (list_empty(&band->hunger_link))
        list_push_back(&core->unblock.bands, &band->hunger_link);
}

void unblock_on_job_change(struct core *core, const struct job *job)
{
    core->unblock.unsettled = core->unblock.unsettled || job->place == PLACE_DOUBT;
    core->unblock.members = core->unblock.members || job->spec->batch.len;
    if (!job->spec->group_key.len)
        return;
    struct band *band = band_get(core, lane_at(core, job->head.lane), job->head.priority);
    core->unblock.changes++;
    if (!band)
        return;
    band->freed++;
    unblock_check_band_later(core, band);
}

void unblock_mark_admissions_stale(struct core *core)
{
    core->unblock.stale_seq = (core->id_counter + 1) * ID_STEP;
}

/* If the limit for each group of a queue was stored, marks the ready jobs of groups as stale. */
void on_stored_limit(struct core *core, struct op *op)
{
    if (op->limit.row.scope == LIMIT_OF_EACH_GROUP)
        unblock_mark_admissions_stale(core);
}

static bool agenda_is_due(const struct core *core)
{
    return core->unblock.agenda_ms <= core_smooth_ms(core);
}

void unblock_on_store_report(struct core *core, const struct flow_report *report)
{
    core->unblock.agenda_ms = report->agenda_ms;
    core->unblock.wants_runs = report->wants_runs;
    for (uint32_t i = 0; i < report->band_count; i++) {
        struct lane *lane = lane_at(core, report->bands[i].lane);
        struct band *band = lane ? band_get(core, lane, report->bands[i].priority) : NULL;
        if (!band)
            continue;
        band->turns = report->bands[i].waiting;
        band_refresh(core, band);
        core->dispatch_wanted = true; /* other bands may have waited for this one */
    }
}

static bool can_release_pre_restart_runs(const struct core *core)
{
    return core->unblock.unsettled && core_knows_runs(core);
}

/* Returns when to send the store the list of running jobs; UINT64_MAX: not before something else
 * happens. */
static uint64_t running_list_due_ms(const struct core *core)
{
    const struct unblock *u = &core->unblock;
    return u->wants_runs && !u->listing && core_knows_runs(core) ? u->runs_ms + RUNS_MS
                                                                 : UINT64_MAX;
}

bool unblock_is_needed(const struct core *core)
{
    const struct unblock *u = &core->unblock;
    return core->in_flight_count < IN_FLIGHT_MAX &&
           (u->changes || u->members || !list_empty(&u->bands) ||
            can_release_pre_restart_runs(core) || running_list_due_ms(core) <= core->now_ms ||
            (!u->asking && agenda_is_due(core)));
}

uint64_t unblock_deadline(const struct core *core)
{
    const struct unblock *u = &core->unblock;
    if (core->in_flight_count == IN_FLIGHT_MAX)
        return UINT64_MAX;
    if (u->agenda_ms == UINT64_MAX || u->asking)
        return running_list_due_ms(core);
    return min_u64(running_list_due_ms(core), core->now_ms + core_ms_until(core, u->agenda_ms));
}

static uint64_t sum_unused_credit(const struct core *core, const struct lane *lane)
{
    uint64_t sum = 0;
    LIST_FOREACH (it, &core->hungry) {
        const struct session *s = CONTAINER_OF(it, const struct session, hungry);
        int32_t room = session_handles(s, lane) ? session_queue_room(s, lane->queue) : 0;
        sum += room > 0 ? min_u64(s->offered, (uint64_t)room) : 0;
    }
    return sum;
}

/* Returns how many jobs the band lacks: it should have one more than could be handed out now. If no
 * group is known to wait for the band, only the jobs that the open batch frees can be had. */
static uint32_t count_jobs_wanted(const struct core *core, const struct band *band)
{
    if (!lane_is_open(band->lane) || !band->complete)
        return 0;
    uint64_t wanted =
        1 + min_u64(sum_unused_credit(core, band->lane), lane_starts_allowed_now(band->lane));
    uint64_t has = (uint64_t)band->resident + band->unblocking;
    return (uint32_t)min_u64(wanted > has ? wanted - has : 0,
                             band->turns ? UNBLOCK_MAX : band->freed);
}

/* Fills `bands` with the bands that lack jobs, and returns how many jobs they lack together. Bands
 * that do not fit stay in the list for the next commit. */
static uint32_t collect_hungry_bands(struct core *core, struct hungry_band *bands,
                                     uint32_t *ret_count)
{
    uint32_t wanted = 0;
    *ret_count = 0;
    while (!list_empty(&core->unblock.bands) && wanted < UNBLOCK_MAX && *ret_count < BANDS_MAX) {
        struct band *band = CONTAINER_OF(core->unblock.bands.next, struct band, hunger_link);
        uint32_t want = count_jobs_wanted(core, band);
        list_remove(&band->hunger_link);
        band->freed = 0;
        band->unblocking += want;
        wanted += want;
        if (want > 0)
            bands[(*ret_count)++] = (struct hungry_band){band->lane->number, band->priority, want};
    }
    return wanted;
}

static struct band *band_of_hungry_entry(const struct core *core, const struct hungry_band *hungry)
{
    return lane_at(core, hungry->lane)->bands[hungry->priority];
}

/* Lists the groups of all running jobs for the store. The store may then admit other jobs in place
 * of those that are only ready, so the ready ones become stale. */
static void attach_running_group_hashes(struct core *core, struct op *op)
{
    uint64_t *runs = core_memory(core, core->batch_last, (core->out + 1) * sizeof *runs);
    if (!runs)
        return;
    LIST_FOREACH (at, &core->sessions) {
        LIST_FOREACH (it, &CONTAINER_OF(at, const struct session, link)->jobs) {
            const struct job *job = CONTAINER_OF(it, const struct job, link);
            if (job->spec->group_key.len)
                runs[op->unblock.run_count++] =
                    group_hash(lane_at(core, job->head.lane)->queue->name, job->spec->group_key);
        }
    }
    op->unblock.runs = runs;
    core->unblock.stale_seq = op->unblock.first_seq;
    core->unblock.runs_ms = core->now_ms;
    core->unblock.listing = true;
}

void unblock_add_op(struct core *core)
{
    struct unblock *u = &core->unblock;
    struct hungry_band bands[BANDS_MAX];
    uint32_t count;
    if (!unblock_is_needed(core))
        return;
    bool lists_runs = running_list_due_ms(core) <= core->now_ms;
    bool settle = lists_runs || can_release_pre_restart_runs(core);
    uint32_t most = collect_hungry_bands(core, bands, &count) + u->changes;
    if (settle || u->members || (agenda_is_due(core) && (most > 0 || !u->asking)))
        most += u->behind ? UNBLOCK_MAX : AGENDA_FEW;
    if (most == 0)
        return;
    most = (uint32_t)min_u64(most, UNBLOCK_MAX);
    uint64_t first_seq = core_draw_ids(core, most);
    /* Raising the marks now saves a commit. But a mark also passes all jobs that are being
     * submitted, which a restart would put in doubt, so this is done only while those are few. */
    for (uint32_t i = 0; i < count && core->uncommitted <= UNCOMMITTED_FEW; i++)
        mark_raise(core, band_of_hungry_entry(core, &bands[i]),
                   first_seq + ID_STEP * (uint64_t)(most - 1));
    const void *kept = core_keep(core, slice_of(bands, count * sizeof *bands)).data;
    struct op *op = core_op(core, OP_UNBLOCK);
    op->unblock.first_seq = first_seq;
    op->unblock.most = most;
    op->unblock.bands = kept;
    op->unblock.band_count = kept ? count : 0;
    op->unblock.settle = settle;
    if (lists_runs)
        attach_running_group_hashes(core, op);
    u->changes = 0;
    u->members = false;
    u->asking++;
    u->unsettled = u->unsettled && !settle;
}

/* Otherwise one band with large jobs could use up every commit. */
static void serve_empty_bands_first(struct core *core, const struct op *op)
{
    for (uint32_t i = op->unblock.band_count; i-- > 0;) {
        struct band *band = band_of_hungry_entry(core, &op->unblock.bands[i]);
        if (band->resident > 0)
            continue;
        list_remove(&band->hunger_link);
        list_push_front(&core->unblock.bands, &band->hunger_link);
    }
}

void on_stored_unblock(struct core *core, struct op *op)
{
    CORE_CHECK(core, core->unblock.asking > 0, "the store has unblocked jobs unasked");
    core->unblock.asking--;
    core->unblock.listing = core->unblock.listing && !op->unblock.runs;
    core->unblock.behind = op->unblock.more || op->unblock.unsettled;
    core->unblock.unsettled = core->unblock.unsettled || op->unblock.unsettled;
    for (uint32_t i = 0; i < op->unblock.band_count; i++) {
        struct band *band = band_of_hungry_entry(core, &op->unblock.bands[i]);
        CORE_CHECK(core, band->unblocking >= op->unblock.bands[i].want,
                   "a band has counted fewer jobs than it has asked for");
        band->unblocking -= op->unblock.bands[i].want;
        band_refresh(core, band);
    }
    for (uint32_t i = 0; i < op->unblock.count; i++) {
        const struct record *r = &op->unblock.records[i];
        if (job_find(core, r->head.id))
            continue; /* the job is placed when its pending change is stored */
        struct job *job = job_load(core, &r->head, &r->spec);
        if (!job)
            return;
        if (job->head.state == JOB_SCHEDULED) {
            due_place(core, job);
            continue;
        }
        if (r->has_args)
            job_set_args(job, op->memory, r->args, r->checkpoint);
        window_place(core, job);
    }
    if (op->unblock.bands_left)
        serve_empty_bands_first(core, op);
    core->dispatch_wanted = true;
}
