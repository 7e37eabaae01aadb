/* worker.c: a simulated worker. It has the real link and session of the worker library, and a pool
 * whose handlers only take time and end with a random outcome. */
#include "tests/sim/worker.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/base/os/clock.h"
#include "proto/wire/wire.h"
#include "tests/sim/network.h"
#include "tests/sim/replay.h"
#include "tests/sim/slow/progress.h"
#include "tests/sim/trace.h"
#include "tests/sim/work.h"
#include "worker/lib/handler/run.h"
#include "worker/lib/worker.h"

#define SHARED_MOST   3
#define OWN_MOST      2 /* slots of one queue */
#define SLOTS_MOST    (SHARED_MOST + (NAMES - 1) * OWN_MOST)
#define DELAY_MOST_MS 3000  /* the longest delay that a handler asks for */
#define BACKOFFS_MOST 6     /* after more attempts, the default backoff would outlast the seed */
#define GIVE_UP_MS    30000 /* how long a drain goes on after the last handler has ended */

struct slot {
    struct job *job; /* NULL: free */
    uint64_t end_ms, checkpoint_ms;
    struct replay *replay; /* NULL: its handler has no steps */
};

struct host {
    struct process process;
    struct worker worker;
    struct link link;
    struct pool pool;
    struct pool_place place;
    struct slot slots[SLOTS_MOST];
    struct job *waiting; /* linked by `next`, oldest first */
    struct queue_list queues;
    struct slice kinds[NAMES];
    uint64_t broken_until_ms;  /* until then, by the world's time, every run fails to start */
    uint64_t failing_until_ms; /* until then, every run starts and fails */
    uint64_t give_up_ms;
};

static struct host hosts[WORKERS];

static struct host *host_of(const struct process *p)
{
    return CONTAINER_OF(p, struct host, process);
}

static struct oracle_run run_for_oracle(const struct host *h, const struct job *job)
{
    return (struct oracle_run){h->process.number, job->id, job->run, clock_boot_us()};
}

/* ---- handlers ---- */

/* Puts a msgpack header before the string of under 32 bytes at `room + 1`, and returns the whole
 * value. */
static struct slice prepend_msgpack_string_header(uint8_t *room, int length)
{
    room[0] = (uint8_t)(0xa0 | length);
    return slice_of(room, 1 + (size_t)length);
}

static void set_completed_with_result(struct job *job)
{
    enum { LABEL_BYTES = 32 };
    static char text[LABEL_BYTES + LARGE_BYTES_MOST];
    uint32_t padding = random_padding(world.plan.large_results);
    int length = snprintf(text, LABEL_BYTES, "%" PRIx64 ".%" PRIu32, job->id, job->run);
    struct buf result;
    memset(text + length, ' ', padding);
    buf_init(&result, 2 * sizeof text);
    wire_str(&result, slice_of(text, (size_t)length + padding));
    job->result = result.data;
    job->result_len = (uint32_t)result.len;
    job->outcome = OUTCOME_COMPLETED;
}

static void set_unsuccessful_outcome(struct job *job, enum outcome outcome, const char *code)
{
    struct job_note *note = job_note(job);
    job->outcome = (uint8_t)outcome;
    note->discard = outcome == OUTCOME_PARKED && job->id % 2;
    snprintf(note->code, sizeof note->code, "%s", note->discard ? "hopeless" : code);
    note->delay_ms =
        chance(70) || job->attempt > BACKOFFS_MOST ? 1 + random_below(DELAY_MOST_MS) : 0;
    if (outcome == OUTCOME_SNOOZED && note->delay_ms && USES(holds))
        note->hold =
            (uint8_t)(chance(50) ? MUSTER_HOLD_GROUP : random_index(MUSTER_HOLD_QUEUE + 1));
}

/* Some errors are retried by the application's framework, as with Rails' retry_on. */
static void set_failure(struct job *job, const char *code)
{
    bool retried = USES(framework_retries) && chance(50);
    set_unsuccessful_outcome(job, retried ? OUTCOME_SNOOZED : OUTCOME_FAILED,
                             retried ? RETRIED_CODE : code);
    job_note(job)->failed = retried;
    job_note(job)->hold = 0;
}

