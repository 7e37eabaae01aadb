/* translate.c: which message may come from which side, and the short ones. */
#include "broker/run/in/translate.h"

#include <inttypes.h>
#include <string.h>

#include "broker/run/in/cancel_cursor.h"
#include "broker/run/in/translate_parts.h"
#include "proto/base/text/search.h"
#include "proto/wire/wire.h"

void about_ids(struct translation *r, const char *verb, struct slice ids)
{
    char first[JOB_ID_TEXT_BYTES];
    job_id_format(slice_u64_at(ids, 0), first);
    if (ids.len == 8)
        set_audit_text(r, "%s %s", verb, first);
    else
        set_audit_text(r, "%s %zu jobs, starting with %s", verb, ids.len / 8, first);
}

/* Describes jobs by ID, or by filter. */
static void about_jobs(struct translation *r, const char *verb, struct slice ids,
                       struct slice queue, struct slice kind, struct slice group,
                       struct slice batch)
{
    r->translator->by_ids = ids.len > 0;
    if (ids.len) {
        about_ids(r, verb, ids);
    } else {
        set_audit_text(r, "%s all queue=%.*s kind=%.*s%s%.*s%s%.*s", verb, SLICE_FMT(queue),
                       SLICE_FMT(kind), group.len ? " group=" : "", SLICE_FMT(group),
                       batch.len ? " batch=" : "", SLICE_FMT(batch));
    }
}

int take_nothing(struct translation *r)
{
    (void)r;
    return 0;
}

int take_queues(struct translation *r)
{
    const struct msg_queues *m = &r->msg->queues;
    r->event->queues.metrics = m->metrics;
    if (!m->kinds)
        return 0;
    r->event->type = EV_KINDS;
    r->event->queues.kinds = (uint32_t)m->kinds;
    r->event->queues.kind = m->kind;
    if (m->queues.count)
        narrow_access(r, &m->queues);
    return 0;
}

int take_done_ack(struct translation *r)
{
    r->event->done_ack.number = r->msg->done_ack.number;
    return 0;
}

int take_get(struct translation *r)
{
    r->event->ids.ids = r->msg->get.ids;
    r->event->ids.step = r->msg->get.step;
    r->event->preview = (uint32_t)r->msg->get.preview;
    return 0;
}

int take_wait(struct translation *r)
{
    const struct msg_wait *wait = &r->msg->wait;
    r->event->ids.ids = wait->ids;
    r->event->preview = (uint32_t)wait->preview;
    r->event->ids.hold_ms =
        wait->has & MSG_BIT(wait, hold_ms) ? (uint32_t)wait->hold_ms : REPLY_HOLD_MS;
    if (r->event->ids.hold_ms == 0)
        r->event->ids.hold_ms = 1; /* answer at once; to the core, 0 means no limit of its own */
    return 0;
}

/* By filter: a slice, starting at the cursor. */
static int take_cancel_all(struct translation *r)
{
    const struct msg_cancel *cancel = &r->msg->cancel;
    enum job_state state = JOB_STATE_COUNT;
    bool known = !cancel->state.len || job_state_parse(cancel->state, &state) == 0;
    if (!known || (cancel->state.len && state > JOB_RUNNING))
        return record_refusal(r, MUSTER_EINVAL,
                              "state: only scheduled, ready and running jobs can be cancelled");
    r->event->type = EV_CANCEL_ALL;
    r->event->cancel_all.state = cancel->state.len ? (int)state : -1;
    r->event->cancel_all.queue = cancel->queue;
    r->event->cancel_all.kind = cancel->kind;
    r->event->cancel_all.group = cancel->group_key;
    r->event->cancel_all.batch = cancel->batch;
    r->event->cancel_all.upto = 0;
    r->event->cancel_all.from = (struct match_at){0};
    if (cancel->cursor.len && cancel_cursor_decode(cancel->cursor, &r->event->cancel_all.from,
                                                   &r->event->cancel_all.upto) != 0)
        return record_refusal(r, MUSTER_EINVAL, "invalid cursor");
    int error = check_optional_name(r, "queue", cancel->queue);
    error = error ? error : check_name_or_pattern(r, "batch", cancel->batch);
    return error ? error : check_optional_name(r, "kind", cancel->kind);
}

