/* history_read.c: finds and decodes finished jobs. */
#include <stdlib.h>

#include "broker/model/bullmq_job.h"
#include "broker/store/inner.h"
#include "broker/store/tables/history_row.h"
#include "broker/store/tables/steps.h"
#include "proto/base/compare.h"

struct packed_row {
    uint32_t count;
    uint64_t base_ms, newest_ms;
    struct slice ids, offsets, names, jobs;
};

struct packed_job { /* as stored in its row */
    uint32_t mask, queue, kind, worker;
    uint32_t place;
    struct slice packed;    /* all its bytes in the row */
    struct history_job job; /* without lane, last and worker */
    struct attempt last;
    struct slice last_packed; /* its bytes in the row */
};

static bool row_parse(struct dec *d, struct packed_row *ret)
{
    ret->count = dec_u32(d);
    uint32_t names = dec_u32(d);
    ret->base_ms = dec_u64(d);
    ret->newest_ms = dec_u64(d);
    ret->ids = dec_raw(d, (uint64_t)ret->count * 8);
    ret->offsets = dec_raw(d, (uint64_t)ret->count * 4);
    ret->names = dec_raw(d, names);
    ret->jobs = dec_rest(d);
    return !d->bad;
}

/* Listing opens the same rows repeatedly, so each checksum is only verified once per
 * transaction. */
static int row_open(struct store *s, uint64_t number, struct packed_row *ret)
{
    struct history *h = &s->history;
    uint64_t *checked = &h->checked[number % HISTORY_CHECKED];
    struct key k;
    struct slice key = key_u64(&k, number), value;
    int error = engine_get(s->engine, TABLE_HISTORY, key, &value);
    if (error == MUSTER_ENOTFOUND)
        return store_damaged(s, TABLE_HISTORY, key);
    if (error)
        return store_failed(s, error);
    struct dec d;
    if (*checked == number && value.len >= FRAME_OVERHEAD)
        d = dec_of(slice_of(value.data + FRAME_OVERHEAD, value.len - FRAME_OVERHEAD));
    else if (!frame_open(TABLE_HISTORY, key, value, &d))
        return store_damaged(s, TABLE_HISTORY, key);
    if (!row_parse(&d, ret))
        return store_damaged(s, TABLE_HISTORY, key);
    *checked = number;
    return 0;
}

static struct slice name_at(const struct packed_row *row, uint32_t index)
{
    struct dec d = dec_of(row->names);
    struct slice name = SLICE_EMPTY;
    for (uint32_t i = 0; i <= index && !d.bad; i++)
        name = dec_bytes(&d);
    return d.bad ? SLICE_EMPTY : name;
}

static void job_parse_rest(struct dec *d, struct packed_job *ret)
{
    struct history_job *j = &ret->job;
    uint32_t mask = ret->mask;
    j->run = mask & HISTORY_RUN ? (uint32_t)dec_upto(d, UINT32_MAX) : 1;
    j->failures = mask & HISTORY_FAILURES ? (uint32_t)dec_upto(d, UINT32_MAX) : 0;
    j->losses = mask & HISTORY_LOSSES ? (uint32_t)dec_upto(d, UINT32_MAX) : 0;
    j->attempts = mask & HISTORY_ATTEMPTS ? (uint32_t)dec_upto(d, UINT32_MAX) : 0;
    ret->worker = mask & HISTORY_WORKER ? (uint32_t)dec_upto(d, UINT32_MAX) : UINT32_MAX;
    j->code = mask & HISTORY_REASON ? dec_bytes(d) : SLICE_EMPTY;
    j->message = mask & HISTORY_REASON ? dec_bytes(d) : SLICE_EMPTY;
    j->result = mask & HISTORY_RESULT ? dec_bytes(d) : SLICE_EMPTY;
    j->spec = mask & HISTORY_SPEC ? dec_bytes(d) : SLICE_EMPTY;
    const uint8_t *last = d->at;
    if (mask & HISTORY_LAST && !attempt_decode(d, &ret->last))
        d->bad = true;
    ret->last_packed = slice_of(last, (size_t)(d->at - last));
    j->earlier = mask & HISTORY_EARLIER ? dec_bytes(d) : SLICE_EMPTY;
    j->steps = mask & HISTORY_STEPS ? dec_bytes(d) : SLICE_EMPTY;
    j->args = d->at < d->end ? dec_bytes(d) : SLICE_EMPTY;
}

