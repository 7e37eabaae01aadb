/* token_scope.c: applies the limits of tokens when that requires looking at an answer. */
#include "client/web/request/token_scope.h"

#include <stdio.h>

#include "client/lib/reply_fields.h"
#include "client/web/request/admission.h"
#include "client/web/request/pending.h"
#include "proto/base/text/text.h"
#include "proto/wire/map_writer.h"

#define SECOND_MS 1000

bool token_scope_allows_queue(const struct request *r, struct slice queue, char *why,
                              size_t why_size)
{
    if (grant_reaches_queue(&r->grant, queue))
        return true;
    (void)snprintf(why, why_size, "the token %s does not have access to the queue %.*s",
                   grant_token_name(&r->grant), SLICE_FMT(queue));
    admission_log_refusal(r, why);
    return false;
}

bool token_scope_require_job(struct request *r, struct slice job, const muster_reply_t *reply)
{
    char why[ACCESS_WHY_BYTES];
    int error = 0;
    if (field_is_job(job, reply, &error)) {
        if (token_scope_allows_queue(r, field_text(job, "queue"), why, sizeof why))
            return true;
        error = MUSTER_EGONE; /* as the broker answers for keys of other queues */
    }
    answer_no_job(r, error);
    return false;
}

/* For a watch token, this checks the queues of the token that signed it, since a batch of another
 * queue may have this name by now. */
bool token_scope_require_batch(struct request *r, int error, const muster_reply_t *reply)
{
    char why[ACCESS_WHY_BYTES];
    if (error && (error != MUSTER_EDENIED || !reply || grant_is_unrestricted(&r->grant))) {
        answer_broker_error(r, error, reply, "");
        return false;
    }
    if (!error &&
        access_covers(&r->grant.token->queues, field_text(field_first_entry(reply), "queue")))
        return true;
    (void)snprintf(why, sizeof why, "this token does not have access to the batch's queue");
    admission_log_refusal(r, why);
    answer_problem(r, MUSTER_EDENIED, "%s", why);
    return false;
}

bool token_scope_require_queue(struct request *r, const char *queue)
{
    char why[ACCESS_WHY_BYTES];
    if (token_scope_allows_queue(r, slice_str(queue), why, sizeof why))
        return true;
    answer_problem(r, MUSTER_EDENIED, "%s", why);
    return false;
}

/* ---- routes without a queue ---- */

bool token_scope_require_all_queues(struct request *r, const char *what)
{
    char why[ACCESS_WHY_BYTES];
    if (grant_is_unrestricted(&r->grant))
        return true;
    (void)snprintf(why, sizeof why,
                   "%s requires access to all queues, which the token %s does not have", what,
                   grant_token_name(&r->grant));
    admission_log_refusal(r, why);
    answer_problem(r, MUSTER_EDENIED, "%s", why);
    return false;
}

bool token_scope_require_operator(struct request *r, const char *what)
{
    char why[ACCESS_WHY_BYTES];
    if (r->grant.token->role == WEB_ROLE_OPERATE)
        return true;
    (void)snprintf(why, sizeof why,
                   "%s requires the operate role; the token %s can only manage queues", what,
                   grant_token_name(&r->grant));
    admission_log_refusal(r, why);
    answer_problem(r, MUSTER_EDENIED, "%s", why);
    return false;
}

bool token_scope_allows_submit(const struct request *r, struct new_job *job, char *why,
                               size_t why_size)
{
    const struct job_value *queue = &job->options.values[JOB_OPTION_queue];
    bool names_batch = job_option_text(&job->options, JOB_OPTION_batch).len ||
                       job_option_text(&job->options, JOB_OPTION_after).len;
    if (names_batch && !grant_is_unrestricted(&r->grant))
        job->within = &r->grant.token->queues;
    return token_scope_allows_queue(r, slice_of(queue->text, queue->number), why, why_size);
}

/* ---- lists ---- */

static bool next_entry_in_scope(const struct request *r, struct field_list *from, struct slice *ret)
{
    while (field_list_next(from, ret))
        if (grant_reaches_queue(&r->grant, field_text(*ret, "queue")))
            return true;
    return false;
}

void token_scope_filter_list(const struct request *r, struct slice array, struct buf *to)
{
    struct field_list counted = field_entries_of(array), copied = counted;
    uint32_t count = 0;
    struct slice entry;
    if (grant_is_unrestricted(&r->grant) || !counted.count) {
        wire_raw(to, array);
        return;
    }
    while (next_entry_in_scope(r, &counted, &entry))
        count++;
    wire_array(to, count);
    while (next_entry_in_scope(r, &copied, &entry))
        wire_raw(to, entry);
}

struct slice token_scope_last_visible_entry(const struct request *r, struct slice array)
{
    struct field_list entries = field_entries_of(array);
    struct slice last = SLICE_EMPTY;
    for (struct slice entry; next_entry_in_scope(r, &entries, &entry);)
        last = entry;
    return last;
}

/* For a limited token, the cursor is moved back to the last possible ID of a second, or to the last
 * job that was shown. None of the token's jobs lies between that and the examined one, so none is
 * shown twice. */
uint64_t token_scope_next_cursor(const struct request *r, const struct id_page *page)
{
    if (grant_is_unrestricted(&r->grant))
        return page->examined;
    uint64_t second = job_id_time(page->examined) / SECOND_MS + (page->falling ? 1 : 0);
    uint64_t rounded = second ? job_id_at(second * SECOND_MS) - 1 : 0;
    uint64_t known = page->shown ? page->shown : page->from;
    bool further = page->falling ? rounded > known : rounded < known;
    return further ? known : rounded;
}

void token_scope_answer_list(struct request *r, int error, muster_reply_t *reply)
{
    struct slice all = reply_body(reply);
    struct buf list;
    if (error || grant_is_unrestricted(&r->grant)) {
        answer_reply_body(r, error, reply);
        return;
    }
    buf_init(&list, all.len + 8);
    token_scope_filter_list(r, all, &list);
    answer_msgpack(r, 200, buf_slice(&list));
    buf_fini(&list);
}

/* ---- watch tokens ---- */

static void copy_only_keys(struct slice from, const char *const *keys, size_t count, struct buf *to)
{
    struct map_writer map = wire_map_begin(to);
    for (size_t i = 0; i < count; i++) {
        struct slice value = field_value(from, keys[i]);
        if (value.len)
            wire_raw(put_key(&map, keys[i]), value);
        else
            wire_nil(put_key(&map, keys[i]));
    }
    wire_map_end(&map);
}

void token_scope_write_watch_fields(struct slice job, struct buf *to)
{
    static const char *const keys[] = {"id",         "kind",        "state",
                                       "progress",   "created_at",  "run_at",
                                       "started_at", "finished_at", "result"};
    copy_only_keys(job, keys, sizeof keys / sizeof *keys, to);
}

void token_scope_write_batch(const struct request *r, struct slice batch, struct buf *to)
{
    static const char *const keys[] = {"name",   "state",     "members", "pending",
                                       "parked", "completed", "lost"};
    struct field_list pairs = field_pairs_of(batch);
    if (r->grant.job) {
        copy_only_keys(batch, keys, sizeof keys / sizeof *keys, to);
        return;
    }
    wire_map(to, pairs.count);
    for (struct slice key, value; field_pair_next(&pairs, &key, &value);) {
        wire_str(to, key);
        if (slice_is(key, "held_by"))
            token_scope_filter_list(r, value, to);
        else
            wire_raw(to, value);
    }
}
