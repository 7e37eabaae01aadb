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

#define TIMES_MAX 1000 /* nominal times per call; openapi.json has this limit too */

struct backfill_call {
    struct backfill_run run;
    uint64_t from_ms, until_ms;
    int64_t next;             /* Unix seconds: where the next call continues; 0: done */
    json_t *times;            /* the times that a dry run has found */
    struct retry_delay pause; /* while the broker refuses runs for now, or has no space */
};

static void backfill_call_free(struct request *r)
{
    struct backfill_call *f = r->state;
    json_decref(f->times);
    free(f);
}

/* ---- the answer ---- */

static json_t *utc_string_or_null_json(int64_t second)
{
    struct occurrence o = {.utc = second};
    char text[OCCURRENCE_TEXT_BYTES];
    occurrence_format_utc(&o, text);
    return second ? json_string(text) : json_null();
}

static void answer_result(struct request *r)
{
    struct backfill_call *f = r->state;
    const uint64_t *n = f->run.work.verdicts;
    json_int_t forgotten = (json_int_t)f->run.forgotten;
    json_t *next = utc_string_or_null_json(f->next);
    json_t *since = utc_string_or_null_json((int64_t)(f->run.remembered_ms / 1000));
    if (!f->run.dry_run)
        calendar_mark_schedule_stale(r->web, r->name);
    if (f->run.dry_run)
        answer_json(r, json_pack("{s:s, s:O, s:I, s:I, s:I, s:o, s:o}", "name", r->name, "times",
                                 f->times, "would_fire", (json_int_t)json_array_size(f->times),
                                 "judged", (json_int_t)n[VERDICT_KNOWN], "forgotten", forgotten,
                                 "known_since", since, "next", next));
    else
        answer_json(
            r, json_pack("{s:s, s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:o}", "name", r->name, "fired",
                         (json_int_t)n[VERDICT_FIRED], "known", (json_int_t)n[VERDICT_KNOWN],
                         "skipped", (json_int_t)n[VERDICT_SKIPPED], "waiting",
                         (json_int_t)n[VERDICT_WAITING], "early", (json_int_t)n[VERDICT_EARLY],
                         "forgotten", forgotten, "known_since", since, "next", next));
}

/* Answers with what was done so far, and leaves the remaining times to the client's next call. */
static void answer_partial_result(struct request *r, int error)
{
    struct backfill_call *f = r->state;
    (void)error;
    if (f->run.work.count)
        f->next = f->run.work.open[0].utc;
    answer_result(r);
}

/* ---- the call ---- */

static void send_next_request(struct request *r);

static void append_dry_run_time(void *times, const struct occurrence *o, const char *was)
{
    (void)json_array_append_new(times, backfill_dry_run_time_json(o, was));
}

static void answer_error(struct request *r, int error, const muster_reply_t *reply)
{
    const struct backfill_call *f = r->state;
    if (f->run.paging && error == MUSTER_ENOTFOUND)
        answer_problem(r, error, "no such schedule: %s", r->name);
    else if (f->run.paging || reply)
        answer_broker_error(r, error, reply, f->run.paging ? "" : r->name);
    else
        answer_problem(r, error,
                       "the backfill of %s did not finish: %s; some runs may have been created, "
                       "but repeating the request will not duplicate them",
                       r->name, err_text(error));
}

static void on_backfill_reply(struct request *r, int error, muster_reply_t *reply)
{
    struct backfill_call *f = r->state;
    bool read_ledger = f->run.paging;
    if (error) {
        answer_error(r, error, reply);
    } else if (backfill_on_reply(&f->run, reply_body(reply), muster_reply_more(reply, NULL))) {
        answer_broker_error(r, MUSTER_EPROTO, NULL, "");
    } else if (f->run.step.stale) {
        /* The schedule has changed, so answer with what has been done. The client's next call
         * uses the new definition. */
        backfill_count_unsure_as_known(&f->run.work);
        answer_partial_result(r, 0);
    } else if (read_ledger || f->run.step.judged) {
        retry_delay_reset(&f->pause);
        send_next_request(r);
    } else {
        retry_delay_schedule_retry(&f->pause, r);
    }
}

static void send_next_request(struct request *r)
{
    struct backfill_call *f = r->state;
    struct msg m;
    if (!backfill_next_request(&f->run, &m)) {
        answer_result(r);
        return;
    }
    struct ask a = ask_first(&m);
    pending_ask(r, &a, on_backfill_reply);
}

/* Shortens the period to TIMES_MAX times, and records the first time after them as the start of the
 * next call. */
static void cap_backfill_period(struct backfill_call *f)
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

static void on_schedule_reply(struct request *r, int error, muster_reply_t *reply)
{
    struct backfill_call *f = r->state;
    struct schedule_status status;
    if (!schedule_parse_or_answer_error(r, error, reply, &status))
        return;
    if (!status.planned) {
        answer_problem(r, MUSTER_EINVAL, "cannot backfill schedule %s: %s", r->name, status.why);
        return;
    }
    backfill_begin(&f->run, &status, f->from_ms, f->until_ms);
    cap_backfill_period(f);
    send_next_request(r);
}

void web_backfill(struct request *r)
{
    struct backfill_call parsed = {
        .until_ms = UINT64_MAX, .run = {.overlap = OVERLAP_ALLOW, .on_time = append_dry_run_time}};
    const char *overlap = http_param(r, "overlap");
    if (!param_check_path_name(r, "the schedule name") || !param_time(r, "from", &parsed.from_ms) ||
        !param_time(r, "until", &parsed.until_ms) ||
        !param_flag(r, "dry_run", &parsed.run.dry_run) ||
        !param_flag(r, "include_forgotten", &parsed.run.include_forgotten))
        return;
    if (!http_param(r, "from") || parsed.from_ms > parsed.until_ms) {
        answer_problem(r, MUSTER_EINVAL,
                       "the \"from\" parameter (the start of the backfill) is required and must "
                       "not be later than \"until\"");
        return;
    }
    if (overlap && backfill_parse_overlap(overlap, &parsed.run.overlap)) {
        answer_problem(r, MUSTER_EINVAL,
                       "overlap must be " BACKFILL_OVERLAPS " for a backfill, not \"%.100s\"",
                       overlap);
        return;
    }
    struct backfill_call *f = malloc(sizeof *f);
    parsed.times = f ? json_array() : NULL;
    if (!parsed.times) {
        free(f);
        answer_problem(r, MUSTER_ENOMEM, "%s", "");
        return;
    }
    *f = parsed;
    f->run.name = r->name;
    f->run.user = f->times;
    f->pause.again = send_next_request;
    f->pause.over = answer_partial_result;
    r->state = f;
    r->on_end = backfill_call_free;
    schedule_fetch_named_in_url(r, on_schedule_reply);
}
