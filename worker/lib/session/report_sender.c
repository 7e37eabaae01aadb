/* report_sender.c: finds jobs with new reports, and writes the columns of messages. */
#include "worker/lib/session/report_sender.h"

#include <assert.h>
#include <stdlib.h>

#define COLUMN_MAX (BATCH_BYTES_TARGET * 2)

/* Indexes of `columns`. */
enum { IDS, RUNS, PROGRESS_DONE, PROGRESS_TOTALS, PROGRESS_LENGTHS, PROGRESS_TEXTS };
enum { CHECKPOINT_NUMBERS = RUNS + 1, CHECKPOINT_LENGTHS, CHECKPOINT_VALUES };

/* Limits of a message. */
struct form {
    size_t most, entry; /* number of jobs; bytes per job in all columns but the last */
    size_t last;        /* the column of bytes */
};
static const struct form progress_form = {8192, 32, PROGRESS_TEXTS};
static const struct form checkpoint_form = {BATCH_JOBS_MAX, 20, CHECKPOINT_VALUES};

static struct report *report_at(struct list *link)
{
    return CONTAINER_OF(link, struct report, link);
}

void report_sender_init(struct report_sender *o)
{
    memset(o, 0, sizeof *o);
    list_init(&o->all);
    idmap_init(&o->by_id);
    for (size_t i = 0; i < REPORT_SENDER_COLUMNS; i++)
        buf_init(&o->columns[i], COLUMN_MAX);
}

/* Sends nothing more about it. If its run is over, it belongs to us and is freed. */
static void forget(struct report_sender *o, struct report *r)
{
    assert(!list_empty(&r->link));
    list_remove(&r->link);
    idmap_remove(&o->by_id, r->id);
    if (r->job)
        return;
    assert(o->over > 0 && o->over_bytes >= r->checkpoint_len);
    o->over--;
    o->over_bytes -= r->checkpoint_len;
    report_free(r);
}

void report_sender_fini(struct report_sender *o)
{
    LIST_FOREACH_SAFE (it, &o->all)
        forget(o, report_at(it));
    assert(o->by_id.count == 0 && o->over == 0 && o->over_bytes == 0);
    idmap_fini(&o->by_id);
    for (size_t i = 0; i < REPORT_SENDER_COLUMNS; i++)
        buf_fini(&o->columns[i]);
}

/* ---- jobs ---- */

void report_sender_hear(struct report_sender *o, struct report *r)
{
    struct report *older = idmap_get(&o->by_id, r->id);

    assert(r->job && list_empty(&r->link));
    if (older)
        forget(o, older); /* an earlier run, whose reports were received or are no longer of use */
    if (idmap_put(&o->by_id, r->id, r))
        return; /* out of memory: this job's progress is not reported */
    list_push_back(&o->all, &r->link);
    r->due = o->due = true;
}

void report_sender_mute(struct report_sender *o, const struct job *job)
{
    struct report *r = idmap_get(&o->by_id, job->id);

    if (r && r->job == job)
        forget(o, r);
}

static bool all_told(const struct report *r)
{
    return r->words == r->words_sent && r->number == r->number_acked;
}

void report_sender_end(struct report_sender *o, struct job *job, bool resumable)
{
    struct report *r = job->report;

    if (!r || list_empty(&r->link))
        return;
    assert(r->job == job);
    if (!resumable)
        r->number_sent = r->number_acked = r->number;
    if (all_told(r)) {
        forget(o, r);
        return;
    }
    job->report = NULL;
    r->job = NULL;
    r->due = o->due = true;
    o->over++;
    o->over_bytes += r->checkpoint_len;
}

/* ---- messages ---- */

static void begin_columns(struct report_sender *o)
{
    for (size_t i = 0; i < REPORT_SENDER_COLUMNS; i++)
        buf_reset(&o->columns[i]);
}

/* Whether another report with `more` bytes fits into the message; the first one always does. */
static bool has_room(const struct report_sender *o, const struct form *form, size_t more)
{
    size_t count = o->columns[IDS].len / 8;
    size_t bytes = (count + 1) * form->entry + o->columns[form->last].len + more;

    return !count || (count < form->most && bytes <= BATCH_BYTES_TARGET);
}

/* A newer checkpoint waits for a while, and until the previous one is acknowledged, so that a slow
 * broker is not flooded. At the end of a run it does not wait, since it has to arrive before the
 * result. */
static bool checkpoint_waits(const struct report *r, uint64_t now)
{
    return r->number == r->number_sent ||
           (r->job && (now < r->rests_ms || r->number_sent > r->number_acked));
}

static void add_checkpoint(struct report_sender *o, struct report *r, uint64_t now)
{
    struct buf *c = o->columns;

    pthread_mutex_lock(&r->lock);
    if (has_room(o, &checkpoint_form, r->checkpoint_len)) {
        (void)buf_u64(&c[IDS], r->id);
        (void)buf_u32(&c[RUNS], r->run);
        (void)buf_u32(&c[CHECKPOINT_NUMBERS], r->number);
        (void)buf_u32(&c[CHECKPOINT_LENGTHS], r->checkpoint_len);
        (void)buf_append(&c[CHECKPOINT_VALUES], r->checkpoint, r->checkpoint_len);
        r->number_sent = r->number;
        r->rests_ms =
            now + REPORT_SENDER_BEAT_MS - REPORT_SENDER_LOOK_MS / 2; /* looks may come early */
    }
    pthread_mutex_unlock(&r->lock);
}

