/* submits.c: HELLO and SUBMIT of clients. A repeated SUBMIT is answered but never executed: the
 * outcome of each number is kept until the client has confirmed it. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/core/clients/inner.h"
#include "broker/core/hooks.h"

/* Ends that a client session has not confirmed; above this, SUBMIT gets BUSY. */
#define DONE_BACKLOG_MAX 100000
#define CLIENT_READ_COST 16 /* cost of reading a client session */
#define DEBOUNCE_PERIODS 10 /* debounce_max, unless the submit gives it */
#define EARLY_RETRY_MS   50 /* for a SUBMIT that came before its turn */

struct submit_note { /* what the core needs when an OP_SUBMIT is stored */
    struct blob *frame;
    struct job_spec *spec;
    uint32_t covered; /* how many of its jobs are at or below the mark */
    uint64_t number;  /* from the inbox: how it is answered */
};

static struct action *busy(struct core *core, route_t route, uint64_t number, int reason,
                           uint32_t retry_ms, enum ignore_reason why)
{
    report_ignored(core, why, 0, 0);
    struct action *a = core_emit(core, ACT_BUSY, route, 0);
    a->busy.number = number;
    a->busy.reason = reason;
    a->busy.retry_ms = retry_ms;
    a->busy.text = why == WHY_NOT_STORED ? err_text(reason) : ignore_reason_text(why);
    return a;
}

/* Its own batch is durable. Later changes by the client do not delay the answer. */
static void acknowledge(struct core *core, const struct client *c, const struct submit_entry *e)
{
    uint8_t *outcomes = NULL;
    uint64_t *ids = NULL;
    if (e->outcomes) {
        outcomes = core_memory(core, 0, e->count);
        ids = core_memory(core, 0, e->count * sizeof *ids);
        if (!outcomes || !ids)
            return;
        memcpy(outcomes, e->outcomes, e->count);
        memcpy(ids, e->ids, e->count * sizeof *ids);
    }
    struct action *a = core_emit(core, ACT_SUBMIT_ACK, c->route, 0);
    a->submit_ack.number = e->number;
    a->submit_ack.first_id = e->first_id;
    a->submit_ack.count = e->count;
    a->submit_ack.outcomes = outcomes;
    a->submit_ack.ids = ids;
}

void acknowledge_again(struct core *core, const struct client *c)
{
    for (uint64_t n = 1; c->route && n <= CLIENT_WINDOW_SUBMITS; n++) {
        const struct submit_entry *e = client_entry(c, c->confirmed + n);
        if (e && e->stored)
            acknowledge(core, c, e);
    }
}

void core_ack_unsent(struct core *core, const struct action *action)
{
    struct client *c = client_on(core, action->route);
    if (c)
        c->acks_unsent = true;
}

/* Returns true if the number is new and within the window; otherwise it has been answered. */
static bool number_is_new(struct core *core, struct client *c, const struct event *e)
{
    uint64_t number = e->submit.number;
    if (number <= c->confirmed) {
        core->stats.duplicate_submits++;
        busy(core, e->route, number, MUSTER_ESTATE, 0, WHY_SUBMIT_CONFIRMED);
        return false;
    }
    const struct submit_entry *entry = client_entry(c, number);
    if (entry) {
        core->stats.duplicate_submits++;
        report_ignored(core, WHY_SUBMIT_KNOWN, 0, 0);
        if (entry->stored)
            acknowledge(core, c, entry);
        return false;
    }
    if (number - c->confirmed > CLIENT_WINDOW_SUBMITS) {
        busy(core, e->route, number, MUSTER_EWINDOW, 100, WHY_SUBMIT_WINDOW);
        return false;
    }
    return true;
}

/* `c` NULL, here and below: from the inbox. */
static bool has_room(struct core *core, const struct client *c, const struct event *e)
{
    if (core->uncommitted > core->options.uncommitted_max * 2) {
        busy(core, e->route, e->submit.number, MUSTER_EBUSY, store_stalled(core) ? 1000 : 50,
             WHY_DISK_BEHIND);
        return false;
    }
    if (c && e->submit.notify && c->done_last - c->done_taken > DONE_BACKLOG_MAX) {
        busy(core, e->route, e->submit.number, MUSTER_EWINDOW, 1000, WHY_ENDS_UNCONFIRMED);
        return false;
    }
    return true;
}

