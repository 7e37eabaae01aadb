/* dispatch.c: decides which job goes to which session. The free slots of all workers are filled
 * before anything is prefetched, as far as their links allow. */
#include "broker/core/jobs/inner.h"
#include "broker/model/bug.h"

/* How many bands one pick may pass over because the session does not handle their kinds. */
#define PASSED_MAX 256
/* Beyond this many bytes of unsent jobs, no more args are read. */
#define UNSENT_BYTES_MAX (16u << 20)

static void count_out(struct lane *lane, int change)
{
    lane->out += (uint64_t)change;
    lane->queue->out += (uint64_t)change;
}

void take_slot(struct core *core, struct job *job, struct session *s)
{
    struct lane *lane = lane_at(core, job->head.lane);
    window_leave(core, job);
    job->place = PLACE_OUT;
    job->session = s;
    job->listed = 0; /* another session's HELLO had that number */
    job->flight_offset = 0;
    job->prefetched = s->out >= s->slots;
    job->granted_ms = core_serving_ms(core);
    job->started_wall_ms = core->wall_ms;
    job->ticks_running = 0;
    list_push_back(&s->jobs, &job->link);
    s->out++;
    session_count_slot(s, lane->queue, 1);
    core->out++;
    count_out(lane, 1);
    lane_update_limiter_usage(core, lane, LIMITED_TAKES_SLOT);
    run_clock_add(core, job);
    if (job_is_suspect(job))
        suspects_add_to_session(core, job);
}

void grant(struct core *core, struct job *job, struct session *s)
{
    (void)job_move(core, job, JOB_EV_GRANT);
    take_slot(core, job, s);
}

void grant_stopping(struct core *core, struct job *job)
{
    struct lane *lane = lane_at(core, job->head.lane);
    CORE_CHECK(core, job->place == PLACE_OUT, "a job that does not run was to be stopped");
    CORE_CHECK(core, lane->out > 0, "a lane has counted fewer running jobs than it has");
    count_out(lane, -1);
    job->place = PLACE_STOPPING;
}

/* Grants a job that is sent when the open batch returns from the store. */
static void grant_unsent(struct core *core, struct job *job, struct session *s)
{
    grant(core, job, s);
    job->unsent = true;
    job->flight_reserved = flight_job_bytes(job);
    s->flight.reserved += job->flight_reserved;
    core->unsent_bytes += job->flight_reserved;
    if (!job->blob)
        s->args_batch = core->batch_last;
    lane_at(core, job->head.lane)->uncommitted_ends--;
}

static void end_unsent(struct core *core, struct job *job, enum limited_step step)
{
    struct lane *lane = lane_at(core, job->head.lane);
    if (core->unsent_bytes >= UNSENT_BYTES_MAX)
        core->dispatch_wanted = true;
    core->unsent_bytes -= job->flight_reserved;
    job->unsent = false;
    lane->uncommitted_ends++;
    lane_update_limiter_usage(core, lane, step);
}

void ungrant(struct core *core, struct job *job)
{
    struct lane *lane = lane_at(core, job->head.lane);
    CORE_CHECK(core, job->session->out > 0 && core->out > 0,
               "fewer jobs were counted at workers than there are");
    CORE_CHECK(core, job->place == PLACE_STOPPING || lane->out > 0,
               "a lane has counted fewer running jobs than it has");
    CORE_CHECK(core, !job->suspect || job->session->suspects > 0,
               "a session has counted fewer suspects than it has");
    list_remove(&job->link);
    list_remove(&job->clock);
    if (job->suspect)
        suspects_remove_from_session(job);
    job->session->out--;
    session_count_slot(job->session, lane->queue, -1);
    core->out--;
    if (job->session->drained && job->session->out == 0 && job->session->route)
        drain_tell(core, job->session, job->session->batch);
    core->dispatch_wanted = true; /* a slot is free, even if there was credit before */
    if (job->place == PLACE_OUT)
        count_out(lane, -1);
    lane_update_limiter_usage(core, lane, LIMITED_FREES_SLOT);
    if (job->unsent) {
        start_failures_end_trial_pause(core, job->session, job);
        job->session->flight.reserved -= job->flight_reserved;
    }
    job->session = NULL;
    job->place = PLACE_NONE;
    if (job->unsent)
        end_unsent(core, job, LIMITED_WITHDRAWN);
}

