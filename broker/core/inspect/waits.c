/* waits.c: says why a limit, hold, group, batch, step or worker keeps a job back, and what would
 * let it go. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "broker/core/inspect/inner.h"
#include "proto/base/text/text.h"
#include "proto/model/rate.h"

#define SENTENCE_BYTES 768 /* enough for a group's name, a kind, an ID and the words */
#define QUEUES_NAMED   4
#define SOON_MS        10000 /* an earlier start is not named: it would be over when it is read */

struct telling {
    struct core *core;
    struct job_view *view;
    bool whole; /* the reader may see all queues */
};

__attribute__((format(printf, 4, 5))) static void
say(const struct telling *t, enum waits_reason reason, uint64_t job, const char *format, ...)
{
    char text[SENTENCE_BYTES];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    t->view->waits = (uint8_t)reason;
    t->view->waits_job = job;
    t->view->waits_text = core_copy(t->core, 0, slice_str(text));
}

static const char *plural(uint64_t count)
{
    return count == 1 ? "" : "s";
}

/* ---- limits and holds, of a queue, kind or group ---- */

static const char *scope_name(const struct limit_row *row)
{
    return row->scope == LIMIT_OF_KIND ? "kind" : row->scope == LIMIT_OF_QUEUE ? "queue" : "group";
}

static void say_hold(const struct telling *t, const struct limit_row *row)
{
    char until[TIME_TEXT_BYTES], id[JOB_ID_TEXT_BYTES] = "";
    /* A job of any queue can hold a kind. */
    uint64_t by = t->whole || row->scope != LIMIT_OF_KIND ? row->hold.by : 0;
    time_format(row->hold.until_ms, until);
    if (by)
        job_id_format(by, id);
    bool group = row->scope == LIMIT_OF_GROUP; /* its name is any text, so not for a command */
    say(t, WAITS_HOLD, by,
        "%s %.*s is held until %s%s%s; muster limit set %s--%s %.*s --hold 0s lifts that",
        scope_name(row), SLICE_FMT(row->name), until, by ? " by job " : "", id,
        group ? "--queue QUEUE " : "", scope_name(row),
        SLICE_FMT(group ? slice_str("GROUP") : row->name));
}

static void say_rate(const struct telling *t, const struct limit_row *row, uint64_t next_ms)
{
    char rate[RATE_TEXT_BYTES], next[TIME_TEXT_BYTES] = "";
    rate_format(row->limit.rate_count, row->limit.rate_period_ms, rate);
    if (next_ms > t->core->wall_ms + SOON_MS)
        time_format(next_ms, next);
    say(t, WAITS_RATE, 0, "%s %.*s starts jobs at a rate of %s%s%s; muster limit set raises it",
        scope_name(row), SLICE_FMT(row->name), rate, *next ? ", the next at " : "", next);
}

static void say_concurrency(const struct telling *t, const struct limit_view *l)
{
    const struct limit_row *row = &l->row;
    uint32_t most = row->limit.concurrency;
    bool group = row->scope == LIMIT_OF_GROUP;
    if (most == 0)
        say(t, WAITS_LIMIT, 0, "%s %.*s has a concurrency limit of 0; muster limit set raises it",
            scope_name(row), SLICE_FMT(row->name));
    else
        say(t, WAITS_LIMIT, 0,
            "%s %.*s %s %" PRIu64 " of %" PRIu32
            " job%s%s; wait for one to end, or raise the limit "
            "with muster limit set",
            scope_name(row), SLICE_FMT(row->name), group ? "has" : "runs", l->used, most,
            plural(most), group ? " ready or running" : "");
}

/* The limiter of its queue or kind that keeps the lane's jobs back, or NULL. */
static const struct limiter *closed_limiter(const struct core *core, const struct lane *lane)
{
    const struct limiter *l = lane->queue->limiter;
    /* If both are closed, a rate says least about when the job will start. */
    if (!limiter_closed(l) || (l->closed == WAITS_RATE && limiter_closed(lane->limiter)))
        l = lane->limiter;
    if (!limiter_closed(l))
        return NULL;
    return l->closed != WAITS_HOLD || core_ms_until(core, l->row.hold.until_ms) ? l : NULL;
}

/* Returns false if no limit of its queue or kind keeps it back. */
static bool say_lane_limit(const struct telling *t, const struct lane *lane)
{
    const struct limiter *by = closed_limiter(t->core, lane);
    if (!by)
        return false;
    const struct limit_view l = limiter_view(t->core, by);
    uint64_t wait_ms = heap_has(&by->node) ? core_ms_until(t->core, by->wake_ms) : 0;
    if (by->closed == WAITS_HOLD)
        say_hold(t, &l.row);
    else if (by->closed == WAITS_RATE)
        say_rate(t, &l.row, t->core->wall_ms + wait_ms);
    else if (by->closed == WAITS_LIMIT)
        say_concurrency(t, &l);
    else
        say(t, WAITS_LIMIT, 0,
            "the broker restarted, and %s %.*s has a concurrency limit: nothing starts until the "
            "workers have said what they run",
            scope_name(&l.row), SLICE_FMT(l.row.name));
    return true;
}