static bool job_parse(const struct packed_row *row, uint32_t place, struct packed_job *ret)
{
    memset(ret, 0, sizeof(*ret));
    struct history_job *j = &ret->job;
    uint32_t offset = slice_u32_at(row->offsets, place);
    size_t end = place + 1 < row->count ? slice_u32_at(row->offsets, place + 1) : row->jobs.len;
    if (offset > end || end > row->jobs.len)
        return false;
    ret->place = place;
    ret->packed = slice_of(row->jobs.data + offset, end - offset);
    struct dec d = dec_of(ret->packed);
    j->id = slice_u64_at(row->ids, place);
    ret->mask = (uint32_t)dec_upto(&d, HISTORY_MASK_MAX);
    uint8_t packed = dec_u8(&d);
    j->state = packed >> 4;
    j->priority = packed & 15;
    ret->queue = (uint32_t)dec_upto(&d, UINT32_MAX);
    ret->kind = (uint32_t)dec_upto(&d, UINT32_MAX);
    j->finished_ms = row->base_ms - (uint64_t)dec_zigzag(&d);
    j->created_ms = j->finished_ms - (uint64_t)dec_zigzag(&d);
    j->started_ms = ret->mask & HISTORY_STARTED ? j->finished_ms - (uint64_t)dec_zigzag(&d) : 0;
    job_parse_rest(&d, ret);
    return !d.bad && j->state < JOB_STATE_COUNT && j->priority < PRIORITY_COUNT;
}

static uint64_t number_of(const struct store *s, const struct history_entry *entry)
{
    uint64_t first = s->history.first;
    return first + (uint32_t)(entry->row - (uint32_t)first);
}

static int job_open(struct store *s, const struct history_entry *entry, struct packed_row *ret_row,
                    struct packed_job *ret)
{
    uint64_t number = number_of(s, entry);
    int error = row_open(s, number, ret_row);
    if (error)
        return error;
    struct key k;
    uint32_t end =
        entry->place < min_u64(ret_row->count, UINT16_MAX) ? entry->place + 1u : ret_row->count;
    while (end && slice_u64_at(ret_row->ids, end - 1) != entry->id)
        end--;
    if (!end || !job_parse(ret_row, end - 1, ret))
        return store_damaged(s, TABLE_HISTORY, key_u64(&k, number));
    return 0;
}

static void sort_pending(struct history *h)
{
    if (!h->pending_sorted)
        history_sort(h->pending, h->pending_count);
    h->pending_sorted = true;
}

/* Searches both committed rows and those written by this transaction. */
bool history_find(struct store *s, uint64_t id, struct history_entry *ret)
{
    struct history *h = &s->history;
    sort_pending(h);
    size_t at = history_place(h->pending, h->pending_count, id);
    if (at == h->pending_count || h->pending[at].id != id)
        return history_index_find(&h->index, id, (uint32_t)h->first_new, ret);
    *ret = h->pending[at];
    return true;
}

void history_get_parts(struct store *s, struct history_part ret[HISTORY_PARTS])
{
    struct history *h = &s->history;
    sort_pending(h);
    ret[0] = (struct history_part){h->index.entries, h->index.count};
    ret[1] = (struct history_part){h->index.young, h->index.young_count};
    ret[2] = (struct history_part){h->pending, h->pending_count};
}

static struct job_spec spec_of(const struct history_job *j)
{
    struct dec d = dec_of(j->spec);
    struct job_spec spec = job_spec_default;
    if (j->spec.len)
        spec_decode(&d, &spec);
    return spec;
}

int history_peek(struct store *s, const struct history_entry *entry, struct history_peek *ret)
{
    struct packed_row row;
    struct packed_job p;
    const struct history_job *j = &p.job;
    int error = job_open(s, entry, &row, &p);
    if (error)
        return error;
    const struct job_spec spec = spec_of(j);
    *ret = (struct history_peek){.state = j->state,
                                 .created_ms = j->created_ms,
                                 .finished_ms = j->finished_ms,
                                 .lapse_ms = history_lapse_ms(j, &spec),
                                 .retain_for_ms = spec.retain_for_ms,
                                 .queue = name_at(&row, p.queue),
                                 .kind = name_at(&row, p.kind),
                                 .args = j->args,
                                 .result = j->result,
                                 .code = j->code,
                                 .message = j->message,
                                 .meta = spec.meta,
                                 .group = spec.group_key,
                                 .batch = spec.batch,
                                 .schedule = spec.schedule,
                                 .steps = j->steps};
    if (p.worker != UINT32_MAX)
        ret->worker = name_at(&row, p.worker);
    return 0;
}