static struct job_spec *spec_for(struct core *core, const struct client *c, const struct event *e)
{
    struct job_spec like = e->submit.asked.spec;
    if (e->submit.asked.expires_in_ms)
        like.expires_ms = core->wall_ms + e->submit.asked.expires_in_ms;
    if (c && e->submit.notify)
        memcpy(like.notify, c->id, SESSION_ID_BYTES);
    return spec_take(core, &like);
}

static size_t submit_bytes(const struct op *op)
{
    const struct job_keys *own = &op->submit.job_keys;
    return op->submit.args.len + op->submit.keys.len + own->group_keys.len + own->unique_keys.len +
           (64 + op->submit.spec->after.len) * op->submit.count;
}

static void set_due(const struct core *core, struct op *op, const struct event *e)
{
    op->submit.state = JOB_READY;
    op->submit.due_ms = core->wall_ms;
    if (e->submit.asked.delay_ms > 0) {
        op->submit.state = JOB_SCHEDULED;
        op->submit.due_ms = core_smooth_ms(core) + e->submit.asked.delay_ms;
        op->submit.delay_ms = e->submit.asked.delay_ms;
    } else if (e->submit.at_ms > core->wall_ms) {
        op->submit.state = JOB_SCHEDULED;
        op->submit.due_ms = e->submit.at_ms;
        op->submit.flags |= JOB_AT;
    }
}

/* In the store, running jobs are ready, but they do not count. */
static uint64_t max_waiting(const struct queue *q)
{
    uint32_t max = q->limiter ? q->limiter->row.limit.max_waiting : 0;
    return max ? (uint64_t)max + q->out : 0;
}

static void fill_op(struct core *core, struct op *op, const struct client *c, const struct event *e,
                    const struct lane *lane, struct submit_note *note)
{
    op->submit.spec = note->spec;
    op->submit.lane = lane->number;
    op->submit.count = e->submit.count;
    op->submit.priority = (uint8_t)e->submit.asked.priority;
    op->submit.flags = c && e->submit.notify ? JOB_NOTIFY : 0;
    op->submit.created_ms = core->wall_ms;
    set_due(core, op, e);
    op->submit.arg_lengths = e->submit.arg_lengths;
    op->submit.args = e->submit.args;
    op->submit.key_lengths = e->submit.key_lengths;
    op->submit.keys = e->submit.keys;
    op->submit.job_keys = e->submit.job_keys;
    op->submit.in_order = e->submit.in_order;
    op->submit.terms = e->submit.terms;
    op->submit.max_waiting = max_waiting(lane->queue);
    if (op->submit.max_waiting)
        op->submit.call_room = CALL_ROOM(lane->queue->limiter->row.limit.max_waiting);
    op->access = job_has_batches(note->spec) ? access_for_store(core, e->access) : NULL;
    op->submit.temporary_keys = e->submit.temporary_keys;
    op->submit.key_until = e->submit.key_until;
    op->submit.settled = core->grace_until == 0 && core->not_resident == 0;
    op->owner = note;
    if (c) {
        memcpy(op->submit.session, c->id, SESSION_ID_BYTES);
        op->submit.number = e->submit.number;
        op->submit.confirmed = c->confirmed;
        op->submit.whole = !c->knows_queue_full;
    } else {
        op->submit.rows = core_keep(core, e->submit.rows);
        note->number = e->submit.number;
    }
}

/* Its place among those that the client has not confirmed. */
static void note_entry(struct core *core, struct client *c, const struct event *e,
                       uint64_t first_id)
{
    struct submit_entry *entry = client_entry_add(core, c, e->submit.number);
    if (!entry)
        return;
    entry->first_id = first_id;
    entry->count = e->submit.count;
    c->batch = core->batch_last;
}