/* The same by the session's kinds, if too many bands of other kinds come first. */
static struct band *pick_by_kind(struct core *core, const struct queue *q, struct session *s,
                                 bool prefetch)
{
    struct band *best = NULL;
    for (uint32_t i = 0; i < s->kind_count; i++) {
        const struct lane *lane = lane_find(core, q->name, s->kinds[i]);
        for (int p = 0; lane && p < PRIORITY_COUNT; p++) {
            struct band *band = lane->bands[p];
            if (band && heap_has(&band->node) && may_start(core, s, band, prefetch) &&
                (!best || q->open.less(&band->node, &best->node)))
                best = band;
        }
    }
    return best;
}

/* Returns the most urgent band in the queue for this session. It may not be ready yet. */
static struct band *pick_band(struct core *core, struct queue *q, struct session *s, bool prefetch)
{
    struct band *passed[PASSED_MAX], *found = NULL;
    uint32_t count = 0;
    if (!heap_top(&q->open) || !queue_may_start_at_session(s, q))
        return NULL;
    while (!found && heap_top(&q->open) && count < PASSED_MAX) {
        struct band *band = CONTAINER_OF(heap_top(&q->open), struct band, node);
        if (may_start(core, s, band, prefetch)) {
            found = band;
        } else {
            heap_remove(&q->open, &band->node);
            passed[count++] = band;
        }
    }
    if (!found && count == PASSED_MAX)
        found = pick_by_kind(core, q, s, prefetch);
    while (count > 0)
        band_refresh(core, passed[--count]);
    return found;
}

/* A job without its args waits until there is room to read them. One that has its args must not
 * overtake the session's earlier jobs. */
static bool waits_for_reads(const struct core *core, const struct session *s, const struct job *job)
{
    return job->blob ? s->args_batch > core->batch_stored : core->unsent_bytes >= UNSENT_BYTES_MAX;
}

/* Whether the band's first job can be handed out now. If it cannot, later jobs wait too. Otherwise
 * they would be prefetched again and again, and a job under a rate, a unique one or a large one
 * would never find a free slot. */
static bool goes_now(const struct core *core, const struct session *s, const struct band *band,
                     bool prefetch)
{
    if (!band->ready)
        return false;
    const struct job *job = band_head(band);
    return !waits_for_reads(core, s, job) &&
           (!prefetch || !(lane_has_rate(band->lane) || job_begins_flow(job)));
}

/* Smooth weighted round robin, as in nginx. If it is a queue's turn, and its next job waits for a
 * mark or a free slot, the queue keeps its turn. */
static struct band *pick_by_weight(struct core *core, struct session *s, bool prefetch)
{
    struct session_queue *winner = NULL;
    int64_t total = 0;
    for (uint32_t i = 0; i < s->queue_count; i++) {
        struct session_queue *sq = &s->queues[i];
        sq->candidate = pick_band(core, sq->queue, s, prefetch);
        if (!sq->candidate)
            continue;
        sq->current += sq->weight;
        total += sq->weight;
        if (!winner || sq->current > winner->current)
            winner = sq;
    }
    if (winner && goes_now(core, s, winner->candidate, prefetch)) {
        winner->current -= total;
        return winner->candidate;
    }
    for (uint32_t i = 0; i < s->queue_count; i++)
        if (s->queues[i].candidate)
            s->queues[i].current -= s->queues[i].weight;
    return NULL;
}

/* Strict order: the first queue that has something. */
static struct band *pick_in_order(struct core *core, struct session *s, bool prefetch)
{
    for (uint32_t i = 0; i < s->queue_count; i++) {
        struct band *band = pick_band(core, s->queues[i].queue, s, prefetch);
        if (band)
            return goes_now(core, s, band, prefetch) ? band : NULL;
    }
    return NULL;
}

static struct band *pick(struct core *core, struct session *s, bool prefetch)
{
    if (s->strict || s->queue_count == 1)
        return pick_in_order(core, s, prefetch);
    return pick_by_weight(core, s, prefetch);
}

