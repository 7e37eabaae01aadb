/* backfill.c: lists or fires the runs of a schedule for past times. Each call has a limit, and
 * returns where the next one has to continue. */
#include "client/schedules/backfill.h"

#include <stdlib.h>

#include "client/cron/occurrence.h"
#include "client/web/api/ledger.h"
#include "client/web/api/schedules.h"
#include "client/web/history/calendar_serve.h"
#include "client/web/http/args.h"
#include "client/web/request/pause.h"
#include "client/web/routes.h"
#include "client/web/web.h"

#define TIMES_MAX 1000 /* per call; also in openapi.json */

struct filling {
    struct ledger_walk walk;
    struct backfill work;
    uint64_t from_ms, until_ms;
    uint64_t begun_ms, remembered_ms; /* on the broker's clock */
    uint64_t revision, epoch;         /* of the schedule */
    int64_t next;                     /* Unix seconds: where the next call continues; 0: done */
    enum overlap overlap;
    /* dry run */
    bool dry_run;
    struct backfill_past past;
    json_t *times;
    uint64_t judged;
    struct pause pause; /* while the broker refuses runs for now, or has no space */
};

static void step(struct request *r);

static void filling_free(struct request *r)
{
    struct filling *f = r->state;
    json_decref(f->times);
    free(f);
}

/* ---- the answer ---- */

static json_t *second_json(int64_t second)
{
    struct occurrence o = {.utc = second};
    char text[OCCURRENCE_TEXT_BYTES];
    occurrence_utc(&o, text);
    return second ? json_string(text) : json_null();
}

static void tell(struct request *r)
{
    struct filling *f = r->state;
    const uint64_t *n = f->work.verdicts;
    json_t *next = second_json(f->next);
    json_t *since = second_json((int64_t)(f->remembered_ms / 1000));
    if (!f->dry_run)
        calendar_look_again(r->web, r->name);
    if (f->dry_run)
        answer_tree(r,
                    json_pack("{s:s, s:O, s:I, s:I, s:o, s:o}", "name", r->name, "times", f->times,
                              "would_fire", (json_int_t)json_array_size(f->times), "judged",
                              (json_int_t)f->judged, "known_since", since, "next", next));
    else
        answer_tree(r,
                    json_pack("{s:s, s:I, s:I, s:I, s:I, s:I, s:o, s:o}", "name", r->name, "fired",
                              (json_int_t)n[VERDICT_FIRED], "known", (json_int_t)n[VERDICT_KNOWN],
                              "skipped", (json_int_t)n[VERDICT_SKIPPED], "waiting",
                              (json_int_t)n[VERDICT_WAITING], "early", (json_int_t)n[VERDICT_EARLY],
                              "known_since", since, "next", next));
}

/* Leaves the remaining times to the next call. */
static void stop(struct request *r, int error)
{
    struct filling *f = r->state;
    (void)error;
    if (f->work.count)
        f->next = f->work.open[0].utc;
    tell(r);
}

/* ---- firing ---- */

static void settle(struct request *r, const json_t *row)
{
    struct filling *f = r->state;
    backfill_settle_row(&f->work, row, f->begun_ms);
}

static void settled(struct request *r)
{
    struct filling *f = r->state;
    backfill_settle_rest(&f->work);
    if (f->pause.until_ms)
        pause_wait(&f->pause, r);
    else
        step(r);
}

static void on_fired(struct request *r, int error, muster_reply_t *reply)
{
    struct filling *f = r->state;
    struct fire_answer answer;
    if (error && !reply) {
        problem(r, error,
                "%s: %s; some may have been fired: the same call again fires nothing twice",
                r->name, err_text(error));
        return;
    }
    if (error) {
        pending_problem(r, error, reply, r->name);
        return;
    }
    if (fire_answer_read(reply_body(reply), f->work.count, &answer)) {
        pending_problem(r, MUSTER_EPROTO, NULL, "");
        return;
    }
    struct backfill_step done = backfill_take(&f->work, answer.verdicts);
    if (done.judged)
        pause_moved(&f->pause);
    if (done.stale) { /* the next call reads the new definition */
        backfill_settle_rest(&f->work);
        stop(r, 0);
    } else if (f->work.unsure_count) {
        f->walk = (struct ledger_walk){.from_ms = f->work.unsure_ms[0],
                                       .before_ms = f->work.unsure_ms[f->work.unsure_count - 1] + 1,
                                       .pages = TIMES_MAX,
                                       .row = settle,
                                       .end = settled};
        ledger_walk(r);
    } else if (done.judged) {
        step(r);
    } else {
        pause_wait(&f->pause, r);
    }
}

