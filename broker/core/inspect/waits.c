/* waits.c: explains to people why a limit, hold, group, batch, step or worker holds a job back, and
 * what would let it start. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "broker/core/inspect/inner.h"
#include "proto/base/text/text.h"
#include "proto/base/text/words.h"
#include "proto/model/rate.h"

#define SENTENCE_BYTES 768 /* enough for a group's name, a kind, an ID and the words */
#define QUEUES_NAMED   4
/* A start that comes sooner than this is not named, since it would be over when the text is
 * read. */
#define SOON_MS 10000

struct explainer {
    struct core *core;
    struct job_view *view;
    bool whole; /* the reader may see all queues */
};

__attribute__((format(printf, 4, 5))) static void set_explanation(const struct explainer *ex,
                                                                  enum waits_reason reason,
                                                                  uint64_t job, const char *format,
                                                                  ...)
{
    char text[SENTENCE_BYTES];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    ex->view->waits = (uint8_t)reason;
    ex->view->waits_job = job;
    ex->view->waits_text = core_copy(ex->core, 0, slice_str(text));
}

static const char *plural_suffix(uint64_t count)
{
    return count == 1 ? "" : "s";
}

/* ---- limits and holds, of a queue, kind or group ---- */

static const char *scope_name(const struct limit_row *row)
{
    return row->scope == LIMIT_OF_KIND ? "kind" : row->scope == LIMIT_OF_QUEUE ? "queue" : "group";
}

static void explain_hold(const struct explainer *ex, const struct limit_row *row)
{
    char until[TIME_TEXT_BYTES], id[JOB_ID_TEXT_BYTES] = "";
    /* A job of any queue can put a kind on hold, so only a reader of all queues learns its ID. */
    uint64_t by = ex->whole || row->scope != LIMIT_OF_KIND ? row->hold.by : 0;
    time_format(row->hold.until_ms, until);
    if (by)
        job_id_format(by, id);
    /* A group's name can be any text, so it is not put into a command. */
    bool group = row->scope == LIMIT_OF_GROUP;
    set_explanation(
        ex, WAITS_HOLD, by,
        "%s %.*s is held until %s%s%s; muster limit set %s--%s %.*s --hold 0s lifts the hold",
        scope_name(row), SLICE_FMT(row->name), until, by ? " by job " : "", id,
        group ? "--queue QUEUE " : "", scope_name(row),
        SLICE_FMT(group ? slice_str("GROUP") : row->name));
}

static void explain_rate(const struct explainer *ex, const struct limit_row *row, uint64_t next_ms)
{
    char rate[RATE_TEXT_BYTES], next[TIME_TEXT_BYTES] = "";
    rate_format(row->limit.rate_count, row->limit.rate_period_ms, rate);
    if (next_ms > ex->core->wall_ms + SOON_MS)
        time_format(next_ms, next);
    set_explanation(ex, WAITS_RATE, 0,
                    "%s %.*s has a rate limit of %s%s%s; raise it with muster limit set",
                    scope_name(row), SLICE_FMT(row->name), rate,
                    *next ? ", and the next job can start at " : "", next);
}

static void explain_concurrency(const struct explainer *ex, const struct limit_view *l)
{
    const struct limit_row *row = &l->row;
    uint32_t most = row->limit.concurrency;
    bool group = row->scope == LIMIT_OF_GROUP;
    if (most == 0)
        set_explanation(ex, WAITS_LIMIT, 0,
                        "%s %.*s has a concurrency limit of 0; raise it with muster limit set",
                        scope_name(row), SLICE_FMT(row->name));
    else
        set_explanation(
            ex, WAITS_LIMIT, 0,
            "%s %.*s %s %" PRIu64 " of %" PRIu32
            " job%s%s; wait for one to finish, or raise the limit with muster limit set",
            scope_name(row), SLICE_FMT(row->name), group ? "has" : "is running", l->used, most,
            plural_suffix(most), group ? " ready or running" : "");
}

