/* requests.c: the questions and orders of the public interface: the words of each (ask_...), and
 * the function that asks and waits. */
#include "client/lib/question.h"
#include "client/lib/reply_fields.h"
#include "proto/base/os/clock.h"
#include "proto/base/text/search.h"
#include "proto/base/text/utf8.h"
#include "proto/model/access.h"
#include "proto/model/step.h"
#include "proto/wire/wire.h"

#define WAIT_SLACK_MS   10000 /* beyond the hold, before an unanswered WAIT is doubted */
#define COUNT_SLACK_MS  2000  /* the same for a count */
#define FIRST_ANSWER_MS 1000  /* lists of a new handle wait so long for all brokers */

/* ---- asking ---- */

/* Some broker may yet answer for the first time: a new handle has a second for that. Locked. */
static bool may_yet_answer(const struct client *c)
{
    if (c->stop || clock_ms() >= c->made_ms + FIRST_ANSWER_MS)
        return false;
    for (size_t i = 0; i < c->route_count; i++)
        if (!c->routes[i].welcomed && !c->routes[i].failed)
            return true;
    return false;
}

void client_await_all(struct client *c, uint64_t until_ms)
{
    uint64_t first_ms = c->made_ms + FIRST_ANSWER_MS;
    while (may_yet_answer(c) && client_wait_until(c, until_ms < first_ms ? until_ms : first_ms))
        ;
}

static int ask_until(muster_client_t *client, const struct ask *a, struct deadline deadline,
                     muster_reply_t **ret_reply)
{
    struct client *c;
    struct question *q;
    if (!ret_reply)
        return MUSTER_EINVAL;
    *ret_reply = NULL;
    int error = client_begin(client, &c);
    if (error)
        return error;
    if (a->whom == ASK_CONNECTED && c->route_count > 1) {
        uint64_t left_ms = deadline.until_ms - min_u64(clock_ms(), deadline.until_ms);
        client_lock(c);
        /* whoever has not answered by half of the time leaves the other half to the rest */
        client_await_all(c, deadline.until_ms - left_ms / 2);
        client_unlock(c);
    }
    error = question_send(c, a, NULL, NULL, &q);
    return client_finish(c, error ? error : question_collect_and_free(q, deadline, ret_reply));
}

int question_ask(muster_client_t *client, const struct ask *a, uint64_t timeout_ms,
                 muster_reply_t **ret_reply)
{
    return ask_until(client, a, client_deadline(timeout_ms), ret_reply);
}

void ask_preview(struct ask *a, uint32_t bytes)
{
    struct msg *m = &a->request;
    if (m->type == MSG_GET)
        m->get.preview = bytes;
    else if (m->type == MSG_WAIT)
        m->wait.preview = bytes;
    else if (m->type == MSG_LIST)
        m->list.preview = bytes;
    else if (m->type == MSG_CANCEL)
        m->cancel.preview = bytes;
    else if (m->type == MSG_PARKED)
        m->parked.preview = bytes;
}

/* ---- by ids ---- */

static struct ask ask_ids(unsigned type, const uint64_t *ids, size_t count)
{
    return (struct ask){.request.type = type, .whom = ASK_OWNERS, .ids = ids, .id_count = count};
}

struct ask ask_get(const uint64_t *ids, size_t count)
{
    return ask_ids(MSG_GET, ids, count);
}

int muster_get(muster_client_t *client, const uint64_t *ids, size_t count, uint64_t timeout_ms,
               muster_reply_t **ret_reply)
{
    struct ask a = ask_get(ids, count);
    return question_ask(client, &a, timeout_ms, ret_reply);
}

struct ask ask_cancel(const uint64_t *ids, size_t count)
{
    return ask_ids(MSG_CANCEL, ids, count);
}

int muster_cancel(muster_client_t *client, const uint64_t *ids, size_t count, uint64_t timeout_ms,
                  muster_reply_t **ret_reply)
{
    struct ask a = ask_cancel(ids, count);
    return question_ask(client, &a, timeout_ms, ret_reply);
}

struct ask ask_parked(enum muster_parked_action action, const uint64_t *ids, size_t count)
{
    struct ask a = ask_ids(MSG_PARKED, ids, count);
    a.request.parked.action = (uint64_t)action;
    return a;
}

int muster_parked(muster_client_t *client, enum muster_parked_action action, const uint64_t *ids,
                  size_t count, uint64_t timeout_ms, muster_reply_t **ret_reply)
{
    struct ask a = ask_parked(action, ids, count);
    return question_ask(client, &a, timeout_ms, ret_reply);
}