/* ---- dry run ---- */

static void look(struct request *r, const json_t *row)
{
    struct filling *f = r->state;
    backfill_past_row(&f->work, row, &f->past);
}

static void looked(struct request *r)
{
    struct filling *f = r->state;
    for (uint32_t i = 0; i < f->work.count; i++) {
        const char *was = f->past.was[i];
        if (backfill_would_fire(was))
            (void)json_array_append_new(f->times, backfill_time_json(&f->work.open[i], was));
        else
            f->judged++;
    }
    f->work.count = 0;
    step(r);
}

/* ---- the call ---- */

static void step(struct request *r)
{
    struct filling *f = r->state;
    uint32_t count = backfill_fill(&f->work);
    if (!count) {
        tell(r);
        return;
    }
    if (f->dry_run) {
        memset(&f->past, 0, sizeof f->past);
        f->walk =
            (struct ledger_walk){.from_ms = (uint64_t)f->work.open[0].utc * 1000,
                                 .before_ms = (uint64_t)f->work.open[count - 1].utc * 1000 + 1,
                                 .pages = TIMES_MAX,
                                 .row = look,
                                 .end = looked};
        ledger_walk(r);
        return;
    }
    struct backfill_columns columns;
    struct msg m = backfill_fire(&f->work, f->revision, f->epoch, f->overlap, &columns);
    struct ask a = ask_first(&m);
    pending_ask(r, &a, on_fired);
}

/* Applies the limit; the next call starts with the first time after it. */
static void cut(struct filling *f)
{
    struct occurrence o;
    int64_t at = f->work.at;
    for (unsigned i = 0; plan_next(&f->work.plan, at, &o) && o.utc <= f->work.to; i++) {
        if (i == TIMES_MAX) {
            f->next = o.utc;
            f->work.to = at;
            return;
        }
        at = o.utc;
    }
}

static void begin(struct request *r, int error, muster_reply_t *reply)
{
    struct filling *f = r->state;
    struct schedule_status seen;
    if (!schedule_read(r, error, reply, &seen))
        return;
    if (!seen.planned) {
        problem(r, MUSTER_EINVAL, "%s: %s", r->name, seen.why);
        return;
    }
    f->revision = seen.told.revision;
    f->epoch = seen.epoch;
    f->begun_ms = seen.now_ms;
    f->remembered_ms = backfill_remembered(&seen);
    backfill_init(&f->work, &seen.plan, f->from_ms,
                  f->until_ms < seen.now_ms ? f->until_ms : seen.now_ms);
    cut(f);
    step(r);
}

void web_backfill(struct request *r)
{
    struct filling asked = {.until_ms = UINT64_MAX, .overlap = OVERLAP_ALLOW};
    const char *overlap = http_param(r, "overlap");
    if (!arg_path_name(r, "a schedule's name") || !arg_time(r, "from", &asked.from_ms) ||
        !arg_time(r, "until", &asked.until_ms) || !arg_flag(r, "dry_run", &asked.dry_run))
        return;
    if (!http_param(r, "from") || asked.from_ms > asked.until_ms) {
        problem(r, MUSTER_EINVAL, "from is the first time to be fired, and not after until");
        return;
    }
    if (overlap && backfill_overlap(overlap, &asked.overlap)) {
        problem(r, MUSTER_EINVAL, "overlap is " BACKFILL_OVERLAPS " here, not \"%.100s\"", overlap);
        return;
    }
    struct filling *f = malloc(sizeof *f);
    asked.times = f ? json_array() : NULL;
    if (!asked.times) {
        free(f);
        problem(r, MUSTER_ENOMEM, "%s", "");
        return;
    }
    *f = asked;
    f->pause.again = step;
    f->pause.over = stop;
    r->state = f;
    r->on_end = filling_free;
    schedule_ask(r, begin);
}
