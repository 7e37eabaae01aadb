/* health_report.c: writes the broker's health: the core's findings, plus those about the database,
 * the standbys, full queues, the history and workers. */
#include "broker/run/out/health_report.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "broker/core/inspect/worker_health.h"
#include "broker/run/log.h"
#include "broker/run/out/pairs.h"
#include "broker/run/pg/outage.h"
#include "proto/base/compare.h"
#include "proto/base/text/duration.h"

#define CHECK_MS     1000
#define STOPPED_MS   3000   /* the intake needs less time than this to reconnect */
#define WAITING_MS   60000  /* a job from SQL should have left the inbox after this time */
#define TOOK_OVER_MS 600000 /* how long a takeover is reported */
#define CUT_SHORT_MS 600000 /* how long a cut retain_for is reported, and not logged again */
#define FINDINGS_MAX (8 + SYMPTOM_COUNT) /* all warnings at once; there are fewer reasons */

struct findings {
    uint32_t count;
    struct {
        const char *code;
        char text[SERVING_WHY_BYTES + NAME_MAX_BYTES];
    } list[FINDINGS_MAX];
};

__attribute__((format(printf, 3, 4))) static void add_finding(struct findings *f, const char *code,
                                                              const char *format, ...)
{
    va_list args;
    if (f->count == FINDINGS_MAX)
        return;
    va_start(args, format);
    (void)vsnprintf(f->list[f->count].text, sizeof f->list->text, format, args);
    va_end(args);
    f->list[f->count++].code = code;
}

static void add_unhealthy_reasons(struct findings *f, const struct broker *b,
                                  const struct intake_status *intake)
{
    struct health health;
    core_get_health(b->core, &health);
    if (outage_reason(b))
        add_finding(f, "database_away", "%s", outage_reason(b));
    else if (intake->stopped_ms >= STOPPED_MS && outage_ms_since_end(b) >= STOPPED_MS)
        add_finding(f, "sql_jobs_stopped",
                    "no jobs from SQL have been picked up for %" PRIu64 " s: %s",
                    intake->stopped_ms / 1000, intake->why);
    for (uint32_t i = 0; i < health.count; i++) {
        const struct health_reason *reason = &health.reasons[i];
        if (strcmp(reason->code, "store_stalled") != 0)
            add_finding(f, reason->code, "%s", reason->text);
        else if (serving_lease_is_valid(&b->serving)) /* otherwise the core's view is out of date */
            add_finding(f, reason->code, "%s, waiting for %s", reason->text, slow_store_cause(b));
    }
}

static void add_standby_and_inbox_warnings(struct findings *f, const struct broker *b,
                                           const struct intake_status *intake)
{
    const struct standby_watch_warning *standby = standby_watch_warning(b);
    const struct standby_watch_warning *keys = standby_watch_keys_warning(b);
    uint64_t served_ms = b->now_ms - b->started_ms;
    if (standby)
        add_finding(f, standby->code, "%s", standby->text);
    if (keys)
        add_finding(f, keys->code, "%s", keys->text);
    if (b->serving.stood_by && !b->config->alone && served_ms < TOOK_OVER_MS)
        add_finding(f, "took_over", "this broker took over from another broker %" PRIu64 " s ago",
                    served_ms / 1000);
    if (intake->oldest_ms >= WAITING_MS)
        add_finding(f, "sql_jobs_wait",
                    "a job from SQL has been waiting in muster.inbox for %" PRIu64 " s",
                    intake->oldest_ms / 1000);
    if (intake->refused)
        add_finding(f, "sql_jobs_refused",
                    "%" PRIu64 " %s refused; see muster.inbox for the reason", intake->refused,
                    intake->refused == 1 ? "job from SQL was" : "jobs from SQL were");
}

/* The queues that refuse new jobs for one reason. */
struct refusing_queues {
    struct slice first;
    uint32_t count;
};

/* Adds a single warning for all these queues, since a warning's code is the label of a metric and
 * must be unique. */
static void add_refusing_queues_warning(struct findings *f, const char *code,
                                        struct refusing_queues queues, const char *why)
{
    char others[sizeof " (and 4294967295 more)"] = "";
    if (queues.count > 1)
        (void)snprintf(others, sizeof others, " (and %" PRIu32 " more)", queues.count - 1);
    if (queues.count)
        add_finding(f, code, "queue %.*s%s is refusing new jobs: %s", SLICE_FMT(queues.first),
                    others, why);
}

static void count_refusing_queue(struct refusing_queues *queues, struct slice name)
{
    if (queues->count == 0)
        queues->first = name;
    queues->count++;
}

