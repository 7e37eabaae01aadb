/* list_filter.c: the filters of a list, from those that need no row to the search for words. */
#include "broker/store/ops/list_filter.h"

#include <stdlib.h>

#include "broker/store/tables/meta.h"
#include "proto/base/compare.h"
#include "proto/base/text/words.h"
#include "proto/base/wire_read.h"

#define SEARCH_JOB 100 /* the cost of each job, in bytes */
/* A burst can use up the IDs of its millisecond, and takes those of the following ones. */
#define BURST_LEAD_MS 1000

/* The time in an ID can be later than the job's submit: after a burst, after the clock was set
 * back, and after each restore, whose clock may also be behind that of the backup. */
uint64_t list_end_id(const struct list_filter *f)
{
    uint64_t until_ms = f->op->list.search.until_ms,
             most_restores = f->s->epoch / RESTORE_EPOCH_GAP;
    uint64_t lead_ms = BURST_LEAD_MS + f->s->id_lead_ms + most_restores * 2 * RESTORE_SKEW_MS;
    return until_ms && until_ms < UINT64_MAX - lead_ms ? job_id_at(until_ms + lead_ms) : UINT64_MAX;
}

static bool has_ended(enum job_state state)
{
    return state != JOB_SCHEDULED && state != JOB_READY && state != JOB_RUNNING;
}

/* Failed jobs are scheduled or parked, and all of these have rows by id. */
bool list_wants_state(const struct op *op, enum job_state state)
{
    if (has_ended(state) ? op->list.search.failing : op->list.search.ended)
        return false;
    if (op->list.state == LIST_PENDING)
        return !has_ended(state);
    if (op->list.state == LIST_WITH_FAILURES || op->list.state == LIST_FAILED)
        return state == JOB_SCHEDULED || state == JOB_PARKED;
    return op->list.state == LIST_ANY || op->list.state == (int)state;
}

/* Running jobs are stored as ready; only the core knows which ones are running. */
static bool state_fits(const struct op *op, uint8_t state)
{
    return op->list.state == LIST_ANY || op->list.state == state ||
           (op->list.state == JOB_RUNNING && state == JOB_READY);
}

static bool is_in_range(const struct job_search *search, uint64_t ms)
{
    return ms >= search->since_ms && (!search->until_ms || ms < search->until_ms);
}

static bool end_fits(const struct op *op, uint64_t ended_ms)
{
    const struct job_search *search = &op->list.search;
    return !(search->ended || search->failing) || is_in_range(search, ended_ms);
}

static bool submit_fits(const struct op *op, uint64_t created_ms)
{
    const struct job_search *search = &op->list.search;
    return search->ended || search->failing || is_in_range(search, created_ms);
}

static bool head_fits(const struct op *op, const struct job_head *head)
{
    if (op->list.search.ended && (!has_ended(head->state) || !end_fits(op, head->due_ms)))
        return false; /* parked since then */
    if (op->list.state == LIST_WITH_FAILURES)
        return head->state == JOB_PARKED || job_is_failing(head);
    if (op->list.state == LIST_FAILED)
        return job_has_failed(head);
    return op->list.state == LIST_PENDING ? !has_ended(head->state) : state_fits(op, head->state);
}

static int failure_fits(struct list_filter *f, const struct job_head *head, bool *ret)
{
    struct attempt last;
    const struct job_search *search = &f->op->list.search;
    *ret = !search->failing || (job_is_failing(head) && head->failures >= search->failing);
    if (!*ret || !search->failing || !(search->since_ms || search->until_ms))
        return 0;
    int error = attempt_get(f->s, head->id, head->attempts, &last);
    if (error)
        return error == MUSTER_ENOTFOUND ? 0 : error;
    *ret = end_fits(f->op, last.ended_ms);
    return 0;
}

const struct running_job *list_find_running(const struct op *op, uint64_t id)
{
    if (!op->list.running_count)
        return NULL;
    return bsearch(&id, op->list.running, op->list.running_count, sizeof *op->list.running,
                   compare_u64);
}

bool list_wants_names(const struct op *op, struct slice queue, struct slice kind)
{
    return access_selects(op->access, op->list.queue, op->list.kind, queue, kind) &&
           access_covers(op->list.search.within, queue);
}

bool list_wants_blocked(const struct op *op, bool blocked)
{
    return op->list.search.blocked != (blocked ? BLOCKED_NONE : BLOCKED_ONLY);
}

static bool retention_fits(const struct op *op, uint64_t retain_for_ms)
{
    return !retain_for_ms || retain_for_ms != op->list.search.except_retain_for_ms;
}

/* ---- words ---- */

static void search_job(struct list_filter *f)
{
    f->searched += SEARCH_JOB;
    text_search_reset(&f->words);
}

