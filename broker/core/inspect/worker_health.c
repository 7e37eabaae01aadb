/* worker_health.c: records the symptoms of each worker, and words the warnings. The age of a job is
 * never a symptom, because jobs may run for hours. */
#include "broker/core/inspect/worker_health.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/core/inspect/inner.h"
#include "proto/base/compare.h"
#include "proto/base/limits.h"
#include "proto/base/text/text.h"

#define STREAK_MIN_MS 30000u
#define STREAK_LEASES 3
/* A delay of the link is worth mentioning from this length on. */
#define LONG_ROUND_TRIP_MS 1000u

/* ---- streaks ---- */

/* A pause this long ends a streak, so one that lasts this long has at least three occasions. With a
 * longer lease, each failure takes longer. */
static uint64_t streak_ms(const struct core *core)
{
    return max_u64(STREAK_MIN_MS, (uint64_t)STREAK_LEASES * core->options.lease_ms);
}

static bool is_ongoing(const struct core *core, const struct streak *streak)
{
    return streak->count && core_serving_ms(core) - streak->last_ms < streak_ms(core);
}

static bool has_lasted(const struct core *core, const struct streak *streak, uint64_t ms)
{
    return is_ongoing(core, streak) && streak->last_ms - streak->first_ms >= ms;
}

static void extend(const struct core *core, struct streak *streak)
{
    if (!is_ongoing(core, streak))
        *streak = (struct streak){.first_ms = core_serving_ms(core)};
    streak->last_ms = core_serving_ms(core);
    streak->count++;
}

/* ---- what workers do ---- */

/* A HELLO on the same connection only announces a change, as after a reload. While the store hangs,
 * workers reconnect because their WELCOME waits for it. */
void worker_health_on_hello(const struct core *core, struct session *s, route_t route)
{
    if (s->hello && s->route != route && !store_stalled(core))
        extend(core, &s->symptoms.reconnects);
}

void worker_health_on_unstarted(const struct core *core, struct session *s)
{
    extend(core, &s->symptoms.returns);
}

void worker_health_on_receiving(const struct core *core, struct session *s)
{
    extend(core, &s->symptoms.transfer);
}

/* An unanswered probe waits behind jobs that are still on their way to the worker. */
void worker_health_on_heartbeat(const struct core *core, struct session *s)
{
    if (s->flight.probe_count > 0)
        extend(core, &s->symptoms.transfer);
}

void worker_health_on_transferred(struct session *s)
{
    s->symptoms.transfer.count = 0;
}

/* Stops at the first job that has run, which is nearly always the first in the message. */
void worker_health_on_results(const struct core *core, struct session *s, const struct event *e)
{
    worker_health_on_transferred(s);
    for (uint32_t i = 0; i < e->results.jobs.count; i++) {
        enum outcome outcome = results_outcome(e, i);
        bool has_run_time = results_run_us(e, i) > 0;
        if (has_run_time || (outcome != OUTCOME_RELEASED && outcome != OUTCOME_CANCELLED)) {
            s->symptoms.returns.count = 0;
            return;
        }
        if (outcome == OUTCOME_RELEASED)
            worker_health_on_unstarted(core, s);
    }
}

/* A worker that asks for fewer jobs than it has slots had a reason to return some: it is shutting
 * down or paused, or the jobs of another broker fill its slots. */
void worker_health_on_credit(struct session *s, const struct event *e)
{
    s->symptoms.unresponsive = e->credit.unresponsive;
    if (e->credit.credit < s->slots)
        s->symptoms.returns.count = 0;
}

/* ---- warnings ---- */

static bool has_symptom(const struct core *core, const struct session *s,
                        enum worker_symptom symptom)
{
    if (symptom == SYMPTOM_RETURNS)
        return has_lasted(core, &s->symptoms.returns, streak_ms(core));
    if (symptom == SYMPTOM_RECONNECTS)
        return has_lasted(core, &s->symptoms.reconnects, streak_ms(core));
    if (symptom == SYMPTOM_LINK_SLOW)
        return has_lasted(core, &s->symptoms.transfer, TRANSFER_MAX_MS / 2);
    if (symptom == SYMPTOM_SET_ASIDE)
        return set_aside_any(s);
    return s->symptoms.unresponsive.count && s->state != SESSION_LAPSED;
}

static const char *format_age(const struct core *core, const struct streak *streak,
                              char text[DURATION_TEXT_BYTES])
{
    duration_format((core_serving_ms(core) - streak->first_ms) / 1000 * 1000, text);
    return text;
}

static void describe_returns(const struct core *core, const struct streak *returns, const char *who,
                             struct worker_warning *ret)
{
    char age[DURATION_TEXT_BYTES];
    ret->code = "worker_returns_jobs";
    (void)snprintf(ret->text, sizeof ret->text,
                   "%s has returned %" PRIu64 " jobs unstarted in %s and finished none; check its "
                   "log and its network",
                   who, returns->count, format_age(core, returns, age));
}

static void describe_reconnects(const struct core *core, const struct streak *reconnects,
                                const char *who, struct worker_warning *ret)
{
    char age[DURATION_TEXT_BYTES];
    ret->code = "worker_reconnects";
    (void)snprintf(ret->text, sizeof ret->text,
                   "%s has reconnected %" PRIu64 " times in %s; check its log and its network", who,
                   reconnects->count, format_age(core, reconnects, age));
}