/* Empty for NULL, which means all queues. */
static struct strs queues_of(const struct access *within)
{
    return within ? (struct strs){.items = within->patterns, .count = within->count}
                  : (struct strs){0};
}

struct ask ask_delete(const uint64_t *ids, size_t count, const struct access *within)
{
    struct ask a = ask_ids(MSG_DELETE, ids, count);
    a.request.delete.queues = queues_of(within);
    return a;
}

/* What does not exist has ended, too. */
static bool all_ended(const muster_reply_t *reply)
{
    struct field_list jobs = field_list_of(reply);
    struct slice job;
    while (field_list_next(&jobs, &job))
        if (field_job_state(job) < JOB_COMPLETED)
            return false;
    return true;
}

struct ask ask_wait(const uint64_t *ids, size_t count, uint64_t hold_ms)
{
    struct ask a = ask_ids(MSG_WAIT, ids, count);
    a.request.wait.hold_ms = hold_ms;
    a.patience_ms = hold_ms + WAIT_SLACK_MS;
    return a;
}

/* Held replies expire at the broker: each WAIT asks for what is left, and the next one renews it.
 */
static int wait_once(muster_client_t *client, const uint64_t *ids, size_t count, uint32_t preview,
                     uint64_t left_ms, struct deadline answer_by, muster_reply_t **ret_reply)
{
    uint64_t hold_ms = left_ms < REPLY_HOLD_MS ? left_ms : REPLY_HOLD_MS;
    struct ask a = ask_wait(ids, count, hold_ms + (hold_ms == 0)); /* 0 would be the longest */
    ask_preview(&a, preview);
    return ask_until(client, &a, answer_by, ret_reply);
}

int client_wait_for_jobs(muster_client_t *client, const uint64_t *ids, size_t count,
                         uint32_t preview, struct deadline deadline, uint64_t grace_ms,
                         muster_reply_t **ret_reply)
{
    uint64_t until_ms = deadline.until_ms;
    muster_reply_t *last = NULL, *reply;
    if (!ret_reply)
        return MUSTER_EINVAL;
    *ret_reply = NULL;
    for (;;) {
        uint64_t now_ms = clock_ms();
        uint64_t left_ms = until_ms == UINT64_MAX ? UINT64_MAX
                           : until_ms > now_ms    ? until_ms - now_ms
                                                  : 0;
        struct deadline answer_by = {
            .until_ms = left_ms > UINT64_MAX / 4 ? UINT64_MAX : client_until(left_ms + grace_ms),
            .extend_until_ms = deadline.extend_until_ms,
            .ends_if_locked_out = deadline.ends_if_locked_out,
        };
        int error = wait_once(client, ids, count, preview, left_ms, answer_by, &reply);
        if (!reply && error == MUSTER_ETIMEOUT && last) {
            *ret_reply = last;
            return error;
        }
        muster_reply_destroy(&last);
        if (error || all_ended(reply)) {
            *ret_reply = reply;
            return error;
        }
        if (clock_ms() >= until_ms) {
            *ret_reply = reply;
            return MUSTER_ETIMEOUT;
        }
        last = reply;
    }
}

int muster_wait(muster_client_t *client, const uint64_t *ids, size_t count, uint64_t timeout_ms,
                muster_reply_t **ret_reply)
{
    return client_wait_for_jobs(client, ids, count, 0, client_deadline(timeout_ms),
                                CLIENT_WAIT_GRACE_MS, ret_reply);
}

/* ---- steps ---- */

struct ask ask_steps(const struct msg *request, const struct access *within)
{
    struct ask a = {.request = *request, .whom = ASK_SHARD};
    struct msg *m = &a.request;
    if (m->type == MSG_STEPS) {
        a.route = m->steps.id & 0xff;
        m->steps.queues = queues_of(within);
    } else if (m->type == MSG_STEP) {
        a.route = m->step.id & 0xff;
        m->step.queues = queues_of(within);
    } else {
        a.route = m->signal.id & 0xff;
        m->signal.queues = queues_of(within);
    }
    return a;
}

int muster_signal(muster_client_t *client, uint64_t id, const char *name, const void *value,
                  size_t value_bytes, uint64_t timeout_ms, muster_reply_t **ret_reply)
{
    const struct msg_signal m = {
        .id = id, .name = slice_str(name), .value = slice_of(value, value ? value_bytes : 0)};
    if (ret_reply)
        *ret_reply = NULL;
    if (!utf8_is_text(m.name) || !step_name_valid(m.name) || (value && wire_value_check(m.value)))
        return MUSTER_EINVAL;
    struct ask a = ask_steps(&(struct msg){.type = MSG_SIGNAL, .signal = m}, NULL);
    return question_ask(client, &a, timeout_ms, ret_reply);
}

