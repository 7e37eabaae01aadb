/* told.c: runs callbacks about batches and ends, at once in the handle's thread, or later in the
 * thread that calls muster_client_process(). */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/lib/question.h"
#include "proto/base/os/thread.h"

void told_signal(struct client *c)
{
    (void)thread_wake(c->loop_fd);
}

void told_room(struct client *c)
{
    if (!c->wants_room || !(c->failed || client_has_room(c)))
        return;
    c->wants_room = false;
    told_signal(c);
}

/* ---- acknowledgements ---- */

static struct muster_ack ack_of(const struct verdict *v, uint32_t i, const char *text)
{
    uint8_t outcome = v->outcomes.len ? v->outcomes.data[i] : SUBMIT_NEW;
    if (v->error)
        return (struct muster_ack){.error = v->error, .text = text};
    if (outcome != SUBMIT_NEW && outcome != SUBMIT_DUPLICATE)
        return (struct muster_ack){.error = MUSTER_ECONFLICT,
                                   .id = v->ids.len ? slice_u64_at(v->ids, i) : 0,
                                   .text = err_text(MUSTER_ECONFLICT)};
    return (struct muster_ack){
        .id = v->ids.len ? slice_u64_at(v->ids, i) : v->first_id + (uint64_t)i * 256,
        .duplicate = outcome == SUBMIT_DUPLICATE,
        .text = "",
    };
}

/* Whether a callback, of either kind, still has to run. */
static bool listens(const struct outbox_batch *b)
{
    for (uint32_t i = 0; i < b->count; i++)
        if (b->jobs[i].on_ack || b->jobs[i].on_end)
            return true;
    return false;
}

/* Says which batch or queue has refused the job, or which job has its key with other args. */
static void explain(const struct job_options *options, enum submit_outcome outcome,
                    struct muster_ack *ack, char text[JOB_BATCH_WHY_SIZE])
{
    char id[MUSTER_ID_TEXT_BYTES];
    int error = job_batch_explain_refusal(outcome, job_option_text(options, JOB_OPTION_batch),
                                          job_option_text(options, JOB_OPTION_after),
                                          options->values[JOB_OPTION_expect].number, text);
    if (outcome == SUBMIT_QUEUE_FULL) {
        struct slice queue = job_option_text(options, JOB_OPTION_queue);
        error = MUSTER_EQUEUE_FULL;
        (void)snprintf(text, JOB_BATCH_WHY_SIZE, QUEUE_FULL_TEXT, SLICE_FMT(queue));
    }
    if (error) {
        *ack = (struct muster_ack){.error = error, .text = text};
    } else if (ack->id) {
        muster_id_format(ack->id, id);
        bool is_member = options->values[JOB_OPTION_batch].text != NULL;
        (void)snprintf(text, JOB_BATCH_WHY_SIZE, "%s%s; see job %s", ack->text,
                       is_member ? ", or outside this batch; use a new key" : "", id);
        ack->text = text;
    }
}

/* Runs the jobs' callbacks, either all of them, or only those of muster_submit_wait(), once. */
static int run_acks(struct outbox_batch *b, const struct verdict *v, bool waited_only)
{
    char copy[1025], text[JOB_BATCH_WHY_SIZE];
    int count = 0;
    copy[0] = '\0';
    if (v->text.len)
        (void)snprintf(copy, sizeof copy, "%.*s", SLICE_FMT(v->text));
    for (uint32_t i = 0; i < b->count; i++) {
        struct outbox_job *job = &b->jobs[i];
        if (!job->on_ack || (waited_only && job->on_ack != client_waited_ack))
            continue;
        struct muster_ack ack = ack_of(v, i, copy[0] ? copy : err_text(v->error));
        if (ack.error && !v->error)
            explain(&b->template.options, v->outcomes.data[i], &ack, text);
        job->on_ack(job->user, &ack);
        if (waited_only)
            job->on_ack = NULL;
        count++;
    }
    return count;
}

/* When out of memory, the end is not reported, but muster_wait() still returns it. */
static void expect_ends(struct route *r, const struct outbox_batch *b, const struct verdict *v)
{
    for (uint32_t i = 0; !v->error && i < b->count; i++) {
        const struct outbox_job *job = &b->jobs[i];
        struct muster_ack ack = job->on_end ? ack_of(v, i, "") : (struct muster_ack){.error = 1};
        if (!ack.error && !ack.duplicate)
            (void)ends_expect(&r->ends, ack.id, job->on_end, job->user);
    }
}

/* Copies the columns into the batch's frame, which is no longer needed. */
static int keep_verdict(struct outbox_batch *b, const struct verdict *v)
{
    struct buf *frame = &b->frame;
    b->verdict = (struct outbox_verdict){.error = v->error, .first_id = v->first_id};
    b->verdict.text_bytes = v->text.len;
    b->verdict.ids_bytes = v->ids.len;
    buf_reset(frame);
    (void)buf_append(frame, v->text.data, v->text.len);
    (void)buf_append(frame, v->ids.data, v->ids.len);
    (void)buf_append(frame, v->outcomes.data, v->outcomes.len);
    return frame->error;
}