static void take_in(struct core *core, struct client *c, const struct event *e, struct lane *lane)
{
    struct submit_note *note = batch_alloc(core_batch(core), sizeof *note);
    struct band *band = band_get(core, lane, (uint8_t)e->submit.asked.priority);
    struct job_spec *spec = note && band ? spec_for(core, c, e) : NULL;
    struct op *op = core_op(core, OP_SUBMIT);
    if (!spec || core->failed || batch_hold(core_batch(core), e->submit.frame) != 0) {
        spec_release(spec);
        core_fail(core, "out of memory for a SUBMIT");
        return;
    }
    note->frame = e->submit.frame;
    note->spec = spec;
    fill_op(core, op, c, e, lane, note);
    uint64_t first_id = op->submit.first_id = core_draw_ids(core, e->submit.count);
    bool ready = op->submit.state == JOB_READY;
    core->uncommitted += submit_bytes(op);
    core->stats.submits++;
    lane->batch = core->batch_last;
    if (c)
        note_entry(core, c, e, first_id);
    if (ready)
        note->covered = marks_cover_submit(core, band, first_id, e->submit.count);
}

void submit_own(struct core *core, const struct own_job *job)
{
    struct submit_note *note = batch_alloc(core_batch(core), sizeof *note);
    uint8_t *lengths = batch_alloc(core_batch(core), 8);
    struct band *band = band_get(core, job->lane, job->priority);
    struct op *op = core_op(core, OP_SUBMIT);
    if (!note || !lengths || core->failed ||
        (job->blob && batch_hold(core_batch(core), job->blob) != 0)) {
        spec_release(job->spec);
        core_fail(core, "out of memory for a job");
        return;
    }
    column_put_u32(lengths, 0, (uint32_t)job->args.len);
    column_put_u32(lengths, 1, (uint32_t)job->group.len);
    note->frame = job->blob;
    note->spec = job->spec;
    op->submit.spec = job->spec;
    op->submit.lane = job->lane->number;
    op->submit.count = 1;
    op->submit.priority = job->priority;
    if (job->verdict)
        op->submit.flags = JOB_SCHEDULE | (job->verdict->row.reason == REASON_DUE ? 0 : JOB_MANUAL);
    op->submit.first_id = job->id;
    op->submit.created_ms = op->submit.due_ms = core->wall_ms;
    op->submit.state = JOB_READY;
    if (job->due_ms > core->wall_ms) {
        op->submit.state = JOB_SCHEDULED;
        op->submit.due_ms = job->due_ms;
        op->submit.flags |= JOB_AT;
    }
    op->submit.arg_lengths = slice_of(lengths, 4);
    op->submit.args = job->args;
    op->submit.verdict = job->verdict;
    op->submit.job_keys.group_lengths = slice_of(lengths + 4, job->group.len ? 4 : 0);
    op->submit.job_keys.group_keys = job->group;
    if (job->failed)
        op->submit.failed =
            (struct failed_job){job->failed->id, job->failed->seq, job->failed->lane};
    op->submit.max_waiting = job->replaces ? 0 : max_waiting(job->lane->queue);
    op->owner = note;
    core->uncommitted += submit_bytes(op);
    job->lane->batch = core->batch_last;
    if (op->submit.state == JOB_READY)
        note->covered = marks_cover_submit(core, band, job->id, 1);
}

/* Whether it is by a client that has said HELLO, for the first time. */
static bool is_first(struct core *core, struct client *c, const struct event *e)
{
    if (!c || !c->known) {
        report_ignored(core, WHY_NOT_GREETED, 0, 0);
        core_emit(core, ACT_CLIENT_UNKNOWN, e->route, 0);
        return false;
    }
    client_touch(core, c);
    client_confirm(core, c, e->submit.confirmed);
    return number_is_new(core, c, e);
}

/* The first period is the job's delay. */
static void begin_debounce(struct job_request *asked)
{
    asked->delay_ms = asked->spec.debounce_ms;
    if (!asked->spec.debounce_max_ms)
        asked->spec.debounce_max_ms = DEBOUNCE_PERIODS * asked->spec.debounce_ms;
}