static void add_progress(struct report_sender *o, struct report *r)
{
    struct buf *c = o->columns;
    const struct progress *p = &r->progress;

    pthread_mutex_lock(&r->lock);
    if (p->total == PROGRESS_COUNT && !o->takes_counts) /* it would be shown as 0 % */
        r->words_sent = r->words;
    bool news = r->words != r->words_sent;
    r->due = news && !has_room(o, &progress_form, p->text_len); /* else wait for the next beat */
    if (news && !r->due) {
        (void)buf_u64(&c[IDS], r->id);
        (void)buf_u32(&c[RUNS], r->run);
        (void)buf_u64(&c[PROGRESS_DONE], p->done);
        (void)buf_u64(&c[PROGRESS_TOTALS], p->total);
        (void)buf_u32(&c[PROGRESS_LENGTHS], p->text_len);
        (void)buf_append(&c[PROGRESS_TEXTS], p->text, p->text_len);
        r->words_sent = r->words;
    }
    pthread_mutex_unlock(&r->lock);
}

/* Only acknowledged reports count as sent. */
static void unsend(struct report_sender *o)
{
    LIST_FOREACH (it, &o->all) {
        struct report *r = report_at(it);
        r->words_sent = 0;
        r->number_sent = r->number_acked;
        r->rests_ms = 0;
    }
}

/* Whether there is a message. When out of memory there is none, and the next beat tries again. */
static bool columns_ready(struct report_sender *o)
{
    for (size_t i = 0; i < REPORT_SENDER_COLUMNS; i++) {
        if (o->columns[i].error) {
            unsend(o);
            return false;
        }
    }
    return o->columns[IDS].len > 0;
}

static bool next_checkpoints(struct report_sender *o, uint64_t now, struct msg *ret)
{
    const struct buf *c = o->columns;

    begin_columns(o);
    LIST_FOREACH (it, &o->all)
        if (!checkpoint_waits(report_at(it), now))
            add_checkpoint(o, report_at(it), now);
    *ret = (struct msg){.type = MSG_CHECKPOINT};
    ret->checkpoint.ids = buf_slice(&c[IDS]);
    ret->checkpoint.runs = buf_slice(&c[RUNS]);
    ret->checkpoint.numbers = buf_slice(&c[CHECKPOINT_NUMBERS]);
    ret->checkpoint.lengths = buf_slice(&c[CHECKPOINT_LENGTHS]);
    ret->checkpoint.values = buf_slice(&c[CHECKPOINT_VALUES]);
    return columns_ready(o);
}

static bool next_progress(struct report_sender *o, struct msg *ret)
{
    const struct buf *c = o->columns;

    begin_columns(o);
    LIST_FOREACH_SAFE (it, &o->all) {
        struct report *r = report_at(it);
        if (r->due)
            add_progress(o, r);
        if (!r->job && all_told(r))
            forget(o, r);
    }
    *ret = (struct msg){.type = MSG_PROGRESS};
    ret->progress.ids = buf_slice(&c[IDS]);
    ret->progress.runs = buf_slice(&c[RUNS]);
    ret->progress.done = buf_slice(&c[PROGRESS_DONE]);
    ret->progress.totals = buf_slice(&c[PROGRESS_TOTALS]);
    ret->progress.text_lengths = buf_slice(&c[PROGRESS_LENGTHS]);
    ret->progress.texts = buf_slice(&c[PROGRESS_TEXTS]);
    return columns_ready(o);
}

static void set_due(struct report_sender *o, bool due)
{
    LIST_FOREACH (it, &o->all)
        report_at(it)->due = due;
    o->due = due;
}

bool report_sender_next(struct report_sender *o, uint64_t now, struct msg *ret)
{
    if (now >= o->beat_ms) {
        o->beat_ms = now + REPORT_SENDER_BEAT_MS;
        set_due(o, true);
    }
    if (now >= o->look_ms) {
        o->look_ms =
            now - now % REPORT_SENDER_LOOK_MS + REPORT_SENDER_LOOK_MS; /* delays do not add up */
        o->due = true;
    }
    if (!o->due)
        return false;
    if (next_checkpoints(o, now, ret) || next_progress(o, ret))
        return true;
    set_due(o, false);
    return false;
}

uint64_t report_sender_due(const struct report_sender *o)
{
    return list_empty(&o->all) ? UINT64_MAX : o->look_ms;
}

void report_sender_ack(struct report_sender *o, const struct msg_checkpoint_ack *m)
{
    for (size_t i = 0; i < m->ids.len / 8; i++) {
        struct report *r = idmap_get(&o->by_id, slice_u64_at(m->ids, i));
        uint32_t number = slice_u32_at(m->numbers, i);

        if (!r || r->run != slice_u32_at(m->runs, i) || number > r->number_sent ||
            number <= r->number_acked)
            continue;
        r->number_acked = number;
        if (!r->job && all_told(r))
            forget(o, r);
    }
}

void report_sender_rewind(struct report_sender *o, bool taken)
{
    unsend(o);
    LIST_FOREACH_SAFE (it, &o->all)
        if (!taken && !report_at(it)->job)
            forget(o, report_at(it));
    set_due(o, true);
}