/* ---- by filter ---- */

static const struct muster_filter no_filter;

bool client_search_fits(const char *text)
{
    struct text_search words;
    return text_search_begin(&words, slice_str(text));
}

void ask_only_batch(struct ask *a, const char *name)
{
    struct msg *m = &a->request;
    if (!name)
        return;
    a->whom = ASK_LOWEST;
    if (m->type == MSG_LIST)
        m->list.batch = slice_str(name);
    else if (m->type == MSG_CANCEL)
        m->cancel.batch = slice_str(name);
    else
        m->parked.batch = slice_str(name);
}

struct ask ask_list(const struct muster_filter *filter, const struct client_search *search,
                    uint64_t before)
{
    const struct muster_filter *f = filter ? filter : &no_filter;
    struct ask a = {.request.type = MSG_LIST, .whom = ASK_CONNECTED};
    struct msg_list *m = &a.request.list;
    m->state = slice_str(f->state);
    m->queue = slice_str(f->queue);
    m->kind = slice_str(f->kind);
    m->after = f->after;
    m->before = before;
    m->limit = f->limit;
    if (search) {
        m->text = slice_str(search->text);
        m->whole_words = search->whole_words;
        m->since = search->since_ms;
        m->until = search->until_ms;
        m->ended = search->ended;
        m->failing = search->failing;
        m->no_values = search->no_values;
        m->id_paths = slice_str(search->id_paths);
        m->key = slice_str(search->key);
        m->unique_key = slice_str(search->unique_key);
        m->group_key = slice_str(search->group_key);
        m->except_retain_for_ms = search->except_retain_for_ms;
        m->blocked = search->blocked;
        m->preview = search->preview;
        ask_only_batch(&a, search->batch);
        m->queues = queues_of(search->within);
    }
    a.how = (struct merge){.by = merge_lists,
                           .sorted = true,
                           .newest = before,
                           .limit = f->limit ? f->limit : LIST_DEFAULT};
    return a;
}

struct ask ask_count(const struct muster_filter *filter, const struct client_search *search,
                     uint64_t before, uint64_t most)
{
    struct ask a = ask_list(filter, search, before);
    a.request.list.count = most;
    a.how = (struct merge){.by = merge_counts};
    a.patience_ms = COUNT_MAX_MS + COUNT_SLACK_MS;
    return a;
}

int muster_list(muster_client_t *client, const struct muster_filter *filter, uint64_t timeout_ms,
                muster_reply_t **ret_reply)
{
    struct ask a = ask_list(filter, NULL, 0);
    return question_ask(client, &a, timeout_ms, ret_reply);
}

int client_list(muster_client_t *client, const struct muster_filter *filter,
                const struct client_search *search, uint64_t before, uint64_t timeout_ms,
                muster_reply_t **ret_reply)
{
    struct ask a = ask_list(filter, search, before);
    return question_ask(client, &a, timeout_ms, ret_reply);
}

struct ask ask_parked_all(enum muster_parked_action action, const struct muster_filter *filter)
{
    const struct muster_filter *f = filter ? filter : &no_filter;
    struct ask a = {.request.type = MSG_PARKED, .whom = ASK_EVERYBODY};
    a.how = (struct merge){.by = merge_lists, .part = true};
    struct msg_parked *m = &a.request.parked;
    m->action = (uint64_t)action;
    m->all = 1;
    m->queue = slice_str(f->queue);
    m->kind = slice_str(f->kind);
    m->after = f->after;
    return a;
}

int muster_parked_all(muster_client_t *client, enum muster_parked_action action,
                      const struct muster_filter *filter, uint64_t timeout_ms,
                      muster_reply_t **ret_reply)
{
    struct ask a = ask_parked_all(action, filter);
    return question_ask(client, &a, timeout_ms, ret_reply);
}

/* Broker by broker: the reply of a slice says at which the next one is to be asked for. */
struct ask ask_cancel_all(const struct muster_filter *filter, const muster_reply_t *before)
{
    const struct muster_filter *f = filter ? filter : &no_filter;
    struct ask a = {.request.type = MSG_CANCEL, .whom = ASK_FROM};
    struct msg_cancel *m = &a.request.cancel;
    m->all = 1;
    m->state = slice_str(f->state);
    m->queue = slice_str(f->queue);
    m->kind = slice_str(f->kind);
    if (before) {
        m->cursor = slice_of(before->cursor, before->cursor_bytes);
        a.route = before->next_route;
    }
    return a;
}