static void choose_outcome(const struct host *h, struct job *job)
{
    static const enum outcome mishaps[] = {OUTCOME_FAILED, OUTCOME_FAILED,  OUTCOME_FAILED,
                                           OUTCOME_PARKED, OUTCOME_SNOOZED, OUTCOME_DISCARDED};
    job->decided = job->stop == STOP_NONE || chance(20);
    if (!job->decided)
        return;
    if (world.now_ms < h->broken_until_ms)
        set_unsuccessful_outcome(job, OUTCOME_FAILED, "not_executable");
    else if (world.now_ms < h->failing_until_ms)
        set_failure(job, "broken");
    else if (!world.calm && USES(holds) && chance(10))
        set_unsuccessful_outcome(job, OUTCOME_SNOOZED, "later");
    else if (!world.calm && USES(framework_retries) && chance(30))
        set_failure(job, "mishap");
    else if (!world.calm && USES(retries) && chance(30))
        set_unsuccessful_outcome(job, mishaps[random_index(COUNT_OF(mishaps))], "mishap");
    else
        set_completed_with_result(job);
}

/* If the handler has ended before its last step, gives the job that outcome and returns true. */
static bool use_outcome_of_unfinished_steps(const struct replay *r, struct job *job)
{
    if (!r || !r->ended || r->outcome == OUTCOME_COMPLETED)
        return false;
    job->decided = true;
    job->outcome = (uint8_t)r->outcome;
    job_note(job)->delay_ms = r->delay_ms;
    if (r->died)
        set_unsuccessful_outcome(job, OUTCOME_FAILED, "process_died");
    return true;
}

static void store_checkpoint_and_progress(struct job *job)
{
    uint8_t room[16];
    uint32_t number = job->report ? job->report->checkpoint_number + 1 : 1;
    int length = snprintf((char *)room + 1, sizeof room - 1, "%" PRIu32,
                          model_checkpoint_value(job->run, number));
    if (report_store_checkpoint(job, prepend_msgpack_string_header(room, length)) != 0 ||
        report_store_progress(job, &(struct progress){.done = number}) != 0)
        fail_seed("simulator", "out of memory");
}

static bool meta_contains(const struct job *job, const char *text)
{
    return job->meta.len > 0 && memmem(job->meta.data, job->meta.len, text, strlen(text));
}

static void tally_run_and_features(const struct host *h, const struct job *job)
{
    uint64_t *seen = world.tally.features, nominal_ms;
    world.tally.runs++;
    seen[FEATURE_retries] += job->attempt > 1;
    seen[FEATURE_queue_slots] += h->link.who.queue_slots != NULL;
    seen[FEATURE_max_silence] += h->link.who.max_silence_ms > world.plan.lease_ms;
    seen[FEATURE_groups] += job_group(job).len > 0;
    seen[FEATURE_batches] += job_after(job).len > 0;
    seen[FEATURE_failures] += job->meta.len > 0 && job->meta.data[0] == '{';
    seen[FEATURE_cancel_handlers] +=
        meta_contains(job, "\"cancelled\"") || meta_contains(job, "\"expired\"");
    seen[FEATURE_checkpoints] += job_checkpoint(job).len > 0;
    seen[FEATURE_schedules] += job_schedule(job, &nominal_ms).len > 0;
}

static void begin_run(struct host *h, struct slot *slot, struct job *job, uint64_t now_ms)
{
    bool lasts = !world.calm && chance(5);
    uint64_t ms = random_ms(lasts ? 2 * world.plan.lease_ms : world.plan.job_ms);
    if (world.now_ms < h->failing_until_ms)
        ms = min_u64(ms, 5);
    struct replay *replay = replay_begin(&h->process, job->id, job->run, job->lane->queue);
    *slot = (struct slot){job, replay ? NEVER : now_ms + ms, NEVER, replay};
    if (USES(checkpoints) && chance(50))
        slot->checkpoint_ms = now_ms + random_below(ms);
    job->started_us = job->alive_us = now_ms * 1000;
    job->place = &h->place;
    tally_run_and_features(h, job);
    TRACE(&h->process, "begins %s run %" PRIu32, trace_job_name(job->id), job->run);
    progress_count_useful(TRAFFIC_JOBS, job->args.len);
    ORACLE(handler_began, run_for_oracle(h, job), job->args);
}