/* ---- workers ---- */

struct slice queues_serving(struct core *core, const struct lane *lane)
{
    char text[QUEUES_NAMED * (NAME_MAX_BYTES + sizeof ", ")];
    const struct queue *named[QUEUES_NAMED];
    size_t count = 0, len = 0;
    LIST_FOREACH (it, &core->sessions) {
        const struct session *s = CONTAINER_OF(it, const struct session, link);
        if (session_handles(s, lane)) /* although it gets no jobs now */
            return SLICE_EMPTY;
        if (!s->serving || !strmap_get(&s->kind_set, lane->kind))
            continue;
        for (uint32_t i = 0; i < s->queue_count && count < QUEUES_NAMED; i++) {
            size_t at = 0;
            while (at < count && named[at] != s->queues[i].queue)
                at++;
            if (at < count)
                continue;
            named[count++] = s->queues[i].queue;
            len += (size_t)snprintf(text + len, sizeof text - len, "%s%.*s", len ? ", " : "",
                                    SLICE_FMT(s->queue_names[i]));
        }
    }
    return len ? core_copy(core, 0, slice_of(text, len)) : SLICE_EMPTY;
}

static void say_elsewhere(const struct telling *t, const struct lane *lane)
{
    struct slice queues = t->whole ? queues_serving(t->core, lane) : SLICE_EMPTY;
    if (queues.len)
        say(t, WAITS_NO_WORKER, 0, "%s, which is served in %.*s", waits_text(WAITS_NO_WORKER),
            SLICE_FMT(queues));
}

/* Without this, a worker with free slots would be called busy. */
static void say_slots(const struct telling *t, const struct lane *lane)
{
    LIST_FOREACH (it, &t->core->hungry) {
        const struct session *s = CONTAINER_OF(it, const struct session, hungry);
        if (!session_handles(s, lane) || session_queue_room(s, lane->queue) > 0)
            continue;
        say(t, WAITS_NO_CREDIT, 0,
            "the slots that queue %.*s may use are busy, and the free ones are for other queues; "
            "muster workers shows them",
            SLICE_FMT(lane->queue->name));
        return;
    }
}

/* ---- groups ---- */

static bool has_workers(enum waits_reason reason)
{
    return reason == WAITS_BEHIND || reason == WAITS_NO_CREDIT;
}

static void say_behind(const struct telling *t, const char *what, const char *detail)
{
    const struct group_view *g = t->view->group;
    char id[JOB_ID_TEXT_BYTES];
    job_id_format(g->first.id, id);
    say(t, WAITS_GROUP, g->first.id, "job %s of group %.*s %s%s", id, SLICE_FMT(g->name), what,
        detail);
}

/* Returns false unless the first job of the group is of a kind that cannot start. */
static bool say_stuck_kind(const struct telling *t)
{
    char what[NAME_MAX_BYTES + 64];
    const struct lane *lane = lane_at(t->core, t->view->group->first.lane);
    if (!lane)
        return false;
    enum waits_reason reason = lane_waits(t->core, lane);
    const struct limiter *by = closed_limiter(t->core, lane);
    bool limited = lane->number != t->view->head.lane && by && by == lane->limiter;
    if (has_workers(reason) && !limited)
        return false;
    (void)snprintf(what, sizeof what, "goes first, and is of kind %.*s: ", SLICE_FMT(lane->kind));
    say_behind(t, what,
               has_workers(reason) ? "a limit or hold keeps that kind back" : waits_text(reason));
    return true;
}

/* The ordered job that owns the group is not in its line. */
static void say_owner(const struct telling *t)
{
    char due[TIME_TEXT_BYTES];
    const struct job_head *owner = &t->view->group->first;
    time_format(owner->due_ms, due);
    if (owner->state == JOB_PARKED)
        say_behind(t, "is parked: muster retry or muster parked delete lets the group go on", "");
    else if (owner->state == JOB_CANCELLED)
        say_behind(t, "was cancelled, and has to stop first", "");
    else if (owner->state == JOB_SCHEDULED)
        say_behind(t, "goes first, and its next attempt is at ", due);
    else if (!say_stuck_kind(t))
        say_behind(t, "is ready or running, and has to end first", "");
}

