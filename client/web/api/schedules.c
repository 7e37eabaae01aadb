/* schedules.c: recurring jobs: lists them and their past runs, and triggers, pauses and resumes
 * them. They are stored by the first configured broker. */
#include "client/web/api/schedules.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/lib/reply_fields.h"
#include "client/schedules/trigger.h"
#include "client/web/http/params.h"
#include "client/web/request/admission.h"
#include "client/web/request/redact.h"
#include "client/web/request/retry_delay.h"
#include "client/web/request/token_scope.h"
#include "client/web/routes.h"
#include "client/web/web.h"
#include "proto/base/text/text.h"
#include "proto/model/schedule.h"

#define UPCOMING_TIMES 5 /* upcoming times listed per schedule */
#define RUNS_LIMIT     100
/* If the last manual run is further in the future than this, the broker's clock was set back. */
#define TRIGGERED_AHEAD_MS 10000

static void answer_schedule_error(struct request *r, int error, const muster_reply_t *reply)
{
    if (error == MUSTER_ENOTFOUND)
        answer_problem(r, error, "no such schedule: %s", r->name);
    else
        answer_broker_error(r, error, reply, "");
}

/* ---- one schedule ---- */

bool schedule_is_in_scope(const struct request *r, const struct schedule_status *status)
{
    return grant_is_unrestricted(&r->grant) ||
           grant_reaches_schedule(&r->grant, status->stored.name,
                                  status->readable ? status->definition.queue : SLICE_EMPTY);
}

bool schedule_parse_or_answer_error(struct request *r, int error, const muster_reply_t *reply,
                                    struct schedule_status *ret)
{
    struct schedules_answer answer;
    if (!error && (schedules_answer_read(reply_body(reply), &answer) ||
                   schedule_status_read_next(&answer, r->web->zones, ret) != 1)) {
        answer_broker_error(r, MUSTER_EPROTO, NULL, "");
        return false;
    }
    if (!error && (ret->stored.deleted || !schedule_is_in_scope(r, ret)))
        error = MUSTER_ENOTFOUND;
    if (error)
        answer_schedule_error(r, error, reply);
    return !error;
}

/* Returns the schedule as JSON without its hidden values: a new reference, or NULL when out of
 * memory. */
static json_t *redacted_schedule_json(const struct schedule_status *status, unsigned times)
{
    json_t *tree = schedule_json(status, times);
    if (!redact_args_in_place(json_object_get(json_object_get(tree, "entry"), "args")))
        return tree;
    json_decref(tree);
    return NULL;
}

json_t *schedule_answer_json(const struct schedule_status *status)
{
    return redacted_schedule_json(status, UPCOMING_TIMES);
}

static void on_schedule_reply(struct request *r, int error, muster_reply_t *reply)
{
    struct schedule_status status;
    if (schedule_parse_or_answer_error(r, error, reply, &status))
        answer_json(r, schedule_answer_json(&status));
}

void schedule_fetch_named_in_url(struct request *r, pending_reply_fn *then)
{
    struct msg m = {.type = MSG_SCHEDULES};
    m.schedules.name = slice_str(r->name);
    struct ask a = ask_first(&m);
    pending_ask(r, &a, then);
}

void web_schedule(struct request *r)
{
    if (param_check_path_name(r, "the schedule name"))
        schedule_fetch_named_in_url(r, on_schedule_reply);
}

/* ---- the list of schedules ---- */

/* Schedules come by ascending revision, possibly repeatedly; `object` has the latest versions by
 * name. */
struct listing {
    struct schedules_cursor cursor;
    json_t *object;
};

