/* look.c: for each trigger, the broker's record of it. */
#include "client/alerts/find/look.h"

#include <stdio.h>

#include "client/lib/client.h"
#include "proto/base/map.h"
#include "proto/base/text/text.h"
#include "proto/wire/wire.h"

#define PAGE_ENTRIES 500
#define LATE_MS      1000 /* even with a scheduler, a run is due for a moment */

static void ask(struct look *l, const struct msg *request, look_fn *take)
{
    l->request = *request;
    l->take = take;
}

static uint64_t from_ms(const struct look *l)
{
    return l->watch->positions[l->broker].read_ms;
}

static bool concerns(const struct look *l, const struct message_group *g)
{
    return rule_matches(l->watch->rule, g->queue, g->kind);
}

static void keep_page(struct look *l, muster_reply_t **reply, struct slice entries)
{
    muster_reply_destroy(&l->page);
    l->page = *reply;
    *reply = NULL;
    l->left = field_entries_of(entries);
    l->next_page = l->request;
}

/* ---- jobs ---- */

static struct message_group group_of_job(const struct look *l, struct slice job)
{
    struct slice error = field_value(job, "error");
    return (struct message_group){.count = 1,
                                  .queue = field_text(job, "queue"),
                                  .kind = field_text(job, "kind"),
                                  .code = field_text(error, "code"),
                                  .error = field_text(error, "message"),
                                  .job = field_id(job),
                                  .args = l->watch->rule->args ? field_value(job, "args")
                                                               : SLICE_EMPTY};
}

/* When the job failed for the nth time; 0: it has not. This counts from the last attempt, since the
 * first ones may be forgiven or no longer kept; then the oldest one that is kept stands in. */
static uint64_t nth_failure_ms(struct slice job, uint64_t n)
{
    uint64_t failures = field_number(job, "failures"), kept = 0;
    struct field_list attempts = field_entries_of(field_value(job, "attempts")), all = attempts;
    struct slice attempt;
    if (failures < n)
        return 0;
    while (field_list_next(&all, &attempt))
        kept += field_attempt_failed(attempt);
    while (field_list_next(&attempts, &attempt))
        if (field_attempt_failed(attempt) && --kept <= failures - n)
            return field_time_ms(attempt, "ended_at");
    return 0;
}

static look_fn take_jobs, take_batches;

static bool *newly_parked(struct look *l, struct slice batch)
{
    return &l->newly_parked[hash_bytes(batch) % sizeof l->newly_parked];
}

static void ask_batches(struct look *l)
{
    ask(l, &(struct msg){.type = MSG_BATCHES, .batches.limit = PAGE_ENTRIES}, take_batches);
}

/* Those with so many failures that will be retried, or with 0 the parked ones. Newest first, since
 * in a storm the list grows at that end while it is read. */
static void ask_jobs(struct look *l, uint64_t failures)
{
    const struct msg_list list = {.failing = failures,
                                  .state = slice_str(failures ? NULL : "parked"),
                                  .ended = !failures,
                                  .since = from_ms(l),
                                  .before = UINT64_MAX,
                                  .limit = PAGE_ENTRIES};
    ask(l, &(struct msg){.type = MSG_LIST, .list = list}, take_jobs);
}

static int take_jobs(struct look *l, muster_reply_t **reply)
{
    const struct rule *rule = l->watch->rule;
    struct field_list jobs = field_list_of(*reply);
    for (struct slice job; field_list_next(&jobs, &job);) {
        struct message_group g = group_of_job(l, job);
        if (rule->on == ON_SCHEDULE_FAILED)
            g.name = field_text(job, "schedule");
        if (rule->on == ON_BATCH_FAILED)
            *newly_parked(l, field_text(job, "batch")) |= concerns(l, &g);
        else if (concerns(l, &g) && !slice_is(field_text(job, "meta"), MESSAGE_JOB_META) &&
                 (rule->on != ON_SCHEDULE_FAILED || g.name.len))
            watch_event(l->watch, l->broker, &g,
                        rule->on == ON_JOB_FAILING ? nth_failure_ms(job, rule->failures)
                                                   : field_time_ms(job, "finished_at"));
    }
    if ((*reply)->more)
        l->request.list.before = (*reply)->after;
    else if (l->request.list.failing)
        ask_jobs(l, 0); /* some may have been parked since */
    else if (rule->on == ON_BATCH_FAILED)
        ask_batches(l);
    else
        l->take = NULL;
    return 0;
}