void core_on_submit(struct core *core, const struct event *e)
{
    struct client *c = e->route ? client_on(core, e->route) : NULL;
    if ((e->route && !is_first(core, c, e)) || !has_room(core, c, e))
        return;
    struct event filled = *e;
    if (e->submit.asked.spec.debounce_ms)
        begin_debounce(&filled.submit.asked);
    if (e->submit.at_ms || e->submit.asked.spec.debounce_ms)
        filled.submit.asked.said |= JOB_OPTION_BIT(JOB_OPTION_delay); /* it gives a time */
    enum job_purpose purpose =
        e->submit.asked.spec.run_if == RUN_IF_COMPLETED ? PURPOSE_WORK : PURPOSE_CLEANUP;
    defaults_apply_to_request(core, e->submit.queue, e->submit.kind, purpose, &filled.submit.asked);
    /* A row of the inbox is already committed, so nobody would hear of its refusal. */
    const char *fault = c ? submit_expiry_fault(core, &filled) : NULL;
    if (fault) {
        busy(core, e->route, e->submit.number, MUSTER_EINVAL, 0, WHY_NOT_STORED)->busy.text = fault;
        return;
    }
    struct lane *lane = lane_find_or_create(core, e->submit.queue, e->submit.kind);
    if (!lane) {
        busy(core, e->route, e->submit.number, MUSTER_ELANES, 60000, WHY_LANES_FULL);
        return;
    }
    take_in(core, c, &filled, lane);
}

static struct job_head head_of(const struct op *op, uint32_t at)
{
    uint64_t id = op->submit.first_id + ID_STEP * (uint64_t)at;
    bool keyed = op->submit.key_lengths.len && slice_u32_at(op->submit.key_lengths, at) > 0;
    bool row = keyed || op->submit.state == JOB_SCHEDULED || (op->submit.flags & JOB_SCHEDULE) != 0;
    uint32_t flags = op->submit.flags | (keyed ? JOB_KEYED : 0) | (row ? JOB_HAS_ROW : 0);
    struct job_head head = {
        .id = id,
        .seq = id,
        .created_ms = op->submit.created_ms,
        .due_ms = op->submit.due_ms,
        .delay_ms = op->submit.delay_ms,
        .lane = op->submit.lane,
        .run = 1,
        .flags = flags | (op->submit.stored_flags ? op->submit.stored_flags[at] : 0),
        .args_bytes = slice_u32_at(op->submit.arg_lengths, at),
        .priority = op->submit.priority,
        .state = op->submit.state,
    };
    if (head.flags & JOB_UNWANTED)
        job_make_unwanted(&head, 0);
    return head;
}

/* `own` is the spec of a job with a group, otherwise NULL. */
static void place_one(struct core *core, struct band *band, const struct op *op, uint32_t at,
                      const struct job_spec *own, struct slice args)
{
    const struct submit_note *note = op->owner;
    uint32_t stored = op->submit.stored_flags ? op->submit.stored_flags[at] : 0;
    if (stored & JOB_BLOCKED)
        return;
    if (op->submit.state == JOB_READY && !(stored & JOB_UNWANTED) && !window_takes(core, band)) {
        band->complete = false; /* the job is only in the store */
        return;
    }
    struct job_head head = head_of(op, at);
    struct job *job = own ? job_load(core, &head, own) : job_new(core, &head, note->spec);
    if (!job)
        return;
    if (head.state == JOB_SCHEDULED) {
        due_place(core, job);
    } else { /* a handler has no frame, so the window reads it from the store */
        job_set_args(job, note->frame, args, SLICE_EMPTY);
        window_place(core, job);
    }
}

static void place_all(struct core *core, struct band *band, const struct op *op)
{
    const uint8_t *args = op->submit.args.data;
    struct job_keys keys = op->submit.job_keys;
    struct job_spec own = {0};
    uint64_t placed = 0;
    for (uint32_t i = 0; i < op->submit.count; i++) {
        size_t len = slice_u32_at(op->submit.arg_lengths, i);
        if (op->submit.stored_flags)
            own = job_keys_pop_into_spec(&keys, op->submit.spec);
        if (!op->submit.outcomes || op->submit.outcomes[i] == SUBMIT_NEW) {
            place_one(core, band, op, i, own.group_key.len ? &own : NULL, slice_of(args, len));
            if (core_watches(core, TOPIC_JOB_SUBMITTED)) {
                struct job_head head = head_of(op, i);
                publish_job(core, TOPIC_JOB_SUBMITTED, 0, &head, SLICE_EMPTY, SLICE_EMPTY);
            }
            placed++;
        } else if (op->submit.debounced && op->submit.debounced[i]) {
            job_debounced(core, op->submit.ids[i], op->submit.spec);
        }
        args += len;
    }
    meter_count(core, band->lane, RATE_SUBMITTED, placed);
    core->stats.jobs_submitted += placed;
    window_fill(core, band);
}

