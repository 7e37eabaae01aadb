/* work_requests.c: sends random questions and orders, and sets random pauses and limits. */
#include "client/lib/reply_fields.h"
#include "tests/sim/client.h"
#include "tests/sim/http.h"
#include "tests/sim/library.h"
#include "tests/sim/model/model_limits.h"
#include "tests/sim/work.h"
#include "tests/sim/worker.h"

#define IDS_MOST     3
#define HOLD_MOST_MS 4000
#define WAITING_MOST 10
#define WAIT_MS      1500
#define SCOPES       (LIMIT_OF_GROUP + 1)

static struct {
    uint8_t cursor[64]; /* where an unfinished cancel by filter goes on */
    size_t cursor_bytes;
    bool closed[SCOPES][NAMES][GROUP_NAMES]; /* a concurrency of 0 was asked for */
    bool no_jobs_left;
} known;

void requests_init(void)
{
    memset(&known, 0, sizeof known);
}

static struct slice random_name(const char *const *names)
{
    return slice_str(names[random_index(world.plan.names)]);
}

static struct slice random_job_id_column(uint8_t column[8 * IDS_MOST])
{
    unsigned count = 1 + random_index(IDS_MOST);
    struct slice batch;
    for (unsigned i = 0; i < count; i++) {
        uint64_t running = chance(30) ? workers_random_running_job(&batch) : 0;
        column_put_u64(column, i, running ? running : submits_random_job_id());
    }
    return slice_of(column, 8 * (size_t)count);
}

/* ---- questions ---- */

void send_random_question(struct process *client)
{
    static const enum msg_type types[] = {MSG_GET,     MSG_WAIT,   MSG_LIST,     MSG_QUEUES,
                                          MSG_WORKERS, MSG_STATS,  MSG_SNAPSHOT, MSG_LIMITS,
                                          MSG_LOG,     MSG_GROUPS, MSG_BATCHES};
    struct msg m = {.type = types[random_index(COUNT_OF(types))]};
    uint8_t ids[8 * IDS_MOST];
    if (m.type == MSG_GET)
        m.get.ids = random_job_id_column(ids);
    if (m.type == MSG_WAIT)
        m.wait = (struct msg_wait){.ids = random_job_id_column(ids), .hold_ms = WAIT_MS};
    if (m.type == MSG_LOG)
        m.log = (struct msg_log){.id = slice_u64_at(random_job_id_column(ids), 0),
                                 .hold_ms = random_below(WAIT_MS)};
    if (m.type == MSG_GROUPS)
        m.groups.queue = random_name(queue_names);
    if (m.type == MSG_LIST) {
        m.list.limit = 10;
        m.list.queue = chance(30) ? random_name(queue_names) : SLICE_EMPTY;
        m.list.state = slice_str(chance(70) ? job_state_name(random_index(JOB_STATE_COUNT)) : NULL);
    }
    client_send_request(client, &m, 0, NULL);
}

/* The model compares the two answers if they come from the same batch. */
void ask_for_kinds_and_queues(struct process *client)
{
    struct msg kinds = {.type = MSG_QUEUES, .queues = {.kinds = 10, .metrics = chance(30)}};
    client_send_request(client, &kinds, 0, NULL);
    client_send_request(client, &(struct msg){.type = MSG_QUEUES}, 0, NULL);
}

/* ---- orders ---- */

static void remember_cancel_cursor(const muster_reply_t *reply)
{
    known.cursor_bytes = reply->more ? reply->cursor_bytes : 0;
    memcpy(known.cursor, reply->cursor, known.cursor_bytes);
}

/* Chooses a filter for a cancel. The cursor is that of the last unfinished cancel, if any, even if
 * that had another filter. */
static void choose_cancel_filter(struct msg_cancel *m)
{
    m->all = 1;
    m->cursor = slice_of(known.cursor, known.cursor_bytes);
    m->batch = submits_random_batch_filter();
    if (m->batch.len)
        return;
    m->queue = random_name(queue_names);
    m->state = slice_str(chance(70) ? job_state_name(random_index(JOB_RUNNING + 1)) : NULL);
    if (chance(30))
        m->kind = random_name(kind_names);
    else if ((USES(groups) || USES(ordered)) && chance(60))
        m->group_key = random_name(group_names);
}