static void flush(struct core *core, struct session *s)
{
    if (s->grant_count == 0)
        return;
    struct action *a = core_emit(core, ACT_JOBS, s->route, 0);
    a->jobs.hello = s->hello;
    a->jobs.jobs = s->grants;
    a->jobs.count = s->grant_count;
    a->jobs.session = s;
    core->granted_window += s->grant_count;
    s->grants = NULL;
    s->grant_count = 0;
    s->grant_bytes = 0;
    flight_probe(core, s);
}

static void gather(struct core *core, struct session *s, struct job *job)
{
    size_t bytes = flight_job_bytes(job);
    CORE_CHECK(core, job->blob, "a job was to be sent without its args");
    if (s->grant_count > 0 && s->grant_bytes + bytes > BATCH_BYTES_TARGET)
        flush(core, s);
    if (!s->grants)
        s->grants = core_memory(core, 0, BATCH_JOBS_MAX * sizeof(struct job *));
    if (!s->grants)
        return;
    s->grants[s->grant_count++] = job;
    s->grant_bytes += bytes;
    s->flight.sent += bytes;
    job->flight_offset = s->flight.sent;
    if (s->grant_count == BATCH_JOBS_MAX)
        flush(core, s);
}

static void send_or_read_args(struct core *core, struct session *s, struct job *job)
{
    if (job->blob) {
        grant(core, job, s);
        gather(core, s, job);
        return;
    }
    struct op *op = core_op(core, OP_ARGS);
    op->update.head = job->head;
    op->update.job = job;
    op->update.needs_args = true;
    job->changes++;
    grant_unsent(core, job, s);
}

/* Hands the first job of the band to the session. */
static void hand_out(struct core *core, struct session *s, struct band *band)
{
    struct job *job = band_head(band);
    if (is_overdue(core, &job->head, job->spec)) {
        change_overdue(core, job);
    } else if (job->head.flags & JOB_CHARGED) {
        change_requeue(core, job);
    } else if (job->head.flags & JOB_SPENT || job_begins(job) ||
               is_admission_stale(&core->unblock, job)) {
        bool keeps_slot =
            job_begins_flow(job); /* prefetched jobs would arrive first, and take it */
        change_regrant(core, job);
        if (keeps_slot)
            s->start_batch = job->batch;
        grant_unsent(core, job, s);
    } else {
        if (job->head.seq > band->mark_stored) /* after a crash, its run would be granted again */
            core_fail(core, BUG_TEXT("a job was to be handed out beyond its durable mark"));
        send_or_read_args(core, s, job);
    }
    if (job->place == PLACE_OUT) {
        lane_update_limiter_usage(core, band->lane,
                                  job->unsent ? LIMITED_AWAITS_COMMIT : LIMITED_STARTS);
        meter_latency(core, band->lane->queue, LATENCY_WAIT, core_us_since(core, job->head.due_ms));
        if (s->breakers[BREAKER_STARTS].count > 0)
            start_failures_begin_trial(core, s, job);
        if (s->breakers[BREAKER_RUNS].count > 0)
            set_aside_begin_trial(core, s, job);
    }
    if (list_empty(&s->granting))
        list_push_back(&core->granting, &s->granting);
}

/* One round over all hungry sessions, with up to `chunk` jobs each. Returns false if nobody got
 * anything. */
static bool give_round(struct core *core, bool prefetch, uint32_t chunk)
{
    bool any = false;
    core->refused = NULL;
    LIST_FOREACH_SAFE (it, &core->hungry) {
        struct session *s = CONTAINER_OF(it, struct session, hungry);
        if (core->bands_ready == 0)
            return any;
        /* Some jobs are never prefetched, and the worker may be keeping back the results that
         * would free a slot for them. */
        if (s->out >= s->slots && s->batch == core->batch_last)
            core_hurry_ends(core);
        if (prefetch && (s->start_batch > core->batch_stored || suspects_any_fits_session(core, s)))
            continue;
        uint32_t most = prefetch || s->slots > s->credit ? s->credit : s->slots;
        for (uint32_t i = 0; i < chunk && s->out < most && core->out < core->options.out_max; i++) {
            struct band *band = pick(core, s, prefetch);
            if (!band)
                break;
            hand_out(core, s, band);
            any = true;
        }
    }
    return any;
}