/* Moves a reader from the start of a map to the value of a key. Returns false if there is none. */
static bool seek_key(struct wire_reader *r, struct slice name)
{
    struct wire_token map, key;
    if (wire_read(r, &map) || map.kind != WIRE_MAP)
        return false;
    for (uint32_t i = 0; i < map.count; i++) {
        if (wire_read(r, &key) || key.kind != WIRE_STR)
            return false;
        if (slice_eq(key.bytes, name))
            return true;
        if (wire_skip(r, NULL))
            return false;
    }
    return false;
}

static void search_id_at(struct list_filter *f, struct slice args, struct slice path)
{
    struct wire_reader r = {args};
    struct wire_token id;
    struct slice name = SLICE_EMPTY;
    f->searched += args.len;
    while (segment_take(&path, '.', &name))
        if (!seek_key(&r, name))
            return;
    if (!wire_read(&r, &id) && id.kind == WIRE_STR)
        text_search_in_id(&f->words, name, id.bytes);
}

static bool in_job(struct list_filter *f, struct text_search_job job)
{
    if (f->op->list.search.no_values) {
        struct slice paths = f->op->list.search.id_paths;
        for (struct slice path; segment_take(&paths, ' ', &path);)
            search_id_at(f, job.args, path);
        job.args = job.result = SLICE_EMPTY;
    }
    f->searched += job.kind.len + job.code.len + job.message.len + job.meta.len + job.args.len +
                   job.result.len;
    return text_search_in_job(&f->words, &job);
}

/* Includes the last attempt, which has the error that users see. */
static int record_has_words(struct list_filter *f, const struct record *r, const struct lane *lane,
                            bool *ret)
{
    struct attempt last;
    *ret = !f->words.count;
    if (*ret)
        return 0;
    search_job(f);
    const struct running_job *run = list_find_running(f->op, r->head.id);
    *ret = in_job(f, (struct text_search_job){.kind = lane->kind,
                                              .meta = r->spec.meta,
                                              .worker = run ? run->worker : SLICE_EMPTY,
                                              .schedule = r->spec.schedule,
                                              .group = r->spec.group_key,
                                              .batch = r->spec.batch,
                                              .args = r->args});
    if (*ret || !r->head.attempts)
        return 0;
    int error = attempt_get(f->s, r->head.id, r->head.attempts, &last);
    if (error)
        return error == MUSTER_ENOTFOUND ? 0 : error;
    *ret = in_job(f, (struct text_search_job){.code = last.code,
                                              .message = last.message,
                                              .worker = run ? SLICE_EMPTY : last.worker});
    return 0;
}

static bool history_has_words(struct list_filter *f, const struct history_peek *job)
{
    if (!f->words.count)
        return true;
    search_job(f);
    return in_job(f, (struct text_search_job){.kind = job->kind,
                                              .code = job->code,
                                              .message = job->message,
                                              .meta = job->meta,
                                              .worker = job->worker,
                                              .schedule = job->schedule,
                                              .group = job->group,
                                              .batch = job->batch,
                                              .args = job->args,
                                              .result = job->result});
}

/* ---- whole jobs ---- */

int list_wants_record(struct list_filter *f, const struct record *r, bool *ret)
{
    struct key k;
    struct lane *lane;
    const struct op *op = f->op;
    int error = lane_of_record(f->s, r->head.lane, TABLE_JOB, key_u64(&k, r->head.id), &lane);
    *ret = !error && head_fits(op, &r->head) && submit_fits(op, r->head.created_ms) &&
           !(op->list.state == JOB_READY && list_find_running(op, r->head.id)) &&
           list_wants_names(op, lane->queue_name, lane->kind) &&
           list_wants_blocked(op, r->head.flags & JOB_BLOCKED) &&
           retention_fits(op, r->spec.retain_for_ms) &&
           group_filter_matches(op->list.search.group, r->spec.group_key) &&
           job_batch_filter_matches(op->list.search.batch, r->spec.batch);
    if (*ret)
        error = failure_fits(f, &r->head, ret);
    return !error && *ret ? record_has_words(f, r, lane, ret) : error;
}

bool list_wants_label(const struct op *op, const struct history_label *label)
{
    return !op->list.search.failing && state_fits(op, label->state) &&
           list_wants_names(op, label->queue, label->kind) && list_wants_blocked(op, false) &&
           retention_fits(op, label->retain_for_ms);
}

bool list_needs_details(const struct list_filter *f)
{
    const struct job_search *search = &f->op->list.search;
    return search->ended || search->since_ms || search->until_ms || search->group.len ||
           search->batch.len || f->words.count;
}

bool list_wants_details(struct list_filter *f, const struct history_peek *job)
{
    const struct job_search *search = &f->op->list.search;
    return group_filter_matches(search->group, job->group) &&
           job_batch_filter_matches(search->batch, job->batch) &&
           submit_fits(f->op, job->created_ms) && end_fits(f->op, job->finished_ms) &&
           history_has_words(f, job);
}