static void end_run(struct host *h, struct slot *slot, uint64_t now_ms)
{
    struct job *job = slot->job;
    if (!use_outcome_of_unfinished_steps(slot->replay, job))
        choose_outcome(h, job);
    replay_detach_from_worker(slot->replay);
    *slot = (struct slot){0};
    run_conclude(job);
    job->run_us = (uint32_t)min_u64(now_ms * 1000 - job->started_us, UINT32_MAX);
    job->place = NULL;
    world.tally.features[FEATURE_timeouts] += job->outcome == OUTCOME_TIMEOUT;
    TRACE(&h->process, "ends %s run %" PRIu32 ": %s", trace_job_name(job->id), job->run,
          trace_outcome_name(job->outcome));
    progress_count_useful(TRAFFIC_RESULTS, job->result_len);
    ORACLE(handler_ended, run_for_oracle(h, job), job->outcome,
           slice_of(job->result, job->result_len));
    worker_core_finished(&h->link.core, job);
}

/* ---- the pool ---- */

static void queue_bundle(struct pool *pool, struct job_bundle *bundle)
{
    struct host *h = CONTAINER_OF(pool, struct host, pool);
    struct job **end = &h->waiting;
    process_wake(&h->process, world.now_ms); /* jobs that awaited a lease come late in a turn */
    while (*end)
        end = &(*end)->next;
    for (uint32_t i = 0; i < bundle->count; end = &bundle->jobs[i++].next)
        *end = &bundle->jobs[i];
}

/* A handler needs some time to stop. */
static void hasten_handler_end(struct pool *pool, struct job *job)
{
    struct host *h = CONTAINER_OF(pool, struct host, pool);
    uint64_t end_ms = process_now_ms(&h->process) + random_ms(world.plan.pace_ms);
    for (struct slot *s = h->slots; s < h->slots + SLOTS_MOST; s++)
        s->end_ms = s->job == job ? min_u64(s->end_ms, end_ms) : s->end_ms;
}

static void pass_report_to_core(struct pool *pool, struct report *r)
{
    worker_core_reported(&CONTAINER_OF(pool, struct host, pool)->link.core, r);
}

static void advance_run(struct host *h, struct slot *s, uint64_t now_ms)
{
    if (now_ms * 1000 >= job_deadline_us(s->job) && job_expire(s->job, now_ms * 1000))
        hasten_handler_end(&h->pool, s->job);
    if (now_ms >= s->checkpoint_ms) {
        store_checkpoint_and_progress(s->job);
        s->checkpoint_ms = chance(60) ? now_ms + 1 + random_ms(world.plan.job_ms) : NEVER;
    }
    if (now_ms >= s->end_ms || (s->replay && s->replay->ended))
        end_run(h, s, now_ms);
}

/* Starts waiting jobs in free slots. Jobs that the session has taken back are reported as finished
 * without running. */
static void start_waiting_jobs(struct host *h, uint64_t now_ms)
{
    struct slot *slot = h->slots, *end = h->slots + h->link.who.slots;
    for (struct job **at = &h->waiting, *job; (job = *at);) {
        while (slot < end && slot->job)
            slot++;
        if (slot == end && job->stage == STAGE_WAITING) {
            at = &job->next;
            continue;
        }
        *at = job->next;
        if (job_claim(job, STAGE_RUNNING) && job_may_begin(job, clock_boot_us()))
            begin_run(h, slot, job, now_ms);
        else
            worker_core_finished(&h->link.core, job);
    }
}

static uint64_t pool_deadline_ms(const struct host *h)
{
    uint64_t next_ms = NEVER;
    for (const struct slot *s = h->slots; s < h->slots + SLOTS_MOST; s++) {
        if (s->job)
            next_ms = min_u64(next_ms, min_u64(s->end_ms, s->checkpoint_ms));
        if (s->job && s->job->stop < STOP_TIMEOUT)
            next_ms = min_u64(next_ms, job_deadline_us(s->job) / 1000);
    }
    return next_ms;
}

/* ---- the process ---- */

static bool runs_job_after_loss(const struct host *h)
{
    for (const struct slot *s = h->slots; s < h->slots + SLOTS_MOST; s++)
        if (s->job && s->job->run > s->job->attempt)
            return world.now_ms >= h->process.cut_up_until_ms;
    return false;
}