/* If a suspect is refused in a round that gives nothing, no session can take it now. */
static void fill_slots(struct core *core)
{
    if (!list_empty(&core->apart))
        suspects_requeue(core);
    for (;;) {
        if (give_round(core, false, 1))
            continue;
        if (!core->refused)
            return;
        suspects_move_apart(core, core->refused);
    }
}

void dispatch(struct core *core)
{
    if (!core->dispatch_wanted)
        return;
    fill_slots(core);
    while (give_round(core, true, 64))
        ;
    while (!list_empty(&core->granting)) {
        struct session *s = CONTAINER_OF(core->granting.next, struct session, granting);
        list_remove(&s->granting);
        flush(core, s);
        if (s->args_batch > core->batch_stored) /* moves it behind the other sessions */
            list_remove(&s->hungry);
        session_refresh(core, s);
    }
    core->free_credit = core->offered;
    core->dispatch_wanted = false; /* bands that pick_band put back have just been checked */
}

/* Its time limits count from now, because the store may have taken long. */
static void begin_now(struct core *core, struct job *job)
{
    job->granted_ms = core_serving_ms(core);
    job->started_wall_ms = core->wall_ms;
    if (job->head.flags & JOB_STARTS_TOTAL)
        job->head.begun_ms = core_smooth_ms(core);
    run_clock_add(core, job);
}

static struct job *job_of(const struct op *op)
{
    return op->type == OP_UPDATE || op->type == OP_ARGS ? op->update.job : NULL;
}

void send_unsent_jobs(struct core *core, struct batch *batch)
{
    for (uint32_t i = 0; i < batch->op_count; i++) {
        struct job *job = job_of(&batch->ops[i]);
        if (!job || !job->unsent || job->place != PLACE_OUT || job->changes > 0)
            continue;
        struct session *s = job->session;
        end_unsent(core, job, LIMITED_STARTS_AFTER_COMMIT);
        if (flight_is_full(&s->flight))
            core->dispatch_wanted = true; /* a debounce may have left it with smaller args */
        s->flight.reserved -= job->flight_reserved;
        if (session_can_receive_jobs(s) &&
            session_queue_room(s, lane_at(core, job->head.lane)->queue) >= 0) {
            begin_now(core, job);
            gather(core, s, job);
        } else {
            change_release(core, job, NULL);
        }
    }
    for (uint32_t i = 0; i < batch->op_count; i++) {
        struct job *job = job_of(&batch->ops[i]);
        if (job && job->place == PLACE_OUT)
            flush(core, job->session);
    }
}

static void take_back(struct core *core, struct job *job)
{
    job->session->full = true;
    if (job->head.flags & JOB_STARTS_TOTAL) { /* the store has this start of its total_timeout */
        change_release(core, job, NULL);
        return;
    }
    ungrant(core, job);
    (void)job_move(core, job, JOB_EV_RELEASE);
    window_place(core, job);
}

static void started(struct core *core, const struct session *s, struct job *const *jobs,
                    uint32_t count)
{
    bool watched = core_watches(core, TOPIC_JOB_STARTED);
    for (uint32_t i = 0; i < count; i++) {
        job_drop_args(jobs[i]);
        if (watched)
            publish_job(core, TOPIC_JOB_STARTED, 0, &jobs[i]->head, s->name, SLICE_EMPTY);
    }
    core->stats.jobs_granted += count;
}

void core_sent(struct core *core, const struct action *action, bool sent)
{
    struct session *s = action->jobs.session;
    uint32_t complete = core->actions.count;
    if (core->failed)
        return;
    if (sent) {
        started(core, s, action->jobs.jobs, action->jobs.count);
    } else {
        for (uint32_t i = 0; i < action->jobs.count; i++)
            take_back(core, action->jobs.jobs[i]);
        session_refresh(core, s);
    }
    if (core->failed)
        core_tell_failure(core, complete);
}