/* Returns the limiter of the lane's queue or kind that holds its jobs back, or NULL. */
static const struct limiter *find_closed_limiter(const struct core *core, const struct lane *lane)
{
    const struct limiter *l = lane->queue->limiter;
    /* If both limiters are closed, prefer the one that is not closed by its rate, which says least
     * about when the job will start. */
    if (!limiter_is_closed(l) || (l->closed == WAITS_RATE && limiter_is_closed(lane->limiter)))
        l = lane->limiter;
    if (!limiter_is_closed(l))
        return NULL;
    return l->closed != WAITS_HOLD || core_ms_until(core, l->row.hold.until_ms) ? l : NULL;
}

/* Returns false if no limit or hold of the job's queue or kind holds it back. */
static bool explain_lane_limit(const struct explainer *ex, const struct lane *lane)
{
    const struct limiter *by = find_closed_limiter(ex->core, lane);
    if (!by)
        return false;
    const struct limit_view l = limiter_view(ex->core, by);
    uint64_t wait_ms = heap_has(&by->node) ? core_ms_until(ex->core, by->wake_ms) : 0;
    if (by->closed == WAITS_HOLD)
        explain_hold(ex, &l.row);
    else if (by->closed == WAITS_RATE)
        explain_rate(ex, &l.row, ex->core->wall_ms + wait_ms);
    else if (by->closed == WAITS_LIMIT)
        explain_concurrency(ex, &l);
    else
        set_explanation(ex, WAITS_LIMIT, 0,
                        "the broker restarted, and %s %.*s has a concurrency limit: no jobs start "
                        "until the workers have reported their running jobs",
                        scope_name(&l.row), SLICE_FMT(l.row.name));
    return true;
}

/* ---- workers ---- */