int history_last(struct store *s, const struct history_entry *entry, struct history_last *ret)
{
    struct packed_row row;
    struct packed_job p;
    int error = job_open(s, entry, &row, &p);
    if (error)
        return error;
    if (row.count != 1 || !(p.mask & HISTORY_LAST))
        return MUSTER_ENOTFOUND;
    const uint8_t *begin = row.ids.data - HISTORY_ROW_HEAD, *end = row.jobs.data + row.jobs.len;
    const uint8_t *after = p.last_packed.data + p.last_packed.len;
    *ret = (struct history_last){
        .number = number_of(s, entry),
        .attempt = p.last,
        .before = slice_of(begin, (size_t)(p.last_packed.data - begin)),
        .after = slice_of(after, (size_t)(end - after)),
    };
    return 0;
}

/* Begins a record with a copy of the row, except for `omitted`: IDs in the order of the row. */
static int encode_omitting(struct store *s, uint64_t number, const struct packed_row *row,
                           struct slice omitted, struct enc *e)
{
    size_t count = row->count - omitted.len / sizeof(uint64_t);
    struct slice names = count ? row->names : SLICE_EMPTY;
    int error = row_begin(
        s, HISTORY_ROW_HEAD + row->ids.len + row->offsets.len + names.len + row->jobs.len, e);
    if (error)
        return error;
    enc_u32(e, (uint32_t)count);
    enc_u32(e, (uint32_t)names.len);
    enc_u64(e, row->base_ms);
    enc_u64(e, row->newest_ms);
    struct enc ids = *e, offsets = {ids.at + count * sizeof(uint64_t)};
    e->at = offsets.at + count * sizeof(uint32_t);
    enc_raw(e, names);
    const uint8_t *jobs = e->at;
    for (uint32_t i = 0; i < row->count; i++) {
        struct packed_job p;
        struct key k;
        if (!job_parse(row, i, &p))
            return store_damaged(s, TABLE_HISTORY, key_u64(&k, number));
        if (omitted.len && slice_u64_at(omitted, 0) == p.job.id) {
            slice_skip(&omitted, sizeof(uint64_t));
            continue;
        }
        enc_u64(&ids, p.job.id);
        enc_u32(&offsets, (uint32_t)(e->at - jobs));
        enc_raw(e, p.packed);
    }
    return 0;
}

int history_encode_without(struct store *s, const struct history_entry *entry, struct enc *ret,
                           uint64_t *ret_number)
{
    struct packed_row row;
    struct packed_job p;
    int error = job_open(s, entry, &row, &p);
    if (error)
        return error;
    *ret_number = number_of(s, entry);
    struct slice id = slice_of(row.ids.data + p.place * sizeof(uint64_t), sizeof(uint64_t));
    return encode_omitting(s, *ret_number, &row, id, ret);
}

int history_encode_emptied(struct store *s, uint64_t number, struct enc *ret)
{
    struct packed_row row;
    int error = row_open(s, number, &row);
    if (error)
        return error;
    buf_reset(&s->gather);
    if (buf_append(&s->gather, row.ids.data, row.ids.len))
        return store_nomem(s);
    return encode_omitting(s, number, &row, row.ids, ret);
}

int history_encode_copy(struct store *s, uint64_t number, struct enc *ret)
{
    struct packed_row row;
    int error = row_open(s, number, &row);
    return error ? error : encode_omitting(s, number, &row, SLICE_EMPTY, ret);
}

/* Appends the IDs of the row's lapsed jobs to s->gather. */
static int find_lapsed(struct store *s, uint64_t number, const struct packed_row *row,
                       uint64_t *ret_lapse_ms)
{
    struct key k;
    struct packed_job p;
    *ret_lapse_ms = UINT64_MAX;
    for (uint32_t i = 0; i < row->count; i++) {
        if (!job_parse(row, i, &p))
            return store_damaged(s, TABLE_HISTORY, key_u64(&k, number));
        const struct job_spec spec = spec_of(&p.job);
        uint64_t lapse_ms = history_lapse_ms(&p.job, &spec);
        if (lapse_ms <= s->now_ms && buf_u64(&s->gather, p.job.id))
            return store_nomem(s);
        if (lapse_ms > s->now_ms && lapse_ms < *ret_lapse_ms)
            *ret_lapse_ms = lapse_ms;
    }
    return 0;
}