static enum parked_action random_restart_action(void)
{
    static const enum parked_action actions[] = {PARKED_FROM_START, PARKED_RETRY_FROM_START,
                                                 PARKED_NEW_KEYS, PARKED_RETRY_NEW_KEYS};
    return actions[random_index(COUNT_OF(actions))];
}

void requests_schedule_restart(uint64_t id)
{
    uint8_t ids[8];
    struct msg m = {.type = MSG_PARKED, .parked = {.action = random_restart_action()}};
    column_put_u64(ids, 0, id);
    m.parked.ids = slice_of(ids, sizeof ids);
    http_send(&m, random_below(world.plan.pace_ms), NULL, NULL);
}

void send_random_order(struct process *client)
{
    static const uint8_t actions[] = {PARKED_RETRY, PARKED_DELETE, PARKED_RUN_NOW,
                                      PARKED_RUN_DELAYED};
    struct msg m = {.type = chance(55) ? MSG_CANCEL : MSG_PARKED};
    bool by_filter = chance(USES(batches) ? 25 : 10);
    uint8_t ids[8 * IDS_MOST];
    if (m.type == MSG_CANCEL && by_filter)
        choose_cancel_filter(&m.cancel);
    else if (m.type == MSG_CANCEL)
        m.cancel.ids = random_job_id_column(ids);
    else if (by_filter)
        m.parked = (struct msg_parked){.action = actions[random_index(COUNT_OF(actions) - 1)],
                                       .all = 1,
                                       .queue = random_name(queue_names),
                                       .batch = submits_random_batch_filter()};
    else
        m.parked = (struct msg_parked){.action = actions[random_index(COUNT_OF(actions))],
                                       .ids = random_job_id_column(ids)};
    if (m.type == MSG_PARKED && USES(steps) && chance(25))
        m.parked.action = random_restart_action();
    client_send_request(client, &m, FEATURE_BIT(orders),
                        m.type == MSG_CANCEL && by_filter ? remember_cancel_cursor : NULL);
}

/* ---- pauses ---- */

static void set_queue_paused(struct process *client, unsigned queue, bool paused)
{
    struct msg m = {.type = MSG_PAUSE, .pause = {.queue = slice_str(queue_names[queue])}};
    m.pause.paused = paused;
    client_send_request(client, &m, paused ? FEATURE_BIT(drains) : 0, NULL);
}

static void set_worker_drained(struct process *client, unsigned worker, bool drained)
{
    struct msg m = {.type = MSG_DRAIN, .drain = {.worker = slice_str(world.workers[worker]->name)}};
    m.drain.drained = drained;
    client_send_request(client, &m, drained ? FEATURE_BIT(drains) : 0, NULL);
}

void send_random_pause_or_drain(struct process *client)
{
    if (chance(50))
        set_queue_paused(client, random_index(world.plan.names), chance(40));
    else
        set_worker_drained(client, random_index(world.plan.workers), chance(40));
}

/* ---- limits ---- */

static struct msg make_limit_request(enum limit_scope scope, unsigned name, unsigned group)
{
    struct msg m = {.type = MSG_LIMIT_SET};
    if (scope == LIMIT_OF_KIND)
        m.limit_set.kind = slice_str(kind_names[name]);
    else
        m.limit_set.queue = slice_str(queue_names[name]);
    m.limit_set.each_group = scope == LIMIT_OF_EACH_GROUP;
    m.limit_set.group_key = slice_str(scope == LIMIT_OF_GROUP ? group_names[group] : NULL);
    return m;
}

static void choose_concurrency(struct msg_limit_set *m)
{
    if (chance(20)) {
        m->unset |= MSG_BIT(limit_set, concurrency);
        return;
    }
    m->has |= MSG_BIT(limit_set, concurrency);
    m->concurrency = chance(10) ? 0 : 1 + random_below(CONCURRENCY_MOST);
}

static void choose_rate(struct msg_limit_set *m)
{
    if (chance(70)) {
        m->rate_count = chance(20) ? 30 : 1 + random_below(7);
        m->rate_period_ms = chance(50) ? PERIOD_MOST_MS : PERIOD_MOST_MS / 2;
        m->burst = random_below(BURST_MOST + 1);
    }
    m->unset |= m->rate_count ? 0 : MSG_BIT(limit_set, rate_count);
    m->unset |= m->burst ? 0 : MSG_BIT(limit_set, burst);
}