static void describe_transfer(const struct core *core, const struct streak *transfer,
                              const char *who, struct worker_warning *ret)
{
    char age[DURATION_TEXT_BYTES], limit[DURATION_TEXT_BYTES];
    duration_format(TRANSFER_MAX_MS, limit);
    ret->code = "worker_link_slow";
    (void)snprintf(ret->text, sizeof ret->text,
                   "%s has spent %s transferring a job or a result; transfers restart after %s, so "
                   "use a faster link or smaller args and results",
                   who, format_age(core, transfer, age), limit);
}

static void describe_unresponsive(struct unresponsive_processes unresponsive, const char *who,
                                  struct worker_warning *ret)
{
    bool several = unresponsive.count > 1;
    char pid[sizeof " (including pid 4294967295)"] = "";
    if (unresponsive.pid)
        (void)snprintf(pid, sizeof pid, " (%spid %" PRIu32 ")", several ? "including " : "",
                       unresponsive.pid);
    ret->code = "app_unresponsive";
    (void)snprintf(ret->text, sizeof ret->text,
                   "%s has %" PRIu32 " application process%s%s that stopped reading jobs; check "
                   "whether %s frozen or blocked by a job",
                   who, unresponsive.count, several ? "es" : "", pid,
                   several ? "they are" : "it is");
}

static void describe_set_aside(const struct breaker *b, const char *who, struct worker_warning *ret)
{
    ret->code = "worker_fails_jobs";
    (void)snprintf(ret->text, sizeof ret->text,
                   "%s is set aside: it failed %" PRIu32 " %.*s jobs in a row (%.*s) while other "
                   "workers completed theirs; check its host",
                   who, b->runs.streak, SLICE_FMT(b->kind), SLICE_FMT(b->code));
}

static void append_link_delay(uint64_t delay_ms, struct worker_warning *warning)
{
    char delay[DURATION_TEXT_BYTES];
    size_t used = strlen(warning->text);
    duration_format(delay_ms / 1000 * 1000, delay);
    (void)snprintf(warning->text + used, sizeof warning->text - used, " (last round trip: %s)",
                   delay);
}

static void append_other_workers(uint32_t count, struct worker_warning *warning)
{
    size_t used = strlen(warning->text);
    (void)snprintf(warning->text + used, sizeof warning->text - used,
                   "; %" PRIu32 " other %s the same problem", count,
                   count == 1 ? "worker has" : "workers have");
}

/* The workers that have one symptom. */
struct affected {
    const struct session *example;
    uint32_t count;
};

static bool describe(const struct core *core, struct affected workers, enum worker_symptom symptom,
                     struct worker_warning *ret)
{
    const struct session *s = workers.example;
    char who[sizeof "worker " + NAME_MAX_BYTES];
    if (!s)
        return false;
    (void)snprintf(who, sizeof who, "worker %.*s", SLICE_FMT(s->name));
    if (symptom == SYMPTOM_RETURNS)
        describe_returns(core, &s->symptoms.returns, who, ret);
    else if (symptom == SYMPTOM_RECONNECTS)
        describe_reconnects(core, &s->symptoms.reconnects, who, ret);
    else if (symptom == SYMPTOM_LINK_SLOW)
        describe_transfer(core, &s->symptoms.transfer, who, ret);
    else if (symptom == SYMPTOM_SET_ASIDE)
        describe_set_aside(set_aside_any(s), who, ret);
    else
        describe_unresponsive(s->symptoms.unresponsive, who, ret);
    bool of_link = symptom != SYMPTOM_APP_UNRESPONSIVE && symptom != SYMPTOM_SET_ASIDE;
    if (of_link && s->flight.delay_ms >= LONG_ROUND_TRIP_MS)
        append_link_delay(s->flight.delay_ms, ret);
    if (workers.count > 1)
        append_other_workers(workers.count - 1, ret);
    return true;
}

/* The example is chosen by its ID, since the order of sessions changes with every message. */
static void add_if_affected(const struct core *core, const struct session *s,
                            enum worker_symptom symptom, struct affected *workers)
{
    if (!has_symptom(core, s, symptom))
        return;
    if (!workers->example || memcmp(s->id, workers->example->id, sizeof s->id) < 0)
        workers->example = s;
    workers->count++;
}

bool core_worker_warning(const struct core *core, const void *cursor, enum worker_symptom symptom,
                         struct worker_warning *ret)
{
    struct affected workers = {0};
    add_if_affected(core, cursor, symptom, &workers);
    return describe(core, workers, symptom, ret);
}

bool core_symptom_summary(const struct core *core, enum worker_symptom symptom,
                          struct worker_warning *ret)
{
    struct affected workers = {0};
    LIST_FOREACH (it, &core->sessions)
        add_if_affected(core, CONTAINER_OF(it, const struct session, link), symptom, &workers);
    /* A worker may lapse between two connections. The latest to lapse is last in the list. */
    for (const struct list *it = core->lapsed.prev; it != &core->lapsed; it = it->prev) {
        const struct session *s = CONTAINER_OF(it, const struct session, link);
        if (core_serving_ms(core) - s->heard >= streak_ms(core))
            break;
        add_if_affected(core, s, symptom, &workers);
    }
    return describe(core, workers, symptom, ret);
}