/* ---- batches ----
 * A batch records only the member that failed first. If that is not one of the rule's, the others
 * are searched, but only in batches in which one may have failed since the last look. */

static look_fn take_member, read_members;

static bool has_filter(const struct look *l)
{
    return l->watch->rule->queues.count || l->watch->rule->kinds.count;
}

static bool needs_search(struct look *l)
{
    uint64_t ended_ms = field_time_ms(l->entry, "ended_at");
    bool newly_lost = field_number(l->entry, "lost") && (!ended_ms || ended_ms >= from_ms(l));
    return has_filter(l) && (newly_lost || *newly_parked(l, field_text(l->entry, "name")));
}

static void ask_member(struct look *l)
{
    column_put_u64(l->id_column, 0, l->member);
    struct slice ids = slice_of(l->id_column, sizeof l->id_column);
    ask(l, &(struct msg){.type = MSG_GET, .get.ids = ids}, take_member);
}

static void next_batch(struct look *l)
{
    while (field_list_next(&l->left, &l->entry)) {
        char text[JOB_ID_TEXT_BYTES];
        (void)snprintf(text, sizeof text, "%.*s", SLICE_FMT(field_text(l->entry, "failed_job")));
        l->member_ms = field_time_ms(l->entry, "failed_at");
        l->states_searched = 0;
        if ((watch_covers(l->watch, l->broker, l->member_ms) || needs_search(l)) &&
            !job_id_parse(text, &l->member)) {
            ask_member(l);
            return;
        }
    }
    l->next_page.batches.after = slice_str(l->page->after_name);
    ask(l, &l->next_page, l->page->more ? take_batches : NULL);
}

/* Lists the members in the next state, or ends the search. */
static void search_members(struct look *l)
{
    static const char *const states[] = {"parked", "cancelled", "expired"};
    struct msg_list list = {.batch = field_text(l->entry, "name"), .limit = PAGE_ENTRIES};
    size_t count = field_number(l->entry, "lost") ? sizeof states / sizeof states[0] : 1;
    if (l->states_searched < count) {
        list.state = slice_str(states[l->states_searched++]);
        ask(l, &(struct msg){.type = MSG_LIST, .list = list}, read_members);
    } else if (watch_covers(l->watch, l->broker, l->member_ms)) {
        ask_member(l);
    } else {
        next_batch(l);
    }
}

static int read_members(struct look *l, muster_reply_t **reply)
{
    struct field_list jobs = field_list_of(*reply);
    for (struct slice job; field_list_next(&jobs, &job);) {
        const struct message_group g = group_of_job(l, job);
        uint64_t failed_ms = field_time_ms(job, "finished_at");
        if (concerns(l, &g) && failed_ms < l->member_ms) {
            l->member = g.job;
            l->member_ms = failed_ms;
        }
    }
    if (l->member_ms < from_ms(l)) /* an earlier look has found it */
        next_batch(l);
    else if ((*reply)->more)
        l->request.list.after = (*reply)->after;
    else
        search_members(l);
    return 0;
}

static int take_member(struct look *l, muster_reply_t **reply)
{
    struct message_group g = group_of_job(l, field_first_entry(*reply));
    bool gone = !g.kind.len, matches = concerns(l, &g);
    g.name = field_text(l->entry, "name");
    if (gone) {
        g.queue = field_text(l->entry, "queue");
        matches = access_covers(&l->watch->rule->queues, g.queue) &&
                  watch_covers(l->watch, l->broker, l->member_ms);
    } else if (!g.code.len) {
        g.code = field_text(field_first_entry(*reply), "state");
    }
    if (matches)
        watch_event(l->watch, l->broker, &g, l->member_ms);
    l->member_ms = UINT64_MAX;
    if (!matches && !l->states_searched && needs_search(l))
        search_members(l);
    else
        next_batch(l);
    return 0;
}

static int take_batches(struct look *l, muster_reply_t **reply)
{
    keep_page(l, reply, buf_slice(&(*reply)->body));
    next_batch(l);
    return 0;
}

/* ---- schedules ---- */

static look_fn take_schedules, take_ledger;

