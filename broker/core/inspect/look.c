/* look.c: what the caller may see of the core: workers, statistics, granted jobs. */
#include <stdlib.h>

#include "broker/core/inspect/inner.h"

void core_job_grant(const struct core *core, const struct job *job, struct job_grant *ret)
{
    const struct lane *lane = lane_at(core, job->head.lane);
    ret->id = job->head.id;
    ret->run = job->head.run;
    ret->attempt = job_used_attempts(&job->head) + 1;
    ret->max_attempts = job->spec->max_attempts;
    ret->interrupted = job->head.flags & JOB_INTERRUPTED;
    ret->run_timeout_ms = run_limit_ms(core, job);
    ret->stall_ms = job->spec->stall_ms;
    ret->lane = job->head.lane;
    ret->queue = lane->queue->name;
    ret->kind = lane->kind;
    ret->args = job->args;
    ret->checkpoint = job->checkpoint;
    ret->meta = job->spec->meta;
    ret->traceparent = job->spec->traceparent;
    ret->group_key = job->spec->group_key;
    ret->batch = job->spec->batch;
    ret->after = job->spec->after;
    ret->schedule = job->spec->schedule;
    ret->nominal_ms = job->spec->nominal_ms;
}

const struct progress *core_job_progress(const struct core *core, uint64_t id)
{
    const struct job *job = job_find(core, id);
    return job ? job->progress : NULL;
}

bool core_job_runs(const struct core *core, uint64_t id)
{
    const struct job *job = job_find(core, id);
    return job && job->place == PLACE_OUT;
}

bool core_worker_next(const struct core *core, const void **cursor, struct slice who,
                      struct worker_view *ret)
{
    const struct session *s = *cursor;
    const struct list *at = s ? &s->link : &core->sessions;
    do {
        at = at->next;
        if (at == &core->sessions)
            return false;
        s = CONTAINER_OF(at, const struct session, link);
    } while (!session_meant(s, who));
    *ret = (struct worker_view){
        .session = slice_of(s->id, SESSION_ID_BYTES),
        .name = s->name,
        .host = s->host,
        .version = s->version,
        .commit = s->commit,
        .state = s->drained && s->state == SESSION_ALIVE ? SESSION_DRAINING : s->state,
        .drained = s->drained,
        .pid = s->pid,
        .slots = s->slots,
        .credit = s->credit,
        .out = s->out,
        .queues = s->queue_names,
        .kinds = s->kinds,
        .queue_slots = s->queue_slots,
        .queue_count = s->queue_count,
        .kind_count = s->kind_count,
        .completed = s->rates.counts[RATE_COMPLETED],
        .failed = s->rates.counts[RATE_FAILED],
        .runs = s->rates.counts[RATE_RUNS],
        .run_us = s->run_us,
    };
    rates_read(core, &s->rates, &ret->figures);
    *cursor = s;
    return true;
}

bool core_lost_worker_next(const struct core *core, const void **cursor, struct lost_worker *ret)
{
    const struct list *at = *cursor ? *cursor : &core->sessions;
    while ((at = at->next) != &core->lapsed) {
        if (at == &core->sessions) {
            at = &core->lapsed;
            continue;
        }
        const struct session *s = CONTAINER_OF(at, const struct session, link);
        if (s->lost_ms) {
            *ret = (struct lost_worker){s->name, s->lost_ms};
            *cursor = at;
            return true;
        }
    }
    return false;
}

uint32_t core_worker_jobs(const struct core *core, const void *cursor, uint64_t *ids, uint32_t max)
{
    (void)core;
    const struct session *s = cursor;
    uint32_t count = 0;
    LIST_FOREACH (it, &s->jobs) {
        if (count == max)
            break;
        ids[count++] = CONTAINER_OF(it, const struct job, link)->head.id;
    }
    return count;
}

static int by_value(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

void core_get_stats(const struct core *core, struct core_stats *ret)
{
    uint32_t sorted[COMMIT_SAMPLES];
    uint32_t n = core->commit_count < COMMIT_SAMPLES ? core->commit_count : COMMIT_SAMPLES;
    memcpy(sorted, core->commit_us, n * sizeof sorted[0]);
    qsort(sorted, n, sizeof sorted[0], by_value);
    *ret = core->stats;
    ret->commit_us_p50 = n ? sorted[n / 2] : 0;
    ret->commit_us_p99 = n ? sorted[n * 99 / 100] : 0;
    ret->clients = core->client_count;
    ret->schedules = core->schedules.by_name.count;
    ret->out = core->out;
    ret->doubt = core->doubt_count;
    ret->resident_jobs = core->jobs.count;
    ret->resident_bytes = core->window_bytes;
    ret->uncommitted_bytes = core->uncommitted;
    ret->lanes = core->lane_count;
    ret->workers = 0;
    LIST_FOREACH (it, &core->sessions) {
        (void)it;
        ret->workers++;
    }
}

const char *topic_name(enum topic topic)
{
    static const char *const names[TOPIC_COUNT] = {
#define TOPIC(symbol, name, has_queue) [TOPIC_##symbol] = name,
#include "proto/model/topic.def"
    };
    return topic < TOPIC_COUNT ? names[topic] : "";
}

bool topic_has_queue(enum topic topic)
{
    static const bool has[TOPIC_COUNT] = {
#define TOPIC(symbol, name, has_queue) [TOPIC_##symbol] = has_queue,
#include "proto/model/topic.def"
    };
    return topic < TOPIC_COUNT && has[topic];
}