int take_cancel(struct translation *r)
{
    const struct msg_cancel *cancel = &r->msg->cancel;
    about_jobs(r, "cancel", cancel->ids, cancel->queue, cancel->kind, cancel->group_key,
               cancel->batch);
    if ((cancel->ids.len != 0) == (cancel->all != 0))
        return record_refusal(r, MUSTER_EINVAL,
                              "CANCEL requires either ids or a filter, but not both");
    if (cancel->all && cancel->unless_running)
        return record_refusal(r, MUSTER_EINVAL,
                              "unless_running requires ids; with a filter, use state instead");
    if (cancel->all)
        return take_cancel_all(r);
    r->event->ids.ids = cancel->ids;
    r->event->preview = (uint32_t)cancel->preview;
    r->event->ids.unless_running = cancel->unless_running != 0;
    return 0;
}

int take_log(struct translation *r)
{
    const struct msg_log *log = &r->msg->log;
    r->event->log.id = log->id;
    r->event->log.attempt = (uint32_t)log->attempt;
    r->event->log.offset = log->offset;
    r->event->log.hold_ms = (uint32_t)log->hold_ms;
    return 0;
}

static const struct access *take_patterns(struct translator *t, const struct strs *strs)
{
    size_t cursor = 0;
    uint32_t count = 0;
    while (count < QUEUES_PER_WORKER && strs_next(strs, &cursor, &t->queues[count]))
        count++;
    t->within = (struct access){.patterns = t->queues, .count = count};
    return &t->within;
}

/* Two patterns share queues only if one includes the other, and then those of the narrower one. */
void narrow_access(struct translation *r, const struct strs *queues)
{
    struct translator *t = r->translator;
    const struct access *key = &r->sender->access, *asked = take_patterns(t, queues);
    uint32_t count = 0;
    for (uint32_t i = 0; i < asked->count; i++)
        if (access_covers(key, asked->patterns[i]))
            t->shared[count++] = asked->patterns[i];
    for (uint32_t i = 0; i < key->count; i++)
        if (access_covers(asked, key->patterns[i]))
            t->shared[count++] = key->patterns[i];
    t->narrowed = count ? (struct access){.patterns = t->shared, .count = count} : access_none;
    t->narrowed.owner = key->owner;
    r->event->access = &t->narrowed;
}

/* An ID is never behind the time of its submit, so those before `since` are not examined. */
static int take_search(struct translation *r, const struct msg_list *list)
{
    struct text_search words;
    struct job_search *search = &r->event->list.search;
    uint64_t since = list->since && !list->ended && !list->failing ? job_id_at(list->since) - 1 : 0;
    if (since > list->after)
        r->event->list.after = since;
    *search = (struct job_search){.text = list->text,
                                  .whole_words = list->whole_words != 0,
                                  .no_values = list->no_values != 0,
                                  .id_paths = list->id_paths,
                                  .ended = list->ended != 0,
                                  .failing = (uint32_t)list->failing,
                                  .since_ms = list->since,
                                  .until_ms = list->until,
                                  .key = list->key,
                                  .unique_key = list->unique_key,
                                  .group = list->group_key,
                                  .batch = list->batch,
                                  .except_retain_for_ms = list->except_retain_for_ms,
                                  .blocked = (enum blocked_filter)list->blocked};
    if (list->unique_key.len && (!list->queue.len || !list->kind.len || list->key.len))
        return record_refusal(r, MUSTER_EINVAL,
                              "a unique key requires a queue and a kind, and cannot be combined "
                              "with an idempotency key");
    if (list->queues.count)
        search->within = take_patterns(r->translator, &list->queues);
    if (!text_search_begin(&words, list->text))
        return record_refusal(r, MUSTER_EINVAL, "text: a search can have at most %d words",
                              TEXT_SEARCH_WORDS);
    return 0;
}