int history_learn_lapse(struct store *s, const struct history_entry *entry)
{
    struct history_row *info = history_row_of(s, entry);
    struct packed_row row;
    uint64_t number = number_of(s, entry), lapse_ms;
    if (info->lapse_ms)
        return 0;
    buf_reset(&s->gather);
    int error = row_open(s, number, &row);
    if (!error)
        error = find_lapsed(s, number, &row, &lapse_ms);
    if (!error)
        info->lapse_ms = s->gather.len ? 1 : lapse_ms; /* 1: some have lapsed already */
    return error;
}

int history_find_promised(struct store *s, uint64_t number, uint64_t *ret_retain_for_ms)
{
    struct packed_row row;
    struct packed_job p;
    int error = row_open(s, number, &row);
    if (error)
        return error;
    for (uint32_t i = 0; i < row.count && job_parse(&row, i, &p); i++) {
        const struct job_spec spec = spec_of(&p.job);
        bool has_age = spec.retain_for_ms <= s->options.retain_age_ms;
        if (has_age && p.job.finished_ms + spec.retain_for_ms > s->now_ms &&
            !job_is_removed(&spec, p.job.state, p.job.result)) {
            *ret_retain_for_ms = spec.retain_for_ms;
            return 0;
        }
    }
    return MUSTER_ENOTFOUND;
}

int history_encode_unlapsed(struct store *s, uint64_t number, struct enc *ret,
                            uint64_t *ret_lapse_ms)
{
    struct packed_row row;
    buf_reset(&s->gather);
    int error = row_open(s, number, &row);
    if (!error)
        error = find_lapsed(s, number, &row, ret_lapse_ms);
    if (error || !s->gather.len)
        return error;
    return encode_omitting(s, number, &row, buf_slice(&s->gather), ret);
}

static void copy_attempt(struct page *page, const struct attempt *from, struct attempt *to)
{
    *to = *from;
    to->worker = page_copy(page, from->worker);
    to->code = page_copy(page, from->code);
    to->message = page_copy(page, from->message);
    to->signal = page_copy(page, from->signal);
    to->log = page_copy(page, from->log);
    to->progress.text = page_copy(page, from->progress.text);
}

/* Reconstructs the last attempt of a job for which only the worker and the times were recorded. */
static void plain_attempt(const struct packed_job *p, const struct job_view *view,
                          struct attempt *ret)
{
    const struct history_job *j = &p->job;
    *ret = (struct attempt){.number = j->attempts + 1,
                            .run = j->run,
                            .exit_status = -1,
                            .started_ms = j->started_ms,
                            .ended_ms = j->finished_ms,
                            .worker = view->worker};
    ret->outcome = j->state == JOB_COMPLETED ? ATTEMPT_COMPLETED : ATTEMPT_CANCELLED;
}

static bool has_last(const struct packed_job *p)
{
    return p->mask & HISTORY_LAST || (p->mask & HISTORY_STARTED && p->job.state != JOB_EXPIRED);
}

static int view_attempts(struct store *s, struct page *page, const struct packed_job *p,
                         struct job_view *ret)
{
    uint32_t count = has_last(p) ? 1 : 0;
    struct attempt a;
    struct dec d = dec_of(p->job.earlier);
    while (d.at < d.end && attempt_decode(&d, &a))
        count++;
    struct attempt *all = count ? page_alloc(page, count * sizeof(*all)) : NULL;
    if (count && !all)
        return store_nomem(s);
    ret->attempts = all;
    d = dec_of(p->job.earlier);
    while (d.at < d.end && attempt_decode(&d, &a))
        copy_attempt(page, &a, &all[ret->attempt_count++]);
    if (p->mask & HISTORY_LAST)
        copy_attempt(page, &p->last, &all[ret->attempt_count++]);
    else if (has_last(p))
        plain_attempt(p, ret, &all[ret->attempt_count++]);
    return 0;
}