struct slice format_queues_serving_kind(struct core *core, const struct lane *lane)
{
    char text[QUEUES_NAMED * (NAME_MAX_BYTES + sizeof ", ")];
    const struct queue *named[QUEUES_NAMED];
    size_t count = 0, len = 0;
    LIST_FOREACH (it, &core->sessions) {
        const struct session *s = CONTAINER_OF(it, const struct session, link);
        if (session_handles(s, lane)) /* the lane has a worker, though one that gets no jobs now */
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

static void explain_served_elsewhere(const struct explainer *ex, const struct lane *lane)
{
    struct slice queues = ex->whole ? format_queues_serving_kind(ex->core, lane) : SLICE_EMPTY;
    if (queues.len)
        set_explanation(ex, WAITS_NO_WORKER, 0, "%s; workers for this kind serve %.*s",
                        waits_text(WAITS_NO_WORKER), SLICE_FMT(queues));
}

/* Covers workers whose free slots are all reserved for other queues. The general text would call
 * them busy. */
static void explain_reserved_slots(const struct explainer *ex, const struct lane *lane)
{
    LIST_FOREACH (it, &ex->core->hungry) {
        const struct session *s = CONTAINER_OF(it, const struct session, hungry);
        if (!session_handles(s, lane) || session_queue_room(s, lane->queue) > 0)
            continue;
        set_explanation(ex, WAITS_NO_CREDIT, 0,
                        "all slots available to queue %.*s are busy, and the free slots are "
                        "reserved for other queues; see muster workers",
                        SLICE_FMT(lane->queue->name));
        return;
    }
}

static void explain_busy_lane(const struct explainer *ex, const struct lane *lane)
{
    bool limited = explain_lane_limit(ex, lane);
    if (!limited && ex->view->waits == WAITS_NO_CREDIT)
        explain_reserved_slots(ex, lane);
}

/* ---- groups ---- */

static bool is_busy_lane_reason(enum waits_reason reason)
{
    return reason == WAITS_BEHIND || reason == WAITS_NO_CREDIT || reason == WAITS_SET_ASIDE;
}

static void explain_wait_behind_first(const struct explainer *ex, const char *what,
                                      const char *detail)
{
    const struct group_view *g = ex->view->group;
    char id[JOB_ID_TEXT_BYTES];
    job_id_format(g->first.id, id);
    set_explanation(ex, WAITS_GROUP, g->first.id, "job %s of group %.*s %s%s", id,
                    SLICE_FMT(g->name), what, detail);
}

/* Returns false unless the first job of the group is of a kind that cannot start. */
static bool explain_if_first_kind_stuck(const struct explainer *ex)
{
    char what[NAME_MAX_BYTES + 64];
    const struct lane *lane = lane_at(ex->core, ex->view->group->first.lane);
    if (!lane)
        return false;
    enum waits_reason reason = lane_wait_reason(ex->core, lane);
    const struct limiter *by = find_closed_limiter(ex->core, lane);
    bool limited = lane->number != ex->view->head.lane && by && by == lane->limiter;
    if (is_busy_lane_reason(reason) && !limited)
        return false;
    (void)snprintf(what, sizeof what,
                   "must run first and is of kind %.*s: ", SLICE_FMT(lane->kind));
    explain_wait_behind_first(ex, what,
                              is_busy_lane_reason(reason)
                                  ? "that kind is blocked by a limit or hold"
                                  : waits_text(reason));
    return true;
}

/* Explains the wait for the ordered job that owns the group and has left its line. */
static void explain_wait_behind_ordered_job(const struct explainer *ex)
{
    char due[TIME_TEXT_BYTES];
    const struct job_head *owner = &ex->view->group->first;
    time_format(owner->due_ms, due);
    if (owner->state == JOB_PARKED)
        explain_wait_behind_first(
            ex, "is parked; unblock the group with muster retry or muster parked delete", "");
    else if (owner->state == JOB_CANCELLED)
        explain_wait_behind_first(ex, "was cancelled and must stop first", "");
    else if (owner->state == JOB_SCHEDULED)
        explain_wait_behind_first(ex, "must run first, and its next attempt is at ", due);
    else if (!explain_if_first_kind_stuck(ex))
        explain_wait_behind_first(ex, "is ready or running and must finish first", "");
}

/* Explains the wait when the group itself would let its first job start. */
static void explain_wait_for_turn(const struct explainer *ex, const struct lane *lane)
{
    const struct group_view *g = ex->view->group;
    bool first = g->first.id == ex->view->id;
    if (!first && explain_if_first_kind_stuck(ex))
        return;
    ex->view->waits = (uint8_t)lane_wait_reason(ex->core, lane);
    if (!is_busy_lane_reason(ex->view->waits) || explain_lane_limit(ex, lane))
        return;
    set_explanation(ex, WAITS_TURN, first ? 0 : g->first.id,
                    "group %.*s has %" PRIu64 " job%s ready or running, and %" PRIu64
                    " in line; the next free slot goes to the group with the fewest active jobs",
                    SLICE_FMT(g->name), g->state.active, plural_suffix(g->state.active),
                    g->state.blocked);
}

static void explain_group(const struct explainer *ex, const struct lane *lane)
{
    const struct group_view *g = ex->view->group;
    const struct limit_view l = {
        {.scope = LIMIT_OF_GROUP, .name = g->name, .limit = g->limit, .hold = g->state.hold},
        g->state.active};
    enum group_obstacle obstacle = g->verdict.obstacle;
    if (lane->queue->paused)
        ex->view->waits = WAITS_PAUSED;
    else if (g->state.hold.until_ms && g->first.state != JOB_PARKED)
        explain_hold(ex, &l.row);
    else if (obstacle == GROUP_OWNED)
        explain_wait_behind_ordered_job(ex);
    else if (obstacle == GROUP_RATE)
        explain_rate(ex, &l.row, g->verdict.until_ms);
    else if (obstacle != GROUP_FULL)
        explain_wait_for_turn(ex, lane);
    else if (g->limit.capped && l.used >= g->limit.concurrency)
        explain_concurrency(ex, &l);
    else
        set_explanation(
            ex, WAITS_GROUP, g->first.id == ex->view->id ? 0 : g->first.id,
            "group %.*s has %" PRIu64
            " job%s ready, running or stopping, and its next job is ordered and must run alone",
            SLICE_FMT(g->name), l.used, plural_suffix(l.used));
}

/* ---- batches of jobs ---- */

struct count_text {
    char text[sizeof "18,446,744,073,709,551,615"];
};

/* Formats a number with commas, as in "19,998". */
static struct count_text format_with_commas(uint64_t count)
{
    struct count_text with_commas = {""};
    char digits[sizeof with_commas.text], *to = with_commas.text;
    int left = snprintf(digits, sizeof digits, "%" PRIu64, count);
    for (const char *from = digits; left > 0;) {
        *to++ = *from++;
        left--;
        if (left > 0 && left % 3 == 0)
            *to++ = ',';
    }
    return with_commas;
}

static void explain_job_batch(const struct explainer *ex)
{
    char parked[NAME_MAX_BYTES + 96] = "";
    const struct job_batch *b = &ex->view->awaited->batch;
    struct slice name = ex->view->awaited->name;
    enum run_if run_if = (enum run_if)ex->view->spec.run_if;
    if (!ex->whole && !slice_eq(b->queue, ex->view->queue))
        return; /* the reader may not be allowed to see the batch */
    if (b->parked)
        (void)snprintf(parked, sizeof parked, ", %s parked; see muster parked list --batch %.*s",
                       format_with_commas(b->parked).text, SLICE_FMT(name));
    set_explanation(ex, WAITS_BATCH, 0, "it is waiting for %sbatch %.*s: %s of %s completed%s",
                    run_if == RUN_IF_FAILED  ? "a failure in "
                    : run_if == RUN_IF_ENDED ? "the end of "
                                             : "",
                    SLICE_FMT(name), format_with_commas(b->completed).text,
                    format_with_commas(b->members).text, parked);
}

/* ---- steps ---- */

/* A step's name is any text, so it is not put into a command. */
static void explain_step(const struct explainer *ex)
{
    const struct step *step = ex->view->open_step;
    char id[JOB_ID_TEXT_BYTES], until[TIME_TEXT_BYTES] = "";
    job_id_format(ex->view->id, id);
    if (step->deadline_ms)
        time_format(step->deadline_ms, until);
    const char *before_time = *until ? " until " : "";
    struct slice signal = step->name, others = step->signals;
    (void)line_take(&others, &signal);
    struct slice named = others.len ? step->name : signal;
    if (step->type == STEP_SLEEP)
        set_explanation(ex, WAITS_SLEEP, 0,
                        "it is sleeping in step %.*s%s%s; wake it early with muster signal",
                        SLICE_FMT(step->name), before_time, until);
    else if (step->type == STEP_WAIT)
        set_explanation(
            ex, WAITS_SIGNAL, 0, "it is waiting for %s %.*s%s%s; send it with muster signal",
            others.len ? "a signal for step" : "the signal", SLICE_FMT(named), before_time, until);
    else
        set_explanation(ex, WAITS_CALL, 0,
                        "it is waiting for the jobs of step %.*s; see muster batch show %s/%" PRIu32
                        ".%" PRIu32,
                        SLICE_FMT(step->name), id, step->first_run, step->number);
}

void view_explain_wait(struct core *core, struct job_view *view, bool whole)
{
    const struct explainer ex = {core, view, whole};
    const struct lane *lane = view->error ? NULL : lane_at(core, view->head.lane);
    if (!lane)
        return;
    if (view->open_step)
        explain_step(&ex);
    else if (view->awaited)
        explain_job_batch(&ex);
    else if (view->group)
        explain_group(&ex, lane);
    else if (is_busy_lane_reason(view->waits))
        explain_busy_lane(&ex, lane);
    if (view->waits == WAITS_NO_WORKER)
        explain_served_elsewhere(&ex, lane);
}