static uint64_t restart_worker(struct process *p)
{
    process_stop(p);
    process_start_after(p, random_ms(world.plan.pace_ms));
    return NEVER;
}

static uint64_t run_turn(struct process *p)
{
    struct host *h = host_of(p);
    uint64_t now_ms = process_now_ms(p);
    while (link_read(&h->link, now_ms))
        ;
    for (struct slot *s = h->slots; s < h->slots + SLOTS_MOST; s++)
        if (s->job)
            advance_run(h, s, now_ms);
    start_waiting_jobs(h, now_ms);
    if (world.now_ms < p->fragile_until_ms && runs_job_after_loss(h)) {
        TRACE(p, "crashes");
        network_disconnect(p);
        return restart_worker(p);
    }
    if (world.calm) /* a job that other hosts could not start waits for this one's slots */
        h->link.core.usable = UINT32_MAX;
    worker_core_tick(&h->link.core, now_ms);
    uint64_t pool_ms = pool_deadline_ms(h);
    if (h->link.core.draining && pool_ms == NEVER && h->give_up_ms == NEVER)
        h->give_up_ms = now_ms + GIVE_UP_MS;
    if (!worker_core_ended(&h->link.core) && now_ms < h->give_up_ms)
        return min_u64(min_u64(link_due(&h->link), pool_ms), h->give_up_ms);
    TRACE(p, "has drained");
    world.tally.features[FEATURE_drains]++;
    return restart_worker(p);
}

static void trace_log_line(void *user, bool trouble, const char *text)
{
    (void)trouble;
    TRACE(user, "logs: %s", text);
}

static void choose_slots(struct host *h, struct worker_identity *who)
{
    bool divides = USES(queue_slots) && chance(70);
    for (uint32_t i = 0; i < h->queues.count; i++)
        h->queues.slots[i] = divides ? random_index(OWN_MOST + 1) : 0;
    worker_serve(who, &h->queues,
                 queue_list_total_slots(&h->queues, 1 + random_index(SHARED_MOST)));
}

/* Chooses the worker's queues and kinds. The first worker serves all of them, so that every job can
 * run. */
static void choose_queues_kinds_and_slots(struct host *h, struct worker_identity *who,
                                          struct known_worker *known)
{
    unsigned own_queue = random_index(world.plan.names), own_kind = random_index(world.plan.names);
    *who = (struct worker_identity){
        .name = slice_str(h->process.name), .strict = chance(20), .kinds = h->kinds};
    who->max_silence_ms = random_max_silence_ms();
    known->runs = true;
    for (size_t i = 0; i < sizeof who->session; i++)
        known->session[i] = who->session[i] = (uint8_t)random_below(256);
    for (unsigned i = 0; i < NAMES; i++) {
        known->queues[i] = h == hosts || i == own_queue || chance(50);
        known->kinds[i] = h == hosts || i == own_kind || chance(50);
        if (known->queues[i])
            (void)queue_list_put(&h->queues, slice_str(queue_names[i]), 0);
        if (known->kinds[i])
            h->kinds[who->kind_count++] = slice_str(kind_names[i]);
    }
    choose_slots(h, who);
}

static void start_worker(struct process *p)
{
    static const struct pool_ops ops = {
        .submit = queue_bundle, .stop = hasten_handler_end, .reported = pass_report_to_core};
    static char endpoint[] = "the broker", *endpoints[] = {endpoint};
    struct host *h = host_of(p);
    *h =
        (struct host){.process = *p, .pool.ops = &ops, .place.pool = &h->pool, .give_up_ms = NEVER};
    h->worker = (struct worker){.brokers = {endpoints, 1}, .pool = &h->pool, .user = p};
    h->worker.on_log = world.checks.traces ? trace_log_line : NULL;
    p->clocks.monotonic_ms = 1 + (int64_t)random_below(1u << 30);
    choose_queues_kinds_and_slots(h, &h->worker.who, &world.known_workers[h - hosts]);
    link_init(&h->link, &h->worker, NULL, 0, rng_u64(&world.rng));
    if (chance(30))
        h->link.core.part_jobs = 1 + random_index(2);
}