int history_view(struct store *s, const struct history_entry *entry, uint32_t preview,
                 struct page *page, struct job_view *ret)
{
    struct packed_row row;
    struct packed_job p;
    int error = job_open(s, entry, &row, &p);
    if (error)
        return error;
    const struct history_job *j = &p.job;
    *ret = (struct job_view){.id = j->id,
                             .started_ms = j->started_ms,
                             .finished_ms = j->finished_ms,
                             .spec = spec_of(j)};
    ret->head = (struct job_head){.id = j->id,
                                  .seq = j->id,
                                  .created_ms = j->created_ms,
                                  .run = j->run,
                                  .failures = j->failures,
                                  .losses = j->losses,
                                  .attempts = j->attempts,
                                  .priority = j->priority,
                                  .state = j->state};
    page_spec(page, &ret->spec);
    ret->queue = page_copy(page, name_at(&row, p.queue));
    ret->kind = page_copy(page, name_at(&row, p.kind));
    if (p.worker != UINT32_MAX)
        ret->worker = page_copy(page, name_at(&row, p.worker));
    ret->code = page_copy(page, j->code);
    ret->message = page_copy(page, j->message);
    if (!page_cut(page, j->result, preview, &ret->cut_result))
        ret->result = page_copy(page, j->result);
    if (!page_cut(page, j->args, preview, &ret->cut_args))
        ret->args = page_copy(page, j->args);
    error = view_attempts(s, page, &p, ret);
    if (!error && ret->attempt_count)
        ret->progress = ret->attempts[ret->attempt_count - 1].progress;
    return error;
}

bool history_row_good(struct dec content, struct slice *ret_ids)
{
    struct packed_row row;
    struct packed_job p;
    uint32_t names = 0;
    if (!row_parse(&content, &row))
        return false;
    for (struct dec d = dec_of(row.names); d.at < d.end; names++)
        if (dec_bytes(&d), d.bad)
            return false;
    for (uint32_t i = 0; i < row.count; i++)
        if (!job_parse(&row, i, &p) || p.queue >= names || p.kind >= names ||
            (p.worker != UINT32_MAX && p.worker >= names) || !steps_packed_is_valid(p.job.steps))
            return false;
    *ret_ids = row.ids;
    return true;
}

/* Adds the ids of a row to `entries`, which has enough space. */
static void take_ids(const struct packed_row *row, uint64_t number, struct history_entry *entries)
{
    for (uint32_t i = 0; i < row->count; i++)
        entries[i] = (struct history_entry){.id = slice_u64_at(row->ids, i),
                                            .row = (uint32_t)number,
                                            .place = (uint16_t)min_u64(i, UINT16_MAX)};
}

#define GAP_MAX 1024 /* missing rows between two; each takes memory */

bool history_row_follows(uint64_t last, uint64_t number)
{
    return number > last && number <= (last ? last + 1 + GAP_MAX : INT64_MAX);
}

/* Older brokers have packed removed jobs together with others, so the first job cannot vouch for
 * the rest. */
static struct history_row classify_row(const struct packed_row *row, size_t bytes)
{
    struct packed_job p;
    uint32_t removed = 0;
    for (; removed < row->count && job_parse(row, removed, &p); removed++) {
        const struct job_spec spec = spec_of(&p.job);
        if (!job_is_removed(&spec, p.job.state, p.job.result))
            break;
    }
    return (struct history_row){.newest_ms = row->newest_ms,
                                .jobs = row->count,
                                .removed = removed == row->count,
                                .bytes = (uint32_t)bytes};
}

static int load_row(struct store *s, const struct cursor *c, struct history_entry **entries,
                    size_t *count)
{
    struct history *h = &s->history;
    struct packed_row row;
    struct dec d;
    uint64_t number = c->key.len == 8 ? key_u64_at(c->key, 0) : 0;
    bool follows = history_row_follows(h->next - 1, number);
    bool good = follows && frame_open(TABLE_HISTORY, c->key, c->value, &d) && row_parse(&d, &row);
    if (!good)
        return store_damaged(s, TABLE_HISTORY, c->key);
    struct history_entry *bigger = realloc(*entries, (*count + row.count + 1) * sizeof(*bigger));
    if (!bigger)
        return store_nomem(s);
    *entries = bigger;
    take_ids(&row, number, bigger + *count);
    *count += row.count;
    return history_know_row(s, number, classify_row(&row, c->value.len));
}

int history_load(struct store *s)
{
    struct history *h = &s->history;
    struct history_entry *entries = NULL;
    size_t count = 0;
    struct cursor c;
    int error = cursor_open(&c, s->engine, TABLE_HISTORY);
    if (error)
        return store_failed(s, error);
    error = cursor_seek(&c, SLICE_EMPTY);
    while (!error) {
        error = load_row(s, &c, &entries, &count);
        if (!error)
            error = cursor_next(&c);
    }
    cursor_close(&c);
    if (error == MUSTER_ENOTFOUND)
        error = 0;
    else if (error)
        error = store_failed(s, error);
    if (!error) {
        history_sort(entries, count);
        if (history_index_add(&h->index, entries, count, (uint32_t)h->first) != 0)
            error = store_nomem(s);
    }
    free(entries);
    return error;
}
