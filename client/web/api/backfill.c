/* backfill.c: lists or fires the runs of a schedule for past times. Each call has a limit, and
 * returns where the next one has to continue. */
#include "client/schedules/backfill.h"

#include <stdlib.h>

#include "client/cron/occurrence.h"
#include "client/web/api/schedules.h"
#include "client/web/history/calendar_serve.h"
#include "client/web/http/params.h"
#include "client/web/request/pending.h"
#include "client/web/request/retry_delay.h"
#include "client/web/routes.h"
#include "client/web/web.h"

#define TIMES_MAX 1000 /* per call; also in openapi.json */

struct filling {
    struct backfill_run run;
    uint64_t from_ms, until_ms;
    int64_t next;             /* Unix seconds: where the next call continues; 0: done */
    json_t *times;            /* of a dry run */
    struct retry_delay pause; /* while the broker refuses runs for now, or has no space */
};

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
    occurrence_format_utc(&o, text);
    return second ? json_string(text) : json_null();
}

static void tell(struct request *r)
{
    struct filling *f = r->state;
    const uint64_t *n = f->run.work.verdicts;
    json_t *next = second_json(f->next);
    json_t *since = second_json((int64_t)(f->run.remembered_ms / 1000));
    if (!f->run.dry_run)
        calendar_mark_stale(r->web, r->name);
    if (f->run.dry_run)
        answer_json(r,
                    json_pack("{s:s, s:O, s:I, s:I, s:o, s:o}", "name", r->name, "times", f->times,
                              "would_fire", (json_int_t)json_array_size(f->times), "judged",
                              (json_int_t)f->run.judged, "known_since", since, "next", next));
    else
        answer_json(r,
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
    if (f->run.work.count)
        f->next = f->run.work.open[0].utc;
    tell(r);
}

/* ---- the call ---- */

static void step(struct request *r);

static void add_time(void *times, const struct occurrence *o, const char *was)
{
    (void)json_array_append_new(times, backfill_time_json(o, was));
}

static void tell_error(struct request *r, int error, const muster_reply_t *reply)
{
    const struct filling *f = r->state;
    if (f->run.paging && error == MUSTER_ENOTFOUND)
        answer_problem(r, error, "no such schedule: %s", r->name);
    else if (f->run.paging || reply)
        answer_broker_error(r, error, reply, f->run.paging ? "" : r->name);
    else
        answer_problem(r, error,
                       "%s: %s; some may have been fired: the same call again fires nothing twice",
                       r->name, err_text(error));
}

static void on_reply(struct request *r, int error, muster_reply_t *reply)
{
    struct filling *f = r->state;
    if (error) {
        tell_error(r, error, reply);
    } else if (backfill_on_reply(&f->run, reply_body(reply), muster_reply_more(reply, NULL))) {
        answer_broker_error(r, MUSTER_EPROTO, NULL, "");
    } else if (f->run.step.stale) { /* the next call reads the new definition */
        backfill_settle_rest(&f->run.work);
        stop(r, 0);
    } else if (f->run.dry_run || f->run.step.judged) {
        retry_delay_reset(&f->pause);
        step(r);
    } else {
        retry_delay_wait(&f->pause, r);
    }
}

static void step(struct request *r)
{
    struct filling *f = r->state;
    struct msg m;
    if (!backfill_next_request(&f->run, &m)) {
        tell(r);
        return;
    }
    struct ask a = ask_first(&m);
    pending_ask(r, &a, on_reply);
}

/* Applies the limit; the next call starts with the first time after it. */
static void cut(struct filling *f)
{
    struct occurrence o;
    int64_t at = f->run.work.at;
    for (unsigned i = 0; plan_next(&f->run.work.plan, at, &o) && o.utc <= f->run.work.to; i++) {
        if (i == TIMES_MAX) {
            f->next = o.utc;
            f->run.work.to = at;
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
        answer_problem(r, MUSTER_EINVAL, "%s: %s", r->name, seen.why);
        return;
    }
    backfill_begin(&f->run, &seen, f->from_ms, f->until_ms);
    cut(f);
    step(r);
}

void web_backfill(struct request *r)
{
    struct filling asked = {
        .until_ms = UINT64_MAX,
        .run = {.overlap = OVERLAP_ALLOW, .on_time = add_time, .pages_max = TIMES_MAX}};
    const char *overlap = http_param(r, "overlap");
    if (!param_path_name(r, "a schedule's name") || !param_time(r, "from", &asked.from_ms) ||
        !param_time(r, "until", &asked.until_ms) || !param_flag(r, "dry_run", &asked.run.dry_run))
        return;
    if (!http_param(r, "from") || asked.from_ms > asked.until_ms) {
        answer_problem(r, MUSTER_EINVAL, "from is the first time to be fired, and not after until");
        return;
    }
    if (overlap && backfill_parse_overlap(overlap, &asked.run.overlap)) {
        answer_problem(r, MUSTER_EINVAL, "overlap is " BACKFILL_OVERLAPS " here, not \"%.100s\"",
                       overlap);
        return;
    }
    struct filling *f = malloc(sizeof *f);
    asked.times = f ? json_array() : NULL;
    if (!asked.times) {
        free(f);
        answer_problem(r, MUSTER_ENOMEM, "%s", "");
        return;
    }
    *f = asked;
    f->run.name = r->name;
    f->run.user = f->times;
    f->pause.again = step;
    f->pause.over = stop;
    r->state = f;
    r->on_end = filling_free;
    schedule_ask(r, begin);
}