/* Nothing in the group keeps its first job back. */
static void say_turn(const struct telling *t, const struct lane *lane)
{
    const struct group_view *g = t->view->group;
    bool first = g->first.id == t->view->id;
    if (!first && say_stuck_kind(t))
        return;
    t->view->waits = (uint8_t)lane_waits(t->core, lane);
    if (!has_workers(t->view->waits) || say_lane_limit(t, lane))
        return;
    say(t, WAITS_TURN, first ? 0 : g->first.id,
        "group %.*s has %" PRIu64 " job%s ready or running, and %" PRIu64
        " in line; a free slot goes to the group with the fewest",
        SLICE_FMT(g->name), g->state.active, plural(g->state.active), g->state.blocked);
}

static void say_group(const struct telling *t, const struct lane *lane)
{
    const struct group_view *g = t->view->group;
    const struct limit_view l = {
        {.scope = LIMIT_OF_GROUP, .name = g->name, .limit = g->limit, .hold = g->state.hold},
        g->state.active};
    enum group_obstacle obstacle = g->verdict.obstacle;
    if (lane->queue->paused)
        t->view->waits = WAITS_PAUSED;
    else if (g->state.hold.until_ms && g->first.state != JOB_PARKED)
        say_hold(t, &l.row);
    else if (obstacle == GROUP_OWNED)
        say_owner(t);
    else if (obstacle == GROUP_RATE)
        say_rate(t, &l.row, g->verdict.until_ms);
    else if (obstacle != GROUP_FULL)
        say_turn(t, lane);
    else if (g->limit.capped && l.used >= g->limit.concurrency)
        say_concurrency(t, &l);
    else
        say(t, WAITS_GROUP, g->first.id == t->view->id ? 0 : g->first.id,
            "group %.*s has %" PRIu64 " job%s ready, running or stopping, and the next one is "
            "ordered, so it runs alone",
            SLICE_FMT(g->name), l.used, plural(l.used));
}

/* ---- batches ---- */

struct count_text {
    char text[sizeof "18,446,744,073,709,551,615"];
};

/* "19,998" */
static struct count_text count_text(uint64_t count)
{
    struct count_text with_commas = {""};
    char digits[sizeof with_commas.text], *to = with_commas.text;
    int left = snprintf(digits, sizeof digits, "%" PRIu64, count);
    for (const char *from = digits; left > 0;) {
        *to++ = *from++;
        if (--left && left % 3 == 0)
            *to++ = ',';
    }
    return with_commas;
}

static void say_batch(const struct telling *t)
{
    char parked[NAME_MAX_BYTES + 96] = "";
    const struct job_batch *b = &t->view->awaited->batch;
    struct slice name = t->view->awaited->name;
    enum run_if run_if = (enum run_if)t->view->spec.run_if;
    if (!t->whole && !slice_eq(b->queue, t->view->queue))
        return; /* the reader may not be allowed to see the batch */
    if (b->parked)
        (void)snprintf(parked, sizeof parked, ", %s parked; see muster parked list --batch %.*s",
                       count_text(b->parked).text, SLICE_FMT(name));
    say(t, WAITS_BATCH, 0, "it waits for %sbatch %.*s: %s of %s completed%s",
        run_if == RUN_IF_FAILED  ? "a failure in "
        : run_if == RUN_IF_ENDED ? "the end of "
                                 : "",
        SLICE_FMT(name), count_text(b->completed).text, count_text(b->members).text, parked);
}

/* ---- steps ---- */

/* A step's name is any text, so it is not put into a command. */
static void explain_step(const struct telling *t)
{
    const struct step *step = t->view->open_step;
    char id[JOB_ID_TEXT_BYTES], until[TIME_TEXT_BYTES] = "";
    job_id_format(t->view->id, id);
    if (step->deadline_ms)
        time_format(step->deadline_ms, until);
    const char *before_time = *until ? " until " : "";
    if (step->type == STEP_SLEEP)
        say(t, WAITS_SLEEP, 0, "it sleeps in step %.*s%s%s; muster signal skips the rest",
            SLICE_FMT(step->name), before_time, until);
    else if (step->type == STEP_WAIT)
        say(t, WAITS_SIGNAL, 0, "it waits for the signal %.*s%s%s; muster signal sends it",
            SLICE_FMT(step->name), before_time, until);
    else
        say(t, WAITS_CALL, 0,
            "it waits for the jobs of step %.*s; see muster batch show %s/%" PRIu32 ".%" PRIu32,
            SLICE_FMT(step->name), id, step->first_run, step->number);
}

void view_explain(struct core *core, struct job_view *view, bool whole)
{
    const struct telling t = {core, view, whole};
    const struct lane *lane = view->error ? NULL : lane_at(core, view->head.lane);
    if (lane && view->open_step)
        explain_step(&t);
    else if (lane && view->awaited)
        say_batch(&t);
    else if (lane && view->group)
        say_group(&t, lane);
    else if (lane && has_workers(view->waits) && !say_lane_limit(&t, lane) &&
             view->waits == WAITS_NO_CREDIT)
        say_slots(&t, lane);
    if (lane && view->waits == WAITS_NO_WORKER)
        say_elsewhere(&t, lane);
}