static bool keep_outcomes(struct submit_entry *e, const uint8_t *outcomes, const uint64_t *ids,
                          uint32_t count)
{
    if (!outcomes)
        return true;
    e->outcomes = malloc(count);
    e->ids = malloc(count * sizeof *e->ids);
    if (!e->outcomes || !e->ids)
        return false;
    memcpy(e->outcomes, outcomes, count);
    memcpy(e->ids, ids, count * sizeof *e->ids);
    return true;
}

static void answer_inbox(struct core *core, const struct op *op)
{
    const struct submit_note *note = op->owner;
    if (op->result) {
        busy(core, 0, note->number, op->result, op->result == MUSTER_EINVAL ? 0 : 1000,
             WHY_NOT_STORED);
        return;
    }
    struct action *a = core_emit(core, ACT_SUBMIT_ACK, 0, 0);
    a->submit_ack.number = note->number;
    a->submit_ack.count = op->submit.count;
    if (op->submit.outcomes)
        a->submit_ack.outcomes =
            core_copy(core, 0, slice_of(op->submit.outcomes, op->submit.count)).data;
    a->submit_ack.ids = op->submit.ids; /* the batch is valid as long as this step's actions */
}

static void refuse_queue_full(struct core *core, const struct client *c, const struct op *op)
{
    struct slice queue = lane_at(core, op->submit.lane)->queue->name;
    size_t size = sizeof QUEUE_FULL_TEXT + queue.len;
    char *text = core_memory(core, 0, size);
    if (!text)
        return;
    (void)snprintf(text, size, QUEUE_FULL_TEXT, SLICE_FMT(queue));
    busy(core, c->route, op->submit.number, op->result, 0, WHY_NOT_STORED)->busy.text = text;
}

static void answer(struct core *core, const struct op *op)
{
    struct client *c = client_find(core, op->submit.session);
    struct submit_entry *e = c ? client_entry(c, op->submit.number) : NULL;
    if (!e)
        return;
    if (op->result != 0 && op->result != MUSTER_EINUSE) {
        client_entry_drop(core, c, e);
        work_for(core, EV_SUBMIT, c->route);
        uint32_t retry_ms = op->result == MUSTER_EINVAL ? 0 : 1000;
        if (c->route && op->result == MUSTER_EBUSY)
            busy(core, c->route, op->submit.number, op->result, EARLY_RETRY_MS, WHY_SUBMIT_EARLY);
        else if (c->route && op->result == MUSTER_EQUEUE_FULL)
            refuse_queue_full(core, c, op);
        else if (c->route)
            busy(core, c->route, op->submit.number, op->result, retry_ms, WHY_NOT_STORED);
        return;
    }
    e->first_id = op->submit.first_id; /* the number is in use; answer with the stored outcome */
    if (!keep_outcomes(e, op->submit.outcomes, op->submit.ids, op->submit.count)) {
        core_fail(core, "out of memory for a client session");
        return;
    }
    e->stored = true;
    if (e->number <= c->confirmed)
        client_entry_drop(core, c, e);
    else if (c->route)
        acknowledge(core, c, e);
}

void on_stored_submit(struct core *core, struct op *op)
{
    struct submit_note *note = op->owner;
    struct band *band = band_get(core, lane_at(core, op->submit.lane), op->submit.priority);
    core->uncommitted -= submit_bytes(op);
    if (band) {
        CORE_CHECK(core, band->marked_coming >= note->covered,
                   "a band has counted fewer submitted jobs than its mark covers");
        band->marked_coming -= note->covered;
        if (op->result == 0 || op->submit.debounced) /* even a full queue merges jobs */
            place_all(core, band, op);
    }
    if (op->submit.verdict)
        fire_submitted(core, op);
    else if (op->submit.rows.len)
        answer_inbox(core, op);
    else if (!op->submit.failed.id)
        answer(core, op);
    spec_release(note->spec);
    op->submit.spec = NULL;
}