int take_list(struct translation *r)
{
    const struct msg_list *list = &r->msg->list;
    enum job_state state;
    bool failed = slice_is(list->state, "failed");
    if (list->state.len && !failed && job_state_parse(list->state, &state))
        return record_refusal(r, MUSTER_EINVAL, "unknown state \"%.*s\"", SLICE_FMT(list->state));
    r->event->list.state = failed ? LIST_WITH_FAILURES : list->state.len ? (int)state : LIST_ANY;
    r->event->list.queue = list->queue;
    r->event->list.kind = list->kind;
    r->event->list.after = list->after;
    r->event->list.before = list->before;
    r->event->list.count = list->count;
    r->event->preview = (uint32_t)list->preview;
    r->event->list.limit = list->limit ? (uint32_t)list->limit : LIST_DEFAULT;
    int error = take_search(r, list);
    error = error ? error : check_optional_name(r, "queue", list->queue);
    error = error ? error : check_name_or_pattern(r, "batch", list->batch);
    return error ? error : check_optional_name(r, "kind", list->kind);
}

int take_parked(struct translation *r)
{
    const struct msg_parked *parked = &r->msg->parked;
    static const char *const words[] = {[PARKED_RETRY] = "retry",
                                        [PARKED_DELETE] = "delete",
                                        [PARKED_RUN_NOW] = "run now",
                                        [PARKED_FROM_START] = "run from the start",
                                        [PARKED_RETRY_FROM_START] = "retry from the start",
                                        [PARKED_RUN_DELAYED] = "run now",
                                        [PARKED_NEW_KEYS] = "run with new keys",
                                        [PARKED_RETRY_NEW_KEYS] = "retry with new keys"};
    about_jobs(r, words[parked->action], parked->ids, parked->queue, parked->kind,
               parked->group_key, parked->batch);
    if ((parked->ids.len != 0) == (parked->all != 0))
        return record_refusal(r, MUSTER_EINVAL,
                              "PARKED requires either ids or a filter, but not both");
    if (parked->all && parked->action == PARKED_RUN_DELAYED)
        return record_refusal(r, MUSTER_EINVAL,
                              "to run delayed jobs now, select them by ID, not with a filter");
    r->event->parked.action = (uint8_t)parked->action;
    r->event->parked.all = parked->all != 0;
    r->event->parked.ids = parked->ids;
    r->event->parked.queue = parked->queue;
    r->event->parked.kind = parked->kind;
    r->event->parked.group = parked->group_key;
    r->event->parked.batch = parked->batch;
    r->event->parked.after = parked->after;
    r->event->preview = (uint32_t)parked->preview;
    int error = check_optional_name(r, "queue", parked->queue);
    error = error ? error : check_name_or_pattern(r, "batch", parked->batch);
    return error ? error : check_optional_name(r, "kind", parked->kind);
}

int take_pause(struct translation *r)
{
    r->event->pause.queue = r->msg->pause.queue;
    r->event->pause.paused = r->msg->pause.paused != 0;
    r->event->pause.create = r->msg->pause.paused && r->msg->pause.create;
    set_audit_text(r, "%s %.*s", r->event->pause.paused ? "pause" : "resume",
                   SLICE_FMT(r->msg->pause.queue));
    int error = check_name(r, "queue", r->msg->pause.queue);
    return error ? error : check_queue_access(r, r->msg->pause.queue);
}

int take_queue_delete(struct translation *r)
{
    const struct msg_queue_delete *m = &r->msg->queue_delete;
    r->event->queue_delete.queue = m->queue;
    r->event->queue_delete.dry_run = m->dry_run != 0;
    set_audit_text(r, "delete queue %.*s%s", SLICE_FMT(m->queue), m->dry_run ? " (dry run)" : "");
    int error = check_name(r, "queue", m->queue);
    return error ? error : check_queue_access(r, m->queue);
}

int take_drain(struct translation *r)
{
    r->event->drain.who = r->msg->drain.worker;
    r->event->drain.drained = r->msg->drain.drained != 0;
    set_audit_text(r, "%s worker %.*s", r->event->drain.drained ? "drain" : "resume",
                   SLICE_FMT(r->msg->drain.worker));
    return check_name(r, "worker", r->msg->drain.worker);
}