void send_random_limit(struct process *client)
{
    bool of_groups = USES(group_limits) && (!USES(limits) || chance(65));
    enum limit_scope scope = (of_groups ? LIMIT_OF_EACH_GROUP : LIMIT_OF_KIND) + random_index(2);
    unsigned name = random_index(world.plan.names),
             group = random_index(USES(unique) ? GROUP_NAMES : NAMES);
    uint32_t features = of_groups ? FEATURE_BIT(group_limits) : FEATURE_BIT(limits);
    struct msg m = make_limit_request(scope, name, group);
    struct msg_limit_set *set = &m.limit_set;
    if (USES(holds) && scope != LIMIT_OF_EACH_GROUP && chance(25)) {
        features = FEATURE_BIT(holds);
        set->has = MSG_BIT(limit_set, hold_ms);
        set->hold_ms = chance(40) ? 0 : random_below(HOLD_MOST_MS);
    } else if (USES(rates) && chance(60)) {
        features |= FEATURE_BIT(rates);
        choose_rate(set);
        if (chance(30))
            choose_concurrency(set);
    } else {
        choose_concurrency(set);
    }
    if (set->has & MSG_BIT(limit_set, concurrency) && !set->concurrency)
        known.closed[scope][name][scope == LIMIT_OF_GROUP ? group : 0] = true;
    client_send_request(client, &m, features, NULL);
}

void send_max_waiting(struct process *client, const char *queue, uint64_t max)
{
    struct msg m = {.type = MSG_LIMIT_SET, .limit_set = {.queue = slice_str(queue)}};
    m.limit_set.max_waiting = max;
    m.limit_set.unset = max ? 0 : MSG_BIT(limit_set, max_waiting);
    client_send_request(client, &m, 0, NULL);
}

void send_random_max_waiting(struct process *client)
{
    uint64_t max = chance(30) ? 0 : 1 + random_below(WAITING_MOST);
    send_max_waiting(client, queue_names[random_index(world.plan.names)], max);
}

/* ---- the calm ---- */

static void unset_zero_limits(struct process *client)
{
    for (unsigned i = 0; i < SCOPES * NAMES * GROUP_NAMES; i++) {
        unsigned group = i % GROUP_NAMES, name = i / GROUP_NAMES % NAMES;
        enum limit_scope scope = i / GROUP_NAMES / NAMES;
        if (!known.closed[scope][name][group])
            continue;
        struct msg m = make_limit_request(scope, name, group);
        m.limit_set.unset = MSG_BIT(limit_set, concurrency);
        client_send_request(client, &m, 0, NULL);
    }
}

static bool parked_jobs_can_block(void)
{
    return USES(ordered) || USES(unique) || USES(batches) || USES(cancel_handlers);
}

static void record_whether_jobs_remain(const muster_reply_t *reply)
{
    struct field_list queues = field_list_of(reply);
    uint64_t left = 0;
    for (struct slice q; field_list_next(&queues, &q);) {
        left += field_number(q, "scheduled") + field_number(q, "blocked");
        left += field_number(q, "ready") + field_number(q, "running");
        left += parked_jobs_can_block() ? field_number(q, "parked") : 0;
    }
    known.no_jobs_left = left == 0;
}

void requests_unblock_jobs(struct process *client)
{
    struct msg parked = {.type = MSG_PARKED, .parked = {.all = 1}};
    for (unsigned i = 0; USES(drains) && i < world.plan.names; i++)
        set_queue_paused(client, i, false);
    for (unsigned i = 0; USES(drains) && i < world.plan.workers; i++)
        set_worker_drained(client, i, false);
    unset_zero_limits(client);
    parked.parked.action = chance(50) ? PARKED_RETRY : PARKED_DELETE;
    if (parked_jobs_can_block())
        client_send_request(client, &parked, 0, NULL);
    known.no_jobs_left = false;
    client_send_request(client, &(struct msg){.type = MSG_QUEUES}, 0, record_whether_jobs_remain);
}

bool last_reply_showed_no_jobs(void)
{
    return known.no_jobs_left;
}
