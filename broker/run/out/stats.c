/* stats.c: the broker's figures as one map. */
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "broker/run/out/health_report.h"
#include "broker/run/out/pairs.h"
#include "broker/run/out/reply.h"
#include "broker/run/resources.h"
#include "proto/base/commit.h"
#include "proto/base/text/text.h"

struct figure {
    const char *name;
    size_t offset; /* of a uint64_t in the struct with the figures */
};

/* Figures that are reported as the core has them. */
static const struct figure core_figures[] = {
#define FIGURE(name, field)                                                                        \
    {                                                                                              \
        name, offsetof(struct core_stats, field)                                                   \
    }
    FIGURE("workers", workers),
    FIGURE("clients", clients),
    FIGURE("running", out),
    FIGURE("in_doubt", doubt),
    FIGURE("resident_jobs", resident_jobs),
    FIGURE("resident_bytes", resident_bytes),
    FIGURE("uncommitted_bytes", uncommitted_bytes),
    FIGURE("lanes", lanes),
    FIGURE("submits", submits),
    FIGURE("jobs_submitted", jobs_submitted),
    FIGURE("jobs_granted", jobs_granted),
    FIGURE("results", results),
    FIGURE("stale_results", stale_results),
    FIGURE("duplicate_submits", duplicate_submits),
    FIGURE("lapses", lapses),
    FIGURE("commits", batches),
    FIGURE("trimmed_parked", trimmed_parked),
    FIGURE("disk_used_bytes", disk_used),
    FIGURE("disk_free_bytes", disk_free),
    FIGURE("clock_shifts", clock_shifts),
    FIGURE("schedules", schedules),
    FIGURE("schedule_fired", verdicts[VERDICT_FIRED]),
    FIGURE("schedule_skipped", verdicts[VERDICT_SKIPPED]),
    FIGURE("schedule_missed", verdicts[VERDICT_MISSED]),
#undef FIGURE
};
#define CORE_FIGURES (sizeof core_figures / sizeof core_figures[0])

/* Sums over all queues. */
struct totals {
    uint64_t queues, ready, scheduled, blocked, failing, parked;
    uint64_t completed, failed, lost, cancelled, expired;
    const struct queue_view *oldest; /* the queue whose first job has waited for longest, or NULL */
};

static struct totals sum(const struct queue_view *queues, uint32_t count)
{
    struct totals t = {.queues = count};
    for (uint32_t i = 0; i < count; i++) {
        const struct queue_counters *c = &queues[i].info.counters;
        t.ready += c->ready;
        t.scheduled += c->scheduled;
        t.blocked += c->blocked;
        t.failing += c->failing;
        t.parked += c->parked;
        t.completed += c->completed;
        t.failed += c->failed;
        t.lost += c->lost;
        t.cancelled += c->cancelled;
        t.expired += c->expired;
        if (queues[i].oldest_ready_ms > (t.oldest ? t.oldest->oldest_ready_ms : 0))
            t.oldest = &queues[i];
    }
    return t;
}

static const struct figure total_figures[] = {
#define FIGURE(field)                                                                              \
    {                                                                                              \
#field, offsetof(struct totals, field)                                                     \
    }
    FIGURE(queues),  FIGURE(ready),     FIGURE(scheduled), FIGURE(blocked),
    FIGURE(failing), FIGURE(parked),    FIGURE(completed), FIGURE(failed),
    FIGURE(lost),    FIGURE(cancelled), FIGURE(expired),
#undef FIGURE
};
#define TOTAL_FIGURES (sizeof total_figures / sizeof total_figures[0])

/* From NULL: nil for each. */
static void put_figures(struct map_writer *map, const struct figure *figures, size_t count,
                        const void *from)
{
    for (size_t i = 0; i < count; i++) {
        uint64_t value;
        struct buf *out = put_key(map, figures[i].name);
        if (from) {
            memcpy(&value, (const char *)from + figures[i].offset, sizeof value);
            wire_uint(out, value);
        } else {
            wire_nil(out);
        }
    }
}

/* nil if it is unknown. */
static void put_seconds(struct map_writer *map, const char *key, bool known, uint64_t ms)
{
    struct buf *out = put_key(map, key);
    if (known)
        wire_float(out, (double)ms / 1000);
    else
        wire_nil(out);
}

/* NULL while the store hangs, since only it knows them. */
static void put_totals(struct map_writer *map, const struct totals *t)
{
    const struct queue_view *oldest = t ? t->oldest : NULL;
    put_figures(map, total_figures, TOTAL_FIGURES, t);
    put_seconds(map, "oldest_ready_s", t != NULL, oldest ? oldest->oldest_ready_ms : 0);
    put_text(map, "oldest_ready_queue", oldest ? oldest->info.name : SLICE_EMPTY);
}