static void add_full_queue_warnings(struct findings *f, const struct queue_view *queues,
                                    uint32_t count)
{
    struct refusing_queues parked = {0}, waiting = {0};
    for (uint32_t i = 0; i < count; i++) {
        if (queues[i].info.parked_full)
            count_refusing_queue(&parked, queues[i].info.name);
        if (queues[i].full)
            count_refusing_queue(&waiting, queues[i].info.name);
    }
    add_refusing_queues_warning(
        f, "parked_full", parked,
        "its parked jobs have used up their space; retry or delete them, or raise parked-bytes");
    add_refusing_queues_warning(
        f, "queue_full", waiting,
        "it has reached its max_waiting; add workers, cancel jobs, or raise that limit");
}

static void add_retention_warning(struct findings *f, const struct broker *b)
{
    const struct history_cut *cut = &b->history_cut;
    char retain_for[DURATION_TEXT_BYTES], reach[DURATION_TEXT_BYTES];
    if (!cut->at_ms || b->wall_ms - cut->at_ms >= CUT_SHORT_MS)
        return;
    uint64_t reach_ms = b->wall_ms - min_u64(b->wall_ms, cut->kept_since_ms);
    duration_format(reach_ms < 1000 ? reach_ms : reach_ms / 1000 * 1000, reach);
    duration_format(cut->retain_for_ms, retain_for);
    add_finding(f, "retention_cut_short",
                "a finished job was deleted before its retain_for of %s expired, because the "
                "history is full and goes back only %s; raise %s",
                retain_for, reach, cut->by_bytes ? "retain-bytes" : "retain-jobs");
}

static void add_worker_warnings(struct findings *f, const struct core *core)
{
    struct worker_warning warning;
    for (enum worker_symptom symptom = 0; symptom < SYMPTOM_COUNT; symptom++)
        if (core_symptom_summary(core, symptom, &warning))
            add_finding(f, warning.code, "%s", warning.text);
}

static void put_findings(struct map_writer *map, const char *key, const struct findings *f)
{
    struct buf *out = put_key(map, key);
    wire_array(out, f->count);
    for (uint32_t i = 0; i < f->count; i++) {
        struct map_writer inner = wire_map_begin(out);
        put_text(&inner, "code", slice_str(f->list[i].code));
        put_text(&inner, "text", slice_str(f->list[i].text));
        wire_map_end(&inner);
    }
}

void warn_if_inbox_late(struct broker *b)
{
    if (!b->intake || b->now_ms < b->inbox_looked_ms + CHECK_MS)
        return;
    b->inbox_looked_ms = b->now_ms;
    struct intake_status intake = intake_status(b->intake);
    bool late = intake.oldest_ms >= WAITING_MS;
    if (late && !b->inbox_late)
        log_write(LEVEL_WARN, "jobs from SQL are waiting in muster.inbox",
                  LOG_FIELDS(log_number("count", intake.waiting),
                             log_number("oldest_s", intake.oldest_ms / 1000)));
    b->inbox_late = late;
}

void warn_if_retention_cut(struct broker *b, const struct history_cut *cut)
{
    b->history_cut = *cut;
    if (cut->at_ms - b->cut_logged_ms < CUT_SHORT_MS)
        return;
    b->cut_logged_ms = cut->at_ms;
    struct findings warnings = {0};
    add_retention_warning(&warnings, b);
    if (warnings.count)
        log_write(LEVEL_WARN, warnings.list[0].text,
                  LOG_FIELDS(log_text("code", warnings.list[0].code)));
}

void health_report_encode(struct buf *out, const struct broker *b,
                          const struct intake_status *intake, const struct queue_view *queues,
                          uint32_t count, bool sees_workers)
{
    struct findings reasons = {0}, warnings = {0};
    add_unhealthy_reasons(&reasons, b, intake);
    add_standby_and_inbox_warnings(&warnings, b, intake);
    add_full_queue_warnings(&warnings, queues, count);
    add_retention_warning(&warnings, b);
    if (sees_workers)
        add_worker_warnings(&warnings, b->core);
    struct map_writer map = wire_map_begin(out);
    put_bool(&map, "healthy", reasons.count == 0);
    put_findings(&map, "reasons", &reasons);
    if (warnings.count)
        put_findings(&map, "warnings", &warnings);
    wire_map_end(&map);
}

void health_report_put_worker(struct map_writer *map, const struct core *core, const void *cursor)
{
    struct findings warnings = {0};
    struct worker_warning warning;
    for (enum worker_symptom symptom = 0; symptom < SYMPTOM_COUNT; symptom++)
        if (core_worker_warning(core, cursor, symptom, &warning))
            add_finding(&warnings, warning.code, "%s", warning.text);
    if (warnings.count)
        put_findings(map, "warnings", &warnings);
}