static struct verdict kept_verdict(const struct outbox_batch *b)
{
    size_t text = b->verdict.text_bytes, ids = b->verdict.ids_bytes;
    const uint8_t *at = b->frame.data;
    struct verdict v = {.error = b->verdict.error, .first_id = b->verdict.first_id};
    if (b->frame.len) {
        v.text = slice_of(at, text);
        v.ids = slice_of(at + text, ids);
        v.outcomes = slice_of(at + text + ids, b->frame.len - text - ids);
    }
    return v;
}

static void move_all(struct list *to, struct list *from)
{
    LIST_FOREACH_SAFE (it, from) {
        list_remove(it);
        list_push_back(to, it);
    }
}

/* The batch is returned, or waits for muster_client_process(), directly followed by the ends that
 * had to wait for its acknowledgement. Callers who wait for room are woken when there is some. */
static void settle(struct client *c, struct outbox_batch *b, bool keep)
{
    client_lock(c);
    assert(b->count <= b->outbox->unanswered && c->settled + b->count <= c->added);
    c->settled += b->count;
    b->outbox->unanswered -= b->count;
    c->putting_off = 0;
    if (keep) {
        list_push_back(&c->told_batches, &b->link);
        c->told_count++;
        told_signal(c);
    } else {
        outbox_give_back(b);
    }
    move_all(&c->told_ends, &c->loose_ends);
    if (c->settled == c->added || c->told_count >= CLIENT_UNPROCESSED_MAX)
        client_progressed(c);
    client_unlock(c);
}

void told_batch(struct route *r, struct outbox_batch *b, const struct verdict *v)
{
    struct client *c = r->client;
    bool keep = c->own_loop && b->listening;
    if (keep) {
        (void)run_acks(b, v, true);
        b->listening = listens(b); /* muster_submit_wait() leaves nothing to process */
        /* when out of memory, this thread is better than never */
        keep = b->listening && keep_verdict(b, v) == 0;
    }
    if (!keep && b->listening)
        (void)run_acks(b, v, false);
    if (b->template.notify) {
        c->settling = true;
        expect_ends(r, b, v);
        c->settling = false;
        assert(r->notify_open > 0);
        if (--r->notify_open == 0)
            ends_forget_early(&r->ends);
    }
    r->core.ends_awaited = ends_count(&r->ends) > 0;
    settle(c, b, keep);
}

/* ---- ends ---- */

/* When out of memory, the end is not reported, but muster_wait() still returns it. */
void told_end(void *client, muster_end_fn *on_end, void *user, const struct muster_end *end)
{
    struct client *c = client;
    if (!c->own_loop) {
        on_end(user, end);
        return;
    }
    struct end_copy *copy = end_copy_new(end);
    if (!copy)
        return;
    copy->on_end = on_end;
    copy->user = user;
    client_lock(c);
    list_push_back(c->settling ? &c->loose_ends : &c->told_ends, &copy->link);
    if (++c->told_count == CLIENT_UNPROCESSED_MAX)
        client_changed(c); /* whoever waits for an answer would wait in vain */
    told_signal(c);
    client_unlock(c);
}

/* ---- muster_client_process() ---- */

/* Takes what is there now: acknowledgements, and the ends that follow them. */
static void take_told(struct client *c, struct list *batches, struct list *ends)
{
    client_lock(c);
    if (c->loop_fd >= 0)
        (void)thread_clear_wakeup(c->loop_fd);
    move_all(batches, &c->told_batches);
    move_all(ends, &c->told_ends);
    client_unlock(c);
}

/* There is one less in memory, which the thread may be waiting for. */
static void count_processed(struct client *c, struct outbox_batch *b)
{
    client_lock(c);
    if (b)
        outbox_give_back(b);
    assert(c->told_count > 0);
    if (c->told_count-- == CLIENT_UNPROCESSED_MAX)
        client_wake(c);
    client_unlock(c);
}

int told_process(struct client *c)
{
    struct list batches, ends;
    int count = 0;
    list_init(&batches);
    list_init(&ends);
    take_told(c, &batches, &ends);
    LIST_FOREACH_SAFE (it, &batches) {
        struct outbox_batch *b = CONTAINER_OF(it, struct outbox_batch, link);
        struct verdict v = kept_verdict(b);
        list_remove(it);
        count += run_acks(b, &v, false);
        count_processed(c, b);
    }
    LIST_FOREACH_SAFE (gone, &ends) {
        struct end_copy *copy = CONTAINER_OF(gone, struct end_copy, link);
        list_remove(gone);
        copy->on_end(copy->user, &copy->end);
        free(copy);
        count_processed(c, NULL);
        count++;
    }
    while (question_run_next_callback(c))
        count++;
    return count;
}