/* Received messages. What could not be sent says nothing about a peer: it may just have left. */
static uint64_t dropped(const struct broker *b)
{
    static const enum router_count received[] = {ROUTER_MULTIPART, ROUTER_ROUTING_ID,
                                                 ROUTER_NO_MEMORY};
    uint64_t total = 0;
    for (int side = 0; side < SIDE_COUNT; side++) {
        for (size_t i = 0; i < sizeof received / sizeof *received; i++)
            total += router_counter(b->sides[side], received[i]);
    }
    return total;
}

static uint64_t refused(const struct broker *b)
{
    uint64_t total = 0;
    for (int side = 0; side < SIDE_COUNT; side++) {
        for (int i = 0; i < REFUSAL_COUNT; i++)
            total += b->refused[side][i];
    }
    return total;
}

/* nil: without PostgreSQL there are no standbys. */
static void put_standbys(struct map_writer *map, struct broker *b)
{
    struct standbys all = serving_copy_standbys(&b->serving);
    uint64_t lag_ms = 0;
    for (uint32_t i = 0; i < all.count; i++)
        lag_ms = all.list[i].lag_ms > lag_ms ? all.list[i].lag_ms : lag_ms;
    put_seconds(map, "standby_lag_s", all.count > 0, lag_ms);
    struct buf *out = put_key(map, "standbys");
    if (b->config->store)
        wire_array(out, standbys_count_ready(&all));
    else
        wire_nil(out);
    for (uint32_t i = 0; i < all.count; i++)
        if (standby_is_ready(&all.list[i]))
            wire_cstr(out, all.list[i].name);
    put_key(map, "took_over");
    if (b->config->store)
        wire_bool(out, b->serving.stood_by);
    else
        wire_nil(out);
}

/* While no jobs are taken, the inbox may not be readable: then a count of 0 says nothing. */
static void put_sql_jobs(struct map_writer *map, const struct broker *b,
                         const struct intake_status *s)
{
    struct buf *out = put_key(map, "sql_jobs");
    if (!b->intake) {
        wire_nil(out);
        return;
    }
    struct map_writer inner = wire_map_begin(out);
    put_seconds(&inner, "stopped_s", true, s->stopped_ms);
    put_number_or_nil(&inner, "waiting", s->waiting || !s->stopped_ms, s->waiting);
    put_seconds(&inner, "oldest_s", s->waiting || !s->stopped_ms, s->oldest_ms);
    put_number_or_nil(&inner, "refused", s->refused || !s->stopped_ms, s->refused);
    wire_map_end(&inner);
}

static void put_process(struct map_writer *map, struct broker *b, const struct core_stats *stats,
                        const struct queue_view *queues, uint32_t count, bool sees_workers)
{
    char time[TIME_TEXT_BYTES], host[HOST_NAME_MAX + 1] = "";
    struct intake_status intake = intake_status(b->intake);
    time_format(b->wall_ms, time);
    (void)gethostname(host, sizeof host - 1);
    put_text(map, "topic", slice_str("broker.stats"));
    put_text(map, "time", slice_str(time));
    put_text(map, "version", slice_str(MUSTER_VERSION));
    put_text(map, "commit", slice_str(build_commit));
    put_number(map, "shard", b->config->shard);
    put_number(map, "epoch", b->epoch);
    put_text(map, "host", slice_str(host));
    put_standbys(map, b);
    put_float(map, "uptime_s", (double)(b->now_ms - b->started_ms) / 1000);
    health_report_encode(put_key(map, "health"), b, &intake, queues, count, sees_workers);
    put_sql_jobs(map, b, &intake);
    put_number(map, "rss_anon_bytes", resources_memory());
    put_number(map, "frames_dropped", dropped(b));
    put_number(map, "frames_refused", refused(b));
    struct map_writer inner = wire_map_begin(put_key(map, "commit_ms"));
    put_float(&inner, "p50", (double)stats->commit_us_p50 / 1000);
    put_float(&inner, "p99", (double)stats->commit_us_p99 / 1000);
    wire_map_end(&inner);
}

void reply_stats(struct buf *out, struct broker *b, const struct queue_view *queues, uint32_t count,
                 bool sees_workers)
{
    struct core_stats stats = {0};
    struct totals totals = sum(queues, count);
    struct figures figures;
    core_get_stats(b->core, &stats);
    core_get_figures(b->core, &figures);
    struct map_writer map = wire_map_begin(out);
    put_process(&map, b, &stats, queues, count, sees_workers);
    put_totals(&map, queues ? &totals : NULL);
    reply_figures(&map, &figures);
    /* Another broker may know better by now. */
    put_figures(&map, core_figures, CORE_FIGURES,
                serving_lease_is_valid(&b->serving) ? &stats : NULL);
    wire_map_end(&map);
}
