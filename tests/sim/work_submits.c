/* work_submits.c: submits jobs with random options. There are few names, so that jobs often share a
 * group, a key, or a batch that is open, running, ended or unknown. */
#include <inttypes.h>
#include <stdio.h>

#include "proto/base/text/text.h"
#include "tests/sim/client.h"
#include "tests/sim/model/model_flow.h"
#include "tests/sim/work.h"
#include "tests/sim/worker.h"

#define JOBS_MOST      6 /* submitted together */
#define IDS_KEPT       64
#define RECENT_BATCHES 4
#define AFTER_MOST     3
#define TEXT_BYTES     (AFTER_MOST * (size_t)BATCH_NAME_BYTES)

static struct {
    uint64_t ids[IDS_KEPT];
    unsigned id_count, key_count;
    uint64_t members[JOB_BATCHES];
    int newest_batch, imported_batch;
} known;

/* The jobs of one submit, with the texts that their options borrow. */
struct draft {
    struct new_job job;
    char texts[JOB_OPTIONS][TEXT_BYTES];
    unsigned count;
    uint32_t features;
    int batch;
    uint64_t slices; /* how many slices the imported file has */
};

void submits_init(void)
{
    memset(&known, 0, sizeof known);
    for (int n = 0; n < JOB_BATCHES; n++)
        snprintf(batch_names[n], BATCH_NAME_BYTES, "b%02d", n);
}

void submits_on_ack(uint64_t id, int batch)
{
    known.ids[known.id_count++ % IDS_KEPT] = id;
    if (batch != NO_NAME)
        known.members[batch]++;
}

uint64_t submits_random_job_id(void)
{
    return known.ids[random_below(min_u64(known.id_count, IDS_KEPT))];
}

static void apply_option_text(struct draft *d, enum job_option option)
{
    char why[JOB_OPTION_WHY_SIZE];
    if (job_option_set(&d->job.options, option, d->texts[option], why) != 0)
        fail_seed("simulator", "\"%s\" is no value of an option: %s", d->texts[option], why);
}