void ask_cancelled(muster_client_t *client, const struct ask *a, muster_reply_t *reply)
{
    size_t next = a->whom == ASK_FROM ? question_next_route(client, a->route) : SIZE_MAX;
    reply->next_route = a->route;
    if (!reply->more && next != SIZE_MAX) {
        reply->more = true;
        reply->next_route = next;
        reply->cursor_bytes = 0;
    }
}

int client_cancel_all(muster_client_t *client, const struct muster_filter *filter,
                      const struct client_search *search, const muster_reply_t *before,
                      uint64_t timeout_ms, muster_reply_t **ret_reply)
{
    struct ask a = ask_cancel_all(filter, before);
    a.request.cancel.group_key = slice_str(search->group_key);
    ask_only_batch(&a, search->batch);
    int error, skipped = before ? before->skipped : 0;
    while ((error = question_ask(client, &a, timeout_ms, ret_reply)) && ret_reply &&
           ask_fail_over_to_next_broker(client, &a, error, *ret_reply))
        skipped = error;
    if (error || !*ret_reply)
        return error;
    ask_cancelled(client, &a, *ret_reply);
    (*ret_reply)->skipped = skipped;
    return (*ret_reply)->more ? 0 : skipped;
}

int muster_cancel_all(muster_client_t *client, const struct muster_filter *filter,
                      const muster_reply_t *before, uint64_t timeout_ms, muster_reply_t **ret_reply)
{
    const struct client_search any = {0};
    return client_cancel_all(client, filter, &any, before, timeout_ms, ret_reply);
}

struct ask ask_batches(const struct msg_batches *filter)
{
    return (struct ask){.request = {.type = MSG_BATCHES, .batches = *filter}, .whom = ASK_LOWEST};
}

int muster_batches(muster_client_t *client, const struct muster_batch_filter *filter,
                   uint64_t timeout_ms, muster_reply_t **ret_reply)
{
    const struct muster_batch_filter f = filter ? *filter : (struct muster_batch_filter){0};
    struct ask a = ask_batches(&(struct msg_batches){.name = slice_str(f.name),
                                                     .state = slice_str(f.state),
                                                     .after = slice_str(f.after),
                                                     .limit = f.limit});
    return question_ask(client, &a, timeout_ms, ret_reply);
}

struct ask ask_batch_results(const char *name, uint64_t after, uint32_t limit)
{
    const struct msg_batch_results m = {.name = slice_str(name), .after = after, .limit = limit};
    return (struct ask){.request = {.type = MSG_BATCH_RESULTS, .batch_results = m},
                        .whom = ASK_LOWEST};
}

int muster_batch_results(muster_client_t *client, const char *name, uint64_t after, uint32_t limit,
                         uint64_t timeout_ms, muster_reply_t **ret_reply)
{
    struct ask a = ask_batch_results(name, after, limit);
    if (ret_reply)
        *ret_reply = NULL;
    return name && *name ? question_ask(client, &a, timeout_ms, ret_reply) : MUSTER_EINVAL;
}

struct ask ask_pause(const char *queue, bool paused)
{
    struct ask a = {.request.type = MSG_PAUSE, .whom = ASK_EVERYBODY};
    a.how = (struct merge){.by = merge_first, .any = true, .part = true};
    a.request.pause.queue = slice_str(queue);
    a.request.pause.paused = paused;
    return a;
}

struct ask ask_pause_rest(const char *queue, int error)
{
    struct ask a = ask_pause(queue, true);
    a.request.pause.create = 1;
    a.whom = error ? ASK_CONNECTED : ASK_EVERYBODY; /* not to wait twice for one that is away */
    return a;
}

int muster_pause(muster_client_t *client, const char *queue, bool paused, uint64_t timeout_ms,
                 muster_reply_t **ret_reply)
{
    struct ask a = ask_pause(queue, paused);
    int error = question_ask(client, &a, timeout_ms, ret_reply);
    if (!paused || !ret_reply || !*ret_reply || !(*ret_reply)->partial)
        return error;
    muster_reply_destroy(ret_reply);
    a = ask_pause_rest(queue, error);
    int again = question_ask(client, &a, timeout_ms, ret_reply);
    return again ? again : error;
}