/* The names of the current schedule; false if the rule is not about it. */
static bool group_of_schedule(const struct look *l, struct message_group *ret)
{
    struct msg_schedule schedule;
    if (wire_decode_schedule(field_token(l->entry, "definition").bytes, &schedule, NULL, 0))
        return false;
    *ret = (struct message_group){
        .name = schedule.name, .queue = schedule.queue, .kind = schedule.kind};
    return concerns(l, ret);
}

static void next_schedule(struct look *l)
{
    struct message_group g;
    while (field_list_next(&l->left, &l->entry)) {
        if (field_number(field_value(l->entry, "last"), "judged") >= from_ms(l) &&
            group_of_schedule(l, &g)) {
            ask(l, &(struct msg){.type = MSG_LEDGER, .ledger.name = g.name}, take_ledger);
            return;
        }
    }
    ask(l, &l->next_page, l->page->more ? take_schedules : NULL);
}

static int take_ledger(struct look *l, muster_reply_t **reply)
{
    struct field_list rows = field_list_of(*reply);
    struct message_group g;
    bool recent = false;
    if (!group_of_schedule(l, &g))
        return MUSTER_EPROTO;
    for (struct slice row; field_list_next(&rows, &row);) {
        uint64_t count = field_number(row, "count"), judged_ms = field_number(row, "judged");
        g.count = count ? count : 1;
        g.code = field_text(row, "reason");
        if (slice_is(field_text(row, "verdict"), "missed"))
            watch_event(l->watch, l->broker, &g, judged_ms);
        recent = recent || judged_ms >= from_ms(l);
        l->request.ledger.before_ms = field_number(row, "nominal");
    }
    if (!recent || !(*reply)->more)
        next_schedule(l);
    return 0;
}

static int take_schedules(struct look *l, muster_reply_t **reply)
{
    struct slice body = buf_slice(&(*reply)->body);
    struct schedules_answer answer;
    if (schedules_answer_read(body, &answer) ||
        schedules_cursor_advance(&l->cursor, &answer, (*reply)->more))
        return MUSTER_EPROTO;
    keep_page(l, reply, field_value(body, "schedules"));
    l->next_page.schedules = l->cursor.at;
    next_schedule(l);
    return 0;
}

static int note_late(void *user, const struct schedule_status *seen)
{
    struct look *l = user;
    const struct msg_schedule *s = &seen->definition;
    const struct message_group g = {.name = s->name, .queue = s->queue, .kind = s->kind};
    uint64_t due_ms = schedule_first_due(seen);
    /* `for` counts from now: after the broker's outage, schedulers need time to reconnect. */
    if (due_ms && seen->now_ms - due_ms >= LATE_MS && concerns(l, &g))
        (void)watch_holds(l->watch, l->broker, &g, l->began_ms);
    return 0;
}

static int take_late(struct look *l, muster_reply_t **reply)
{
    const struct schedules_reader reader = {.take = note_late, .user = l};
    int error = schedules_page_read(*reply, l->zones, &reader, &l->cursor);
    l->request.schedules = l->cursor.at;
    if (!(*reply)->more)
        l->take = NULL;
    return error;
}

/* ---- workers, queues and the broker ---- */

static int take_workers(struct look *l, muster_reply_t **reply)
{
    struct field_list workers = field_list_of(*reply);
    for (struct slice worker; field_list_next(&workers, &worker);) {
        const struct message_group g = {.count = 1, .name = field_text(worker, "name")};
        watch_event(l->watch, l->broker, &g, field_time_ms(worker, "lost_at"));
    }
    l->take = NULL;
    return 0;
}

static int take_queues(struct look *l, muster_reply_t **reply)
{
    const struct rule *rule = l->watch->rule;
    struct field_list queues = field_list_of(*reply);
    for (struct slice queue; field_list_next(&queues, &queue);) {
        struct field_list kinds = field_entries_of(field_value(queue, "waiting"));
        if (!kinds.left.data)
            return MUSTER_EUNKNOWN_TYPE;
        for (struct slice kind; field_list_next(&kinds, &kind);) {
            const struct message_group g = {.queue = field_text(queue, "queue"),
                                            .kind = field_text(kind, "kind")};
            double waited_ms = field_real(kind, "oldest_waiting_s", 0) * 1000;
            if (!concerns(l, &g) || rules_send_as(l->rules, g.queue, g.kind))
                continue;
            if (rule->on == ON_QUEUE_WAITING && waited_ms >= (double)rule->for_ms)
                (void)watch_holds(l->watch, l->broker, &g, l->began_ms - rule->for_ms);
            else if (rule->on == ON_QUEUE_NO_WORKER && field_bool(kind, "no_worker", false))
                (void)watch_holds(l->watch, l->broker, &g, l->began_ms);
        }
    }
    l->take = NULL;
    return 0;
}