static void listing_free(struct request *r)
{
    struct listing *l = r->state;
    json_decref(l->object);
    free(l);
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void answer_sorted_list(struct request *r)
{
    struct listing *l = r->state;
    size_t count = json_object_size(l->object), at = 0;
    const char **names = calloc(count + 1, sizeof *names), *name;
    json_t *list = names ? json_array() : NULL, *value;
    json_object_foreach(l->object, name, value)
    {
        if (names)
            names[at++] = name;
    }
    if (names)
        qsort(names, at, sizeof *names, compare_names);
    for (size_t i = 0; i < at; i++)
        (void)json_array_append(list, json_object_get(l->object, names[i]));
    free(names);
    answer_json(r, list);
}

static int update_schedule_in_listing(void *request, const struct schedule_status *status)
{
    struct request *r = request;
    struct listing *l = r->state;
    const char *source = http_param(r, "source");
    char name[NAME_MAX_BYTES + 1];
    (void)snprintf(name, sizeof name, "%.*s", SLICE_FMT(status->stored.name));
    (void)json_object_del(l->object, name);
    if (status->stored.deleted || !schedule_is_in_scope(r, status) ||
        (source && !slice_is(status->stored.source, source)))
        return 0;
    return json_object_set_new(l->object, name, redacted_schedule_json(status, 1)) ? MUSTER_ENOMEM
                                                                                   : 0;
}

static void clear_listing(void *request)
{
    const struct listing *l = ((struct request *)request)->state;
    (void)json_object_clear(l->object);
}

static void ask_schedules_page(struct request *r);

static void on_page_reply(struct request *r, int error, muster_reply_t *reply)
{
    struct listing *l = r->state;
    const struct schedules_reader reader = {
        .take = update_schedule_in_listing, .forget = clear_listing, .user = r};
    if (error) {
        answer_broker_error(r, error, reply, "");
        return;
    }
    error = schedules_page_read(reply, r->web->zones, &reader, &l->cursor);
    if (error)
        answer_broker_error(r, error, NULL, "");
    else if (muster_reply_more(reply, NULL))
        ask_schedules_page(r);
    else
        answer_sorted_list(r);
}

static void ask_schedules_page(struct request *r)
{
    const struct listing *l = r->state;
    struct msg m = {.type = MSG_SCHEDULES, .schedules = l->cursor.at};
    struct ask a = ask_first(&m);
    pending_ask(r, &a, on_page_reply);
}

void web_schedules(struct request *r)
{
    struct listing *l = calloc(1, sizeof *l);
    json_t *object = json_object();
    if (!l || !object) {
        free(l);
        json_decref(object);
        answer_problem(r, MUSTER_ENOMEM, "%s", "");
        return;
    }
    l->object = object;
    r->state = l;
    r->on_end = listing_free;
    ask_schedules_page(r);
}

/* ---- past runs ---- */

/* Answers with {"runs": [...], "next": TIME}. The client passes `next` as `before` to get older
 * runs; it is null on the last page. */
static void on_runs_reply(struct request *r, int error, muster_reply_t *reply)
{
    if (error) {
        answer_schedule_error(r, error, reply);
        return;
    }
    struct field_list rows = field_list_of(reply);
    struct slice row = SLICE_EMPTY;
    if (!rows.left.data) {
        answer_broker_error(r, MUSTER_EPROTO, NULL, "");
        return;
    }
    json_t *runs = json_array();
    while (field_list_next(&rows, &row))
        (void)json_array_append_new(runs, schedule_ledger_row_json(row));
    json_t *next =
        muster_reply_more(reply, NULL) ? schedule_time_field_json(row, "nominal") : json_null();
    answer_json(r, json_pack("{s:o, s:o}", "runs", runs, "next", next));
}

/* Answers with a page of the schedule's ledger, newest first. */
void web_runs(struct request *r)
{
    uint64_t from_ms = 0, before_ms = 0, limit = RUNS_LIMIT;
    if (!param_check_path_name(r, "the schedule name") ||
        !param_number(r, "limit", 1, LIST_MAX, &limit) || !param_time(r, "before", &before_ms) ||
        !param_time(r, "from", &from_ms))
        return;
    struct msg m = ledger_make_request(r->name, from_ms, before_ms, limit);
    struct ask a = ask_first(&m);
    pending_ask(r, &a, on_runs_reply);
}

/* ---- manual runs ---- */

struct manual_run {
    struct trigger trigger;
    struct retry_delay pause;
};

static void manual_run_free(struct request *r)
{
    free(r->state);
}

static void continue_trigger(struct request *r, enum trigger_step step);

static void on_ledger_reply(struct request *r, int error, muster_reply_t *reply)
{
    struct manual_run *t = r->state;
    if (error)
        answer_schedule_error(r, error, reply);
    else
        continue_trigger(r, trigger_read_job_from_ledger(&t->trigger, field_first_entry(reply)));
}

static void ask_trigger_ledger_row(struct request *r)
{
    const struct manual_run *t = r->state;
    uint64_t nominal_ms = t->trigger.nominal_ms;
    struct msg m = ledger_make_request(r->name, nominal_ms, nominal_ms + 1, 1);
    struct ask a = ask_first(&m);
    pending_ask(r, &a, on_ledger_reply);
}

static void answer_triggered(struct request *r, const char *job)
{
    struct buf text;
    buf_init(&text, 512);
    (void)buf_printf(&text, "{\"name\":\"%s\",\"job\":\"%s\"}\n", r->name, job);
    http_answer(r, 201, "application/json", &text);
}

static void continue_trigger(struct request *r, enum trigger_step step)
{
    struct manual_run *t = r->state;
    switch (step) {
    case TRIGGER_DONE:
        answer_triggered(r, t->trigger.job);
        break;
    case TRIGGER_AGAIN:
        retry_delay_schedule_retry(&t->pause, r);
        break;
    case TRIGGER_READ_LEDGER:
        ask_trigger_ledger_row(r);
        break;
    case TRIGGER_FULL:
        answer_problem(r, MUSTER_EFULL,
                       "the broker has no room for the job; run `muster health` for details");
        break;
    case TRIGGER_UNREADABLE:
        answer_broker_error(r, MUSTER_EPROTO, NULL, "");
        break;
    }
}

static void on_fire_reply(struct request *r, int error, muster_reply_t *reply)
{
    struct manual_run *t = r->state;
    if (!reply &&
        (error == MUSTER_ENOBROKER || error == MUSTER_ETIMEOUT || error == MUSTER_ESHUTDOWN))
        answer_problem(r, MUSTER_ETIMEOUT,
                       "schedule %s: %s; the run may still start, so check the schedule's runs "
                       "before triggering it again",
                       r->name, pending_error_text(r, error));
    else if (error)
        answer_broker_error(r, error, reply, r->name);
    else
        continue_trigger(r, trigger_on_fire_reply(&t->trigger, reply_body(reply)));
}

/* Sends FIRE for the revision of the schedule that was just read. Manual runs at the same moment
 * get different nominal times, so that each starts a job. */
static void fire_fetched_schedule(struct request *r, int error, muster_reply_t *reply)
{
    struct manual_run *t = r->state;
    struct schedule_status status;
    if (!schedule_parse_or_answer_error(r, error, reply, &status))
        return;
    if (!t->trigger.nominal_ms && r->web->triggered_ms < status.now_ms + TRIGGERED_AHEAD_MS)
        t->trigger.after_ms = r->web->triggered_ms;
    struct msg m = trigger_make_fire_request(&t->trigger, &status);
    r->web->triggered_ms = t->trigger.nominal_ms;
    struct ask a = ask_first(&m);
    pending_ask(r, &a, on_fire_reply);
}

static void fetch_schedule_and_fire(struct request *r)
{
    schedule_fetch_named_in_url(r, fire_fetched_schedule);
}

static void answer_trigger_gave_up(struct request *r, int error)
{
    answer_problem(r, error, "cannot trigger schedule %s: %s", r->name,
                   error == MUSTER_EBUSY ? "the broker is still busy; try again later"
                                         : problem_text(error));
}

/* Starts a manual run of the schedule, and answers with its job's ID. */
void web_trigger(struct request *r)
{
    if (!param_check_path_name(r, "the schedule name"))
        return;
    if (http_header(r, "Idempotency-Key")) {
        answer_problem(r, MUSTER_EINVAL,
                       "triggers do not support the Idempotency-Key header: each request starts a "
                       "new run, so check the schedule's runs before retrying");
        return;
    }
    struct manual_run *t = calloc(1, sizeof *t);
    r->state = t;
    r->on_end = manual_run_free;
    if (!t) {
        answer_problem(r, MUSTER_ENOMEM, "%s", "");
        return;
    }
    t->pause.again = fetch_schedule_and_fire;
    t->pause.over = answer_trigger_gave_up;
    fetch_schedule_and_fire(r);
}

/* ---- pause and resume ---- */

static bool is_pause(const struct request *r)
{
    return r->route->handle == web_schedule_pause;
}

static void answer_pause_result(struct request *r, int error, muster_reply_t *reply)
{
    struct slice code = field_text(field_first_entry(reply), "code");
    if (!error && code.len)
        error = err_parse(code);
    if (error) {
        answer_schedule_error(r, error, reply);
        return;
    }
    struct buf text;
    buf_init(&text, 512);
    (void)buf_printf(&text, "{\"name\":\"%s\",\"paused\":%s}\n", r->name,
                     is_pause(r) ? "true" : "false");
    http_answer(r, 200, "application/json", &text);
}

/* A token created with --manage-schedules may pause the schedules that it may delete. Returns false
 * after answering with an error. */
static bool require_right_to_pause(struct request *r, const struct schedule_status *status)
{
    const struct token *token = r->grant.token;
    char source[NAME_MAX_BYTES + 1], why[ACCESS_WHY_BYTES];
    (void)snprintf(source, sizeof source, "%.*s", SLICE_FMT(status->stored.source));
    bool of_application = source_is_application(source);
    if (token->role == WEB_ROLE_OPERATE ||
        (of_application && token->manages_schedules && access_is_whole(&token->schedules)))
        return true;
    (void)snprintf(
        why, sizeof why, "the token %s may not pause or resume this schedule: %s", token->name,
        of_application ? "that requires the operate role or a token created with "
                         "`muster web token NAME --role submit --manage-schedules`"
                       : "it is not an application's, so that requires the operate role");
    admission_log_refusal(r, why);
    answer_problem(r, MUSTER_EDENIED, "%s", why);
    return false;
}

static void pause_or_resume_fetched(struct request *r, int error, muster_reply_t *reply)
{
    struct slice name = slice_str(r->name);
    struct schedule_status status;
    if (!schedule_parse_or_answer_error(r, error, reply, &status) ||
        !require_right_to_pause(r, &status))
        return;
    struct msg m = {.type = MSG_SCHEDULE_ACT};
    m.schedule_act.action = is_pause(r) ? SCHEDULE_PAUSE : SCHEDULE_RESUME;
    m.schedule_act.names = (struct strs){.items = &name, .count = 1};
    m.schedule_act.source = status.stored.source; /* another source may take the name meanwhile */
    struct ask a = ask_first(&m);
    pending_ask(r, &a, answer_pause_result);
}

void web_schedule_pause(struct request *r)
{
    if (param_check_path_name(r, "the schedule name"))
        schedule_fetch_named_in_url(r, pause_or_resume_fetched);
}

void web_schedule_resume(struct request *r)
{
    web_schedule_pause(r);
}