/* What a message becomes, and who may send it. */
struct row {
    int (*take)(struct translation *r); /* NULL: this side does not send it */
    enum event_type event;
    uint8_t roles; /* 1 << enum role */
    bool whole;    /* it needs a key for all queues */
    bool audited;
};

enum { ANY = 0, WHOLE = 1, QUIET = 0, AUDITED = 1 };

static const struct row rows[SIDE_COUNT][MSG_TYPE_MAX] = {
#define RECEIVED(side, message, take, event, worker, client, monitor, admin, whole, audited)       \
    [SIDE_##side][MSG_##message] = {take, EV_##event,                                              \
                                    (worker) << AS_WORKER | (client) << AS_CLIENT |                \
                                        (monitor) << AS_MONITOR | (admin) << AS_ADMIN,             \
                                    whole, audited},
#include "broker/run/in/received.def"
};

static const char *const side_names[SIDE_COUNT] = {"the backend, where workers connect",
                                                   "the frontend, where clients connect"};

/* A worker has to answer every probe, so these answers do not count against its key. */
static bool answers_probe(const struct msg *msg)
{
    return msg->type == MSG_LOG_PART && msg->request >= PROBE_REQUEST_BASE &&
           msg->log_part.bytes.len == 0;
}

/* Whether the sender's key allows the message at all. Queues are checked where they are read. */
static int check_sender(struct translation *r, const struct row *row)
{
    const struct translator *t = r->translator;
    struct principal *key = r->sender;
    /* HELLO and HEARTBEAT renew leases: messages of one peer must not cause jobs of others to run
     * twice. DONE_ACK answers the broker, and is not repeated. */
    bool always =
        r->msg->type == MSG_HELLO || r->msg->type == MSG_HEARTBEAT || r->msg->type == MSG_DONE_ACK;
    if (key && !answers_probe(r->msg) && !quota_take(&key->messages, t->key_rate, t->now_ms) &&
        !always)
        return record_refusal(r, MUSTER_EBUSY,
                              "more than %" PRIu64 " messages per second (key-rate)", t->key_rate);
    if (!key || !key->roles)
        return record_refusal(r, MUSTER_EDENIED,
                              "this key was removed from the broker's keys file");
    if (!(key->roles & row->roles))
        return record_refusal(r, MUSTER_EDENIED,
                              "the key %s has the role %s, which does not permit this request (%s)",
                              key->name, principal_role(key), msg_type_name(r->msg->type));
    if (row->whole && !access_is_whole(&key->access))
        return record_refusal(r, MUSTER_EDENIED,
                              "the key %s is restricted to some queues, but this request requires "
                              "access to all queues (%s)",
                              key->name, msg_type_name(r->msg->type));
    return 0;
}

static int take(struct translation *r, enum side side, struct blob *frame, struct msg *msg)
{
    int error = wire_decode(frame->bytes, msg, r->why, WHY_BYTES);
    if (error)
        return error;
    const struct row *row = &rows[side][msg->type];
    if (!row->take)
        return record_refusal(r, MUSTER_EUNKNOWN_TYPE, "%s is not allowed here: this is %s",
                              msg_type_name(msg->type), side_names[side]);
    error = check_sender(r, row);
    if (error)
        return error;
    r->event->type = row->event;
    r->event->request = msg->request;
    r->event->access = &r->sender->access;
    r->translator->audited = row->audited;
    return row->take(r);
}

int translate(struct translator *t, const struct sender *from, struct blob *frame,
              struct event *ret, struct refusal *ret_refusal)
{
    struct msg *msg = &t->msg;
    msg->type = MSG_NONE;
    msg->submit.number = 0;
    ret_refusal->why[0] = '\0';
    t->audited = t->by_ids = false;
    t->about[0] = '\0';
    struct translation request = {t, msg, from->key, frame, ret, ret_refusal->why};
    int error = take(&request, from->side, frame, msg);
    ret->route = from->route;
    if (error) {
        bool submit = from->side == SIDE_CLIENT && msg->type == MSG_SUBMIT;
        ret_refusal->error = error;
        ret_refusal->type = msg->type;
        ret_refusal->request = msg->request;
        ret_refusal->number = submit ? msg->submit.number : 0;
    }
    return error;
}