static void look_at_pulse(struct look *l, const struct pulse *pulse)
{
    struct slice health = field_value(pulse->stats, "health"), reason = SLICE_EMPTY;
    struct field_list reasons = field_entries_of(field_value(health, "reasons"));
    struct message_group g = {.name = slice_str(pulse->endpoint)};
    if (l->watch->rule->on == ON_BROKER_DOWN && !pulse->stats.len) {
        g.error = slice_str(pulse->why_silent);
        (void)watch_holds(l->watch, l->broker, &g, pulse->silent_ms);
    } else if (l->watch->rule->on == ON_BROKER_UNHEALTHY && !field_bool(health, "healthy", true)) {
        (void)field_list_next(&reasons, &reason);
        g.code = field_text(reason, "code");
        g.error = field_text(reason, "text");
        (void)watch_holds(l->watch, l->broker, &g, l->began_ms);
    } else if (l->watch->rule->on == ON_BROKER_WARNING) {
        struct field_list warnings = field_entries_of(field_value(health, "warnings"));
        for (struct slice warning; field_list_next(&warnings, &warning);) {
            g.code = field_text(warning, "code");
            g.error = field_text(warning, "text");
            (void)watch_holds(l->watch, l->broker, &g, l->began_ms);
        }
    }
}

void look_begin(struct look *l, const struct pulse *pulse, uint64_t now_ms)
{
    l->began_ms = now_ms;
    l->cursor = (struct schedules_cursor){0};
    l->take = NULL;
    switch (l->watch->rule->on) {
    case ON_JOB_PARKED:
    case ON_SCHEDULE_FAILED:
        ask_jobs(l, 0);
        break;
    case ON_JOB_FAILING:
        ask_jobs(l, l->watch->rule->failures);
        break;
    case ON_BATCH_FAILED:
        memset(l->newly_parked, 0, sizeof l->newly_parked);
        if (has_filter(l))
            ask_jobs(l, 0);
        else
            ask_batches(l);
        break;
    case ON_SCHEDULE_MISSED:
        ask(l, &(struct msg){.type = MSG_SCHEDULES}, take_schedules);
        break;
    case ON_SCHEDULE_LATE:
        ask(l, &(struct msg){.type = MSG_SCHEDULES}, take_late);
        break;
    case ON_WORKER_LOST:
        ask(l, &(struct msg){.type = MSG_WORKERS, .workers.lost = 1}, take_workers);
        break;
    case ON_QUEUE_WAITING:
    case ON_QUEUE_NO_WORKER:
        ask(l, &(struct msg){.type = MSG_QUEUES, .queues.metrics = 1}, take_queues);
        break;
    case ON_BROKER_UNHEALTHY:
    case ON_BROKER_WARNING:
    case ON_BROKER_DOWN:
    case TRIGGER_COUNT:
        look_at_pulse(l, pulse);
        break;
    }
}

void look_end(struct look *l)
{
    muster_reply_destroy(&l->page);
    l->take = NULL;
}

uint64_t look_counter(enum trigger on, struct slice stats)
{
    static const char *const figures[TRIGGER_COUNT][4] = {
        [ON_JOB_PARKED] = {"parked"},
        [ON_JOB_FAILING] = {"failed"},
        [ON_BATCH_FAILED] = {"parked", "cancelled", "expired"},
        [ON_SCHEDULE_MISSED] = {"schedule_missed"},
        [ON_SCHEDULE_FAILED] = {"parked"},
        [ON_WORKER_LOST] = {"lapses"},
    };
    uint64_t counter = field_number(stats, "epoch") << 40;
    for (const char *const *name = figures[on]; *name; name++)
        counter += field_number(stats, *name);
    return counter;
}