static void welcome(struct core *core, struct client *c, uint64_t request)
{
    core_emit_after(core, c->batch, ACT_CLIENT_WELCOME, c->route, request)->welcome.hello =
        c->hello;
    done_resume(core, c);
}

void on_stored_client(struct core *core, struct op *op)
{
    struct client *c = client_find(core, op->client.session);
    if (!c || c->known)
        return;
    c->known = true;
    if (op->client.confirmed > c->confirmed)
        c->confirmed = op->client.confirmed;
    c->done_taken = op->client.done_taken;
    c->done_last = op->client.done_last;
    if (c->done_sent < c->done_taken)
        c->done_sent = c->done_taken;
    for (uint32_t i = 0; i < op->client.number_count; i++) {
        const struct client_number *n = &op->client.numbers[i];
        if (n->number <= c->confirmed || client_entry(c, n->number))
            continue;
        struct submit_entry *e = client_entry_add(core, c, n->number);
        if (!e)
            return;
        e->stored = true;
        e->first_id = n->first_id;
        e->count = n->count;
        if (!keep_outcomes(e, n->outcomes, n->ids, n->count))
            core_fail(core, "out of memory for a client session");
    }
    if (c->route)
        welcome(core, c, c->hello_request);
}

void client_load(struct core *core, struct client *c)
{
    c->read_ms = core->wall_ms;
    struct op *op = core_op(core, OP_CLIENT);
    memcpy(op->client.session, c->id, SESSION_ID_BYTES);
    op->client.done_confirmed = c->done_sent;
    core_add_read_cost(core, CLIENT_READ_COST);
}

void core_on_client_hello(struct core *core, const struct event *e)
{
    struct client *c = client_find(core, e->client_hello.session);
    bool is_new = !c;
    if (is_new)
        c = client_new(core, e->client_hello.session);
    if (!c) {
        core_fail(core, "out of memory for a client session");
        return;
    }
    if (!owner_takes(&c->owner, &c->access, e)) {
        struct action *a = core_emit(core, ACT_CLIENT_ERROR, e->route, e->request);
        a->failure.error = MUSTER_EDENIED;
        a->failure.text = ignore_reason_text(WHY_OTHER_KEY);
        report_ignored(core, WHY_OTHER_KEY, 0, 0);
        return;
    }
    if (e->client_hello.number <= c->hello) {
        report_ignored(core, WHY_OLD_HELLO, 0, 0);
        return;
    }
    if (c->route)
        idmap_remove(&core->clients_by_route, c->route);
    struct client *other = client_on(core, e->route);
    if (other)
        other->route = 0; /* the connection now belongs to the newer session */
    c->route = e->route;
    c->hello = e->client_hello.number;
    c->hello_request = e->request;
    c->knows_queue_full = e->client_hello.knows_queue_full;
    c->done_sent = e->client_hello.done_confirmed;
    c->done_full = c->acks_unsent = false;
    c->done_frames = 0;
    if (idmap_put(&core->clients_by_route, e->route, c) != 0)
        core_fail(core, "out of memory for a client session");
    client_touch(core, c);
    client_confirm(core, c, e->client_hello.submit_confirmed);
    if (is_new)
        client_load(core, c);
    else if (c->known)
        welcome(core, c, e->request);
}

void core_on_client_heartbeat(struct core *core, const struct event *e)
{
    struct client *c = client_on(core, e->route);
    if (!c) {
        report_ignored(core, WHY_NOT_GREETED, 0, 0);
        core_emit(core, ACT_CLIENT_UNKNOWN, e->route, 0);
        return;
    }
    client_touch(core, c);
    core_emit(core, ACT_CLIENT_HEARTBEAT, e->route, e->request);
}

void core_on_client_goodbye(struct core *core, const struct event *e)
{
    struct client *c = client_on(core, e->route);
    if (!c) {
        report_ignored(core, WHY_NOT_GREETED, 0, 0);
        return;
    }
    struct op *op = core_op(core, OP_CLIENT_DROP);
    memcpy(op->client.session, c->id, SESSION_ID_BYTES);
    logs_drop_client_questions(core, e->route);
    client_free(core, c);
}
