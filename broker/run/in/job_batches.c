/* job_batches.c: handles BATCHES, which lists batches of jobs, and BATCH_RESULTS, which reads the
 * results that one has kept. */
#include <inttypes.h>
#include <stdio.h>

#include "broker/run/in/translate_parts.h"
#include "broker/run/out/apply.h"
#include "broker/run/out/pairs.h"

/* Replies with the reason why the store has refused the question about the batch `name`. */
static void reply_with_refusal(struct broker *b, const struct action *a, struct slice name)
{
    char text[NAME_MAX_BYTES + 128];
    int error = a->answer.read->result;
    (void)snprintf(text, sizeof text, "batch %.*s %s", SLICE_FMT(name),
                   error == MUSTER_ENOTFOUND
                       ? "does not exist; a batch is kept for 24 hours after its last job"
                   : error == MUSTER_EDENIED
                       ? "belongs to a queue that this key has no access to"
                       : "is missing some results because the disk was nearly full");
    apply_reply(b, a->route, a->request, error, text);
}

/* ---- BATCHES ---- */

static void put_unfinished_members(struct buf *out, const struct core *core, const struct op *read)
{
    wire_array(out, read->batches.holder_count);
    for (uint32_t i = 0; i < read->batches.holder_count; i++) {
        const struct job_batch_holder *job = &read->batches.holders[i];
        bool runs = job->state == JOB_READY && core_job_runs(core, job->id);
        struct map_writer map = wire_map_begin(out);
        put_id(put_key(&map, "id"), job->id);
        put_text(&map, "kind", job->kind);
        put_text(&map, "queue", job->queue);
        put_cstr(&map, "state", job_state_name(runs ? JOB_RUNNING : (enum job_state)job->state));
        wire_map_end(&map);
    }
}

static void put_job_batch(struct map_writer *map, const struct job_batch_view *view)
{
    const struct job_batch *batch = &view->batch;
    char source[sizeof "0123456789abcdef"];
    (void)snprintf(source, sizeof source, "%016" PRIx64, batch->source);
    put_text(map, "name", view->name);
    put_text(map, "queue", batch->queue);
    put_cstr(map, "state", job_batch_state_name(job_batch_state(batch)));
    put_bool(map, "cancelled", batch->cancelled);
    put_number(map, "members", batch->members);
    put_number(map, "pending", batch->pending);
    put_number(map, "parked", batch->parked);
    put_number(map, "completed", batch->completed);
    put_number(map, "lost", batch->lost);
    put_number(map, "waiters", batch->waiters);
    put_number(map, "results", batch->results);
    put_number(map, "results_dropped", batch->results_dropped);
    put_job_batch_names(put_key(map, "after"), batch->after);
    put_id(put_key(map, "failed_job"), batch->failed_job);
    put_time(map, "failed_at", batch->failed_ms);
    put_time(map, "created_at", batch->created_ms);
    put_time(map, "sealed_at", batch->sealed_ms);
    put_time(map, "ended_at", batch->ended_ms);
    put_cstr(map, "source", batch->source ? source : NULL);
    put_number(map, "position", batch->position);
}

static void reply_with_job_batches(struct broker *b, const struct action *a)
{
    const struct op *read = a->answer.read;
    struct msg msg = {.type = MSG_REPLY};
    buf_reset(&b->body);
    if (read->result) {
        reply_with_refusal(b, a, read->batches.name);
        return;
    }
    msg.reply.more = read->batches.last.len > 0;
    msg.reply.after_name = read->batches.last;
    wire_array(&b->body, read->batches.count);
    for (uint32_t i = 0; i < read->batches.count; i++) {
        struct map_writer map = wire_map_begin(&b->body);
        put_job_batch(&map, &read->batches.views[i]);
        if (read->batches.holders)
            put_unfinished_members(put_key(&map, "held_by"), b->core, read);
        wire_map_end(&map);
    }
    apply_body(b, a->route, a->request, &msg);
}

static void reply_with_job_batch_totals(struct broker *b, const struct action *a)
{
    const struct job_batch_totals *totals = &a->answer.read->batch_totals;
    bool aged = totals->oldest_ms && totals->oldest_ms < b->wall_ms;
    buf_reset(&b->body);
    struct map_writer map = wire_map_begin(&b->body);
    for (enum job_batch_state state = 0; state < JOB_BATCH_STATE_COUNT; state++)
        put_number(&map, job_batch_state_name(state), totals->in_state[state]);
    put_float(&map, "oldest_s", aged ? (double)(b->wall_ms - totals->oldest_ms) / 1000 : 0);
    wire_map_end(&map);
    apply_body(b, a->route, a->request, &(struct msg){.type = MSG_REPLY});
}

int translate_job_batches(struct translation *r)
{
    const struct msg_batches *m = &r->msg->batches;
    enum job_batch_state state = job_batch_state_parse(m->state);
    if (m->totals) {
        (void)set_answer_fn_and_op(r, reply_with_job_batch_totals, OP_BATCH_TOTALS, 1);
        return 0;
    }
    if (m->state.len && state == JOB_BATCH_STATE_COUNT)
        return record_refusal(r, MUSTER_EINVAL,
                              "state: must be open, running, parked, failed or completed");
    int error = check_name_or_pattern(r, "name", m->name);
    if (error)
        return error;
    if (m->queues.count)
        narrow_access(r, &m->queues);
    uint32_t limit = m->limit ? (uint32_t)m->limit : LIST_DEFAULT;
    bool searches =
        job_batch_filter_is_exact(m->name) || m->state.len || !access_is_whole(r->event->access);
    struct op *read =
        set_answer_fn_and_op(r, reply_with_job_batches, OP_BATCHES, searches ? LOOK_MAX : limit);
    read->batches.name = m->name;
    read->batches.after = m->after;
    read->batches.state = (uint8_t)state;
    read->batches.limit = limit;
    return 0;
}

/* ---- BATCH_RESULTS ---- */

static void reply_with_job_batch_results(struct broker *b, const struct action *a)
{
    const struct op *read = a->answer.read;
    struct msg msg = {.type = MSG_REPLY};
    buf_reset(&b->body);
    if (read->result) {
        reply_with_refusal(b, a, read->batch_results.name);
        return;
    }
    msg.reply.more = read->batch_results.last != 0;
    msg.reply.after = read->batch_results.last;
    wire_array(&b->body, read->batch_results.count);
    for (uint32_t i = 0; i < read->batch_results.count; i++) {
        const struct kept_result *row = &read->batch_results.rows[i];
        struct map_writer map = wire_map_begin(&b->body);
        put_id(put_key(&map, "id"), row->id);
        put_text(&map, "queue", row->queue);
        put_value(&map, "result", row->result);
        wire_map_end(&map);
    }
    apply_body(b, a->route, a->request, &msg);
}

int translate_job_batch_results(struct translation *r)
{
    const struct msg_batch_results *m = &r->msg->batch_results;
    int error = check_name(r, "name", m->name);
    if (error)
        return error;
    uint32_t limit = m->limit ? (uint32_t)m->limit : LIST_DEFAULT;
    struct op *read =
        set_answer_fn_and_op(r, reply_with_job_batch_results, OP_BATCH_RESULTS, limit);
    read->batch_results.name = m->name;
    read->batch_results.after = m->after;
    read->batch_results.limit = limit;
    return 0;
}