static void stop_worker(struct process *p)
{
    struct host *h = host_of(p);
    for (struct slot *s = h->slots; s < h->slots + SLOTS_MOST; s++)
        replay_detach_from_worker(s->replay);
    link_fini(&h->link);
    ORACLE(record_process_end, p->number);
    world.known_workers[h - hosts].runs = false;
}

void workers_init(void)
{
    static const struct program program = {start_worker, run_turn, stop_worker};
    for (unsigned i = 0; i < world.plan.workers; i++) {
        world.workers[i] = world_add_process(&hosts[i].process, &program, "worker", i + 1);
        process_start_after(world.workers[i], random_ms(world.plan.pace_ms));
    }
}

/* ---- what the seed does to workers ---- */

bool worker_is_idle(const struct process *p)
{
    const struct worker_core *c = &host_of(p)->link.core;
    return p->number && c->state == LINK_SERVING && !c->draining && !c->held_jobs &&
           !c->abandoned && results_empty(&c->results);
}

uint64_t workers_random_running_job(struct slice *ret_batch)
{
    unsigned count = world.plan.workers * SLOTS_MOST, first = random_index(count);
    *ret_batch = SLICE_EMPTY;
    for (unsigned i = first; i < first + count; i++) {
        const struct host *h = &hosts[i % count / SLOTS_MOST];
        const struct job *job = h->process.number ? h->slots[i % SLOTS_MOST].job : NULL;
        if (job) {
            *ret_batch = job_batch_name(job);
            return job->id;
        }
    }
    return 0;
}

void worker_drain(struct process *p)
{
    TRACE(p, "is told to drain");
    worker_core_drain(&host_of(p)->link.core);
    process_wake(p, world.now_ms);
}

void worker_resize_randomly(struct process *p)
{
    struct link *l = &host_of(p)->link;
    bool reloads = chance(50);
    if (reloads && USES(queue_slots))
        choose_slots(host_of(p), &l->who);
    l->core.share = l->who.slots;
    l->core.usable =
        p == world.workers[0] || chance(50) ? UINT32_MAX : random_index(l->who.slots + 1);
    TRACE(p, "changes what it offers");
    if (reloads)
        worker_core_changed(&l->core, process_now_ms(p));
    process_wake(p, world.now_ms);
}

void worker_make_starts_fail(struct process *p, uint64_t ms)
{
    host_of(p)->broken_until_ms = world_extend_fault_time(ms);
}

void worker_make_runs_fail(struct process *p, uint64_t ms)
{
    host_of(p)->failing_until_ms = world_extend_fault_time(ms);
}

static void visit_held_runs_in_bundles(const struct list *bundles, model_visit_fn *visit, void *ctx)
{
    LIST_FOREACH (it, bundles) {
        const struct job_bundle *b = CONTAINER_OF(it, const struct job_bundle, link);
        for (const struct job *job = b->jobs; job < b->jobs + b->count; job++)
            if (job->fate == FATE_HELD)
                visit(job->id, job->run, ctx);
    }
}

static void visit_runs_in_frames(const struct host *h, const struct list *frames,
                                 model_visit_fn *visit, void *ctx)
{
    LIST_FOREACH (it, frames) {
        const struct frame *f = CONTAINER_OF(it, const struct frame, link);
        char why[128];
        struct msg m;
        if (f->type != MSG_JOBS || wire_decode(f->blob->bytes, &m, why, sizeof why) != 0)
            continue;
        for (uint32_t i = 0; m.jobs.hello == h->link.core.hello && i < m.jobs.count; i++)
            visit(job_ref_id(m.jobs.ids, m.jobs.first_id, i),
                  m.jobs.runs.len ? slice_u32_at(m.jobs.runs, i) : 1, ctx);
    }
}

void worker_each_run(unsigned worker, model_visit_fn *visit, void *ctx)
{
    const struct host *h = &hosts[worker];
    visit_held_runs_in_bundles(&h->link.core.old, visit, ctx);
    visit_held_runs_in_bundles(&h->link.core.fresh, visit, ctx);
    visit_runs_in_frames(h, &h->process.inboxes[0], visit, ctx);
    if (h->process.connection)
        visit_runs_in_frames(h, &h->process.connection->streams[DOWN].frames, visit, ctx);
}