#define SET(d, option, ...)                                                                        \
    (snprintf((d)->texts[JOB_OPTION_##option], TEXT_BYTES, __VA_ARGS__),                           \
     apply_option_text(d, JOB_OPTION_##option))
#define SET_MS(d, option, ms) ((d)->job.options.values[JOB_OPTION_##option].number = 1 + (ms))
#define HAS(d, option)        ((d)->job.options.values[JOB_OPTION_##option].number != 0)

/* ---- times and attempts ---- */

/* Submits are refused unless they expire later than this. */
static uint64_t due_in_ms(const struct draft *d)
{
    const struct job_value *values = d->job.options.values;
    if (HAS(d, at))
        return values[JOB_OPTION_at].number - world.wall_ms;
    return values[JOB_OPTION_delay].number + values[JOB_OPTION_debounce].number;
}

static void choose_timing_and_retry_options(struct draft *d)
{
    uint64_t pace_ms = world.plan.pace_ms;
    if (USES(delays) && !HAS(d, debounce) && chance(30)) {
        d->features |= FEATURE_BIT(delays);
        if (chance(70))
            SET_MS(d, delay, random_ms(5 * pace_ms));
        else
            SET_MS(d, at, world.wall_ms + random_ms(5 * pace_ms));
    }
    if (USES(expiry) && chance(20))
        SET_MS(d, expires_in, due_in_ms(d) + random_ms(8 * pace_ms));
    if (USES(timeouts) && chance(20))
        SET_MS(d, run_timeout, random_ms(pace_ms));
    if (USES(timeouts) && chance(10))
        SET_MS(d, stall, random_ms(pace_ms));
    if (USES(timeouts) && chance(15))
        SET_MS(d, total_timeout, random_ms(8 * pace_ms));
    SET(d, max_attempts, "%u", 1 + random_index(4));
    SET(d, backoff, "%s:%" PRIu64 "ms:%" PRIu64 "ms", chance(50) ? "linear" : "exponential",
        pace_ms / 2, 2 * pace_ms);
}

/* ---- groups and unique keys ---- */

static void choose_unique_options(struct draft *d)
{
    unsigned unique = random_index(NAMES);
    d->features |= FEATURE_BIT(unique);
    d->count = 1 + d->count / JOBS_MOST;
    SET(d, unique_key, "%s", group_names[NAMES + unique]);
    if (USES(groups) && chance(30))
        SET(d, group_key, "%s", group_names[random_index(NAMES)]);
    if (unique == UNIQUE_ENDED)
        SET(d, unique_until, "ended");
    if (unique == UNIQUE_DEBOUNCED) {
        SET(d, debounce, "%dms", DEBOUNCE_MS);
        SET(d, debounce_max, "%dms", DEBOUNCE_MAX_MS);
    }
}

static void choose_ordered_options(struct draft *d)
{
    if (!USES(ordered) || !chance(USES(groups) ? 30 : 80))
        return;
    d->features |= FEATURE_BIT(ordered);
    SET(d, ordered, "true");
    if (chance(50))
        SET(d, skip_parked, "true");
}

/* Ordered jobs mostly get a group that has no unordered jobs. */
static void choose_group(struct draft *d)
{
    unsigned group = random_index(NAMES);
    if (USES(groups) && USES(ordered) && chance(80))
        group = HAS(d, ordered) ? 0 : 1 + group % (NAMES - 1);
    if (HAS(d, ordered) || (USES(groups) && chance(85)))
        SET(d, group_key, "%s", group_names[group]);
}

/* ---- batches ---- */

static int pick_recent_batch(void)
{
    return known.newest_batch -
           (int)random_below(min_u64(RECENT_BATCHES, 1 + (uint64_t)known.newest_batch));
}

static int allocate_batch_number(void)
{
    known.newest_batch += known.newest_batch + 1 < JOB_BATCHES;
    return known.newest_batch;
}

/* Returns a recent batch, which usually has members already. */
static int pick_batch_with_members(void)
{
    int n = pick_recent_batch();
    while (n > 0 && !known.members[n] && chance(90))
        n--;
    return n;
}

/* Returns the batch of a job that is running now, as if that job's handler were submitting. */
static int pick_batch_of_running_job(void)
{
    struct slice name;
    (void)workers_random_running_job(&name);
    return name.len ? batch_name_index(name) : pick_batch_with_members();
}

struct slice submits_random_batch_filter(void)
{
    static char name[BATCH_NAME_BYTES];
    if (!USES(batches) || chance(30))
        return SLICE_EMPTY;
    memcpy(name, batch_names[pick_batch_with_members()], sizeof name);
    if (chance(10))
        name[strlen(name) - 1] = '*';
    return slice_str(name);
}

static void join_batch(struct draft *d, int batch)
{
    d->batch = batch;
    SET(d, batch, "%s", batch_names[batch]);
    if (chance(30))
        SET(d, keep_result, "true");
}

/* Makes the job wait for `batch`, unless that is its own batch or it waits for it already; the
 * library refuses both. */
static void add_awaited_batch(struct draft *d, int batch)
{
    static const char *const conditions[] = {"completed", "ended", "failed"};
    char *names = d->texts[JOB_OPTION_after], *name = batch_names[batch];
    size_t used = strlen(names);
    if (batch == d->batch || strstr(names, name))
        return;
    snprintf(names + used, TEXT_BYTES - used, "%s%s", used ? "," : "", name);
    apply_option_text(d, JOB_OPTION_after);
    SET(d, run_if, "%s", conditions[random_index(COUNT_OF(conditions))]);
    SET(d, expect, "%u", chance(80) ? 1 : random_index(5));
}

/* Makes the draft part of an import: some slices of a file, or the job that waits for them all. The
 * slices are usually the next ones, but may be repeated or come too early. */
static void make_draft_part_of_import(struct draft *d)
{
    int batch = known.imported_batch && chance(80) ? known.imported_batch : allocate_batch_number();
    uint64_t slices = 2 + (uint64_t)batch % 4, had = known.members[batch];
    uint64_t position = chance(70) && had <= slices ? had : random_below(slices + 1);
    known.imported_batch = batch;
    d->slices = slices;
    d->job.source = (struct job_source){.hash = chance(95) ? 7 : 8, .position = position};
    d->count = (unsigned)min_u64(d->count, position < slices ? slices - position : 1);
    if (position < slices) {
        join_batch(d, batch);
        return;
    }
    add_awaited_batch(d, batch);
    SET(d, expect, "%" PRIu64, slices);
}

static void choose_batch_options(struct draft *d)
{
    unsigned dice = random_index(90);
    d->count = chance(70) ? 1 + d->count % 2 : d->count;
    if (dice < 15) {
        make_draft_part_of_import(d);
    } else if (dice < 35) {
        join_batch(d, chance(60) ? allocate_batch_number() : pick_recent_batch());
    } else if (dice < 45) { /* a running member adds jobs to its batch */
        join_batch(d, pick_batch_of_running_job());
    } else if (dice < 55) { /* the added jobs wait for another batch */
        join_batch(d, pick_batch_of_running_job());
        add_awaited_batch(d, pick_batch_with_members());
    } else { /* a callback, or a node of a graph */
        if (chance(50))
            join_batch(d, chance(70) ? allocate_batch_number() : pick_recent_batch());
        for (unsigned n = chance(60) ? 1 : 1 + random_index(AFTER_MOST); n > 0; n--)
            add_awaited_batch(d, pick_batch_with_members());
    }
}

/* ---- submitting ---- */

/* A unique job gets an unused idempotency key, so that any duplicate is a merge. */
static uint32_t choose_idempotency_key(struct draft *d)
{
    job_option_unset(&d->job.options, JOB_OPTION_idempotency_key);
    job_option_unset(&d->job.options, JOB_OPTION_idempotency_until);
    bool tied = USES(tied_keys) && chance(40);
    if (d->job.source.hash || !(tied || (USES(keys) && chance(25))))
        return 0;
    /* Tied keys are fewer, so that they are often taken again. */
    unsigned shared = random_index(tied ? MODEL_KEYS / 4 : MODEL_KEYS);
    SET(d, idempotency_key, "key%u", HAS(d, unique_key) ? MODEL_KEYS + known.key_count++ : shared);
    if (tied)
        SET(d, idempotency_until, "%s", chance(50) ? "ended" : "deleted");
    return (tied ? FEATURE_BIT(tied_keys) : 0) | (HAS(d, unique_key) ? 0 : FEATURE_BIT(keys));
}

/* A compaction needs many rows that their jobs have left, behind a few jobs that stay. */
static void choose_retention(struct draft *d)
{
    if (USES(compaction) && chance(85)) {
        SET(d, retain_for, "1ms");
    } else if (USES(compaction)) {
        d->count = 1;
    } else if (USES(retention) && chance(50)) {
        d->features |= FEATURE_BIT(retention);
        SET(d, retain_for, "%" PRIu64 "ms", chance(30) ? 0 : random_ms(8 * world.plan.pace_ms));
    }
}

static void choose_options(struct draft *d)
{
    d->job.kind = kind_names[random_index(world.plan.names)];
    SET(d, queue, "%s", queue_names[random_index(world.plan.names)]);
    SET(d, priority, "%u", 4 + random_index(world.plan.names));
    if (chance(10))
        SET(d, meta, "trace");
    if (USES(notify) && chance(50))
        d->features |= FEATURE_BIT(notify);
    if (USES(unique) && chance(50)) {
        choose_unique_options(d);
    } else {
        choose_ordered_options(d);
        if (USES(batches) && chance(90))
            choose_batch_options(d);
    }
    choose_timing_and_retry_options(d);
    if (USES(cancel_handlers) && chance(60))
        SET(d, handle_cancelled, "true");
    if ((USES(failures) || USES(cancel_handlers)) && chance(50))
        SET(d, on_failure, "%s", kind_names[random_index(world.plan.names)]);
    if (USES(failures) && chance(30))
        SET(d, discard_failed, "true");
    choose_retention(d);
}

/* Returns NO_NAME once half of the batches are used, which leaves the rest to other jobs. */
static int find_or_name_batch_of_call(uint64_t id, struct slice origin)
{
    char job[JOB_ID_TEXT_BYTES], name[BATCH_NAME_BYTES] = "";
    job_id_format(id, job);
    snprintf(name, sizeof name, "%s/%.*s", job, SLICE_FMT(origin));
    if (batch_name_index(slice_str(name)) == NO_NAME && known.newest_batch < JOB_BATCHES / 2)
        memcpy(batch_names[allocate_batch_number()], name, sizeof name);
    return batch_name_index(slice_str(name));
}

void submit_jobs_of_call(uint64_t id, struct slice origin, const char *queue)
{
    int batch = find_or_name_batch_of_call(id, origin);
    if (chance(50))
        queue = queue_names[random_index(world.plan.names)];
    if (USES(max_waiting) && chance(50)) /* or few calls would meet a full queue */
        send_max_waiting(world.running, queue, 1);
    for (unsigned left = batch == NO_NAME ? 0 : 2 + random_index(2); left > 0; left--) {
        struct draft d = {.job.options = job_options_none, .batch = NO_NAME};
        d.job.kind = kind_names[random_index(world.plan.names)];
        SET(&d, queue, "%s", queue);
        choose_timing_and_retry_options(&d);
        if (left > 1)
            join_batch(&d, batch);
        else
            add_awaited_batch(&d, batch);
        (void)client_submit_job(world.running, &d.job, d.features, d.batch);
    }
}

void submit_random_jobs(struct process *client)
{
    struct draft d = {.job.options = job_options_none, .batch = NO_NAME};
    d.count = 1 + random_index(JOBS_MOST);
    choose_options(&d);
    for (unsigned i = 0; i < d.count; i++) {
        struct job_source *source = &d.job.source;
        if (!HAS(&d, unique_key))
            choose_group(&d);
        source->seal = source->hash && source->position + 1 == d.slices;
        if (!client_submit_job(client, &d.job, d.features | choose_idempotency_key(&d), d.batch))
            return;
        source->position += source->hash != 0;
    }
}

void submit_backlog(struct process *client)
{
    struct draft d = {.job.options = job_options_none, .batch = NO_NAME};
    d.job.kind = kind_names[random_index(world.plan.names)];
    SET(&d, queue, "%s", queue_names[random_index(world.plan.names)]);
    SET(&d, max_attempts, "%u", 1 + random_index(3));
    SET(&d, backoff, "fixed:%" PRIu64 "ms", world.plan.pace_ms);
    for (unsigned i = 0; i < BACKLOG_JOBS; i++)
        if (!client_submit_job(client, &d.job, 0, NO_NAME))
            return;
}