struct ask ask_queue_delete(const char *queue, bool dry_run)
{
    struct ask a = {.request.type = MSG_QUEUE_DELETE, .whom = ASK_EVERYBODY};
    a.how = (struct merge){.by = merge_first, .any = true};
    a.request.queue_delete.queue = slice_str(queue);
    a.request.queue_delete.dry_run = dry_run;
    return a;
}

struct ask ask_drain(const char *worker, bool drained)
{
    struct ask a = {.request.type = MSG_DRAIN,
                    .whom = ASK_EVERYBODY,
                    .how = {.by = merge_lists, .any = true, .part = true}};
    a.request.drain.worker = slice_str(worker);
    a.request.drain.drained = drained;
    return a;
}

int client_drain(muster_client_t *client, const char *worker, bool drained, uint64_t timeout_ms,
                 muster_reply_t **ret_reply)
{
    struct ask a = ask_drain(worker, drained);
    return question_ask(client, &a, timeout_ms, ret_reply);
}

struct ask ask_log(const struct log_place *place)
{
    struct ask a = {.request.type = MSG_LOG,
                    .whom = ASK_SHARD,
                    .route = place->id & 0xff,
                    .patience_ms = place->hold_ms + WAIT_SLACK_MS};
    struct msg_log *m = &a.request.log;
    m->id = place->id;
    m->attempt = place->attempt;
    m->offset = place->offset;
    m->hold_ms = place->hold_ms;
    return a;
}

int client_log(muster_client_t *client, const struct log_place *place, uint64_t timeout_ms,
               muster_reply_t **ret_reply)
{
    struct ask a = ask_log(place);
    return question_ask(client, &a, timeout_ms, ret_reply);
}

/* ---- without fields ---- */

struct ask ask_queues(void)
{
    return (struct ask){.request.type = MSG_QUEUES, .whom = ASK_CONNECTED, .how.by = merge_lists};
}

struct ask ask_kinds(uint32_t most, const struct access *within, const char *kind)
{
    struct ask a = ask_queues();
    a.request.queues =
        (struct msg_queues){.kinds = most, .queues = queues_of(within), .kind = slice_str(kind)};
    return a;
}

int muster_queues(muster_client_t *client, uint64_t timeout_ms, muster_reply_t **ret_reply)
{
    struct ask a = ask_queues();
    return question_ask(client, &a, timeout_ms, ret_reply);
}

struct ask ask_workers(void)
{
    return (struct ask){.request.type = MSG_WORKERS, .whom = ASK_CONNECTED, .how.by = merge_lists};
}

int muster_workers(muster_client_t *client, uint64_t timeout_ms, muster_reply_t **ret_reply)
{
    struct ask a = ask_workers();
    return question_ask(client, &a, timeout_ms, ret_reply);
}

struct ask ask_stats(void)
{
    return (struct ask){.request.type = MSG_STATS};
}

int muster_stats(muster_client_t *client, uint64_t timeout_ms, muster_reply_t **ret_reply)
{
    struct ask a = ask_stats();
    return question_ask(client, &a, timeout_ms, ret_reply);
}

int muster_backup(muster_client_t *client, const char *directory, uint64_t token, uint64_t hold_ms,
                  uint64_t timeout_ms, muster_reply_t **ret_reply)
{
    struct muster_client_status status;
    struct ask a = {.request.type = MSG_BACKUP};
    struct msg_backup *m = &a.request.backup;
    if (ret_reply)
        *ret_reply = NULL;
    int error = ret_reply ? muster_client_status(client, &status) : MUSTER_EINVAL;
    if (error || !directory || status.brokers != 1)
        return error ? error : MUSTER_EINVAL; /* which broker's? */
    m->directory = slice_str(directory);
    m->token = token;
    m->hold_ms = hold_ms < REPLY_HOLD_MS ? hold_ms : REPLY_HOLD_MS;
    m->has = MSG_BIT(backup, hold_ms); /* 0 is told as well */
    a.patience_ms = m->hold_ms + WAIT_SLACK_MS;
    return question_ask(client, &a, timeout_ms, ret_reply);
}

int muster_snapshot(muster_client_t *client, uint64_t timeout_ms, muster_reply_t **ret_reply)
{
    struct ask a = {.request.type = MSG_SNAPSHOT};
    return question_ask(client, &a, timeout_ms, ret_reply);
}

struct ask ask_first(const struct msg *request)
{
    return (struct ask){.request = *request, .whom = ASK_ROUTE};
}
