/* job_log.c: reads a job's log with LOG requests, whose replies the broker delays until there is
 * more text. */
#include "client/web/events/job_log.h"

#include "client/lib/log_part.h"
#include "client/lib/reply.h"
#include "proto/base/os/clock.h"
#include "proto/base/text/utf8.h"
#include "proto/json/json.h"
#include "proto/wire/map_writer.h"

#define HOLD_MS  20000
#define PAUSE_MS 100  /* for jobs that log continuously, to get larger parts */
#define RETRY_MS 1000 /* after an error */
#define TEXT_MAX (1u << 20)

void job_log_init(struct job_log *l, struct web *w, uint64_t job)
{
    *l = (struct job_log){.web = w, .job = job};
    buf_init(&l->text, TEXT_MAX);
}

void job_log_fini(struct job_log *l)
{
    if (l->question)
        (void)client_stop_asking(l->web->client, l->question);
    l->question = NULL;
    buf_fini(&l->text);
}

void job_log_resume_polling(struct job_log *l)
{
    l->waits = false;
}

/* Leaves out the rest of a character whose beginning is no longer kept, and leaves an incomplete
 * one at the end for the next part. */
static void trim_partial_characters(const struct job_log *l, struct log_part *p)
{
    size_t rest = !l->offset || p->offset > l->offset ? utf8_cut_at_start(p->log) : 0;
    if (rest)
        slice_skip(&p->log, rest);
    p->offset += rest;
    if (!p->outcome.len)
        p->log.len -= utf8_cut_at_end(p->log);
}

static void format_log_event(struct job_log *l, const struct log_part *p)
{
    struct buf clean, out;
    buf_init(&clean, TEXT_MAX);
    buf_init(&out, TEXT_MAX);
    l->text_attempt = p->attempt;
    l->text_offset = p->offset;
    (void)utf8_mend(p->log, &clean);
    struct map_writer map = wire_map_begin(&out);
    put_number(&map, "attempt", p->attempt);
    put_number(&map, "offset", p->offset);
    put_number(&map, "missed", p->offset > l->offset ? p->offset - l->offset : 0);
    wire_str(put_key(&map, "text"), buf_slice(&clean));
    wire_map_end(&map);
    buf_reset(&l->text);
    if (msgpack_to_json(buf_slice(&out), &l->text))
        buf_reset(&l->text);
    buf_fini(&clean);
    buf_fini(&out);
}

static void on_log_part(struct job_log *l, struct log_part *p)
{
    bool ended = p->state >= JOB_COMPLETED && p->state < JOB_STATE_COUNT;
    if (!p->attempt) { /* the attempt has not started, or never will */
        l->attempt = l->attempt ? l->attempt : 1;
        l->over = ended;
        l->waits = !ended;
        return;
    }
    l->attempt = p->attempt;
    trim_partial_characters(l, p);
    if (p->log.len) {
        format_log_event(l, p);
        l->offset = p->offset + p->log.len;
    }
    if (p->outcome.len) { /* the attempt has ended, so its log is complete */
        l->attempt++;
        l->offset = 0;
    }
}

static void on_log_reply(void *user, int error, muster_reply_t *reply)
{
    struct job_log *l = user;
    l->question = NULL;
    l->after_ms = clock_ms() + (error ? RETRY_MS : PAUSE_MS);
    if (error == MUSTER_ENOTFOUND || error == MUSTER_EGONE || error == MUSTER_EUNKNOWN_TYPE)
        l->over = true;
    if (!error) {
        struct log_part p = log_part_parse(reply_body(reply));
        on_log_part(l, &p);
    }
    muster_reply_destroy(&reply);
    if (l->text.len || l->over)
        l->on_text(l->user);
}

void job_log_tick(struct job_log *l, uint64_t now_ms)
{
    if (l->question || l->text.len || l->waits || l->over || now_ms < l->after_ms)
        return;
    const struct log_place place = {
        .id = l->job, .attempt = l->attempt, .offset = l->offset, .hold_ms = HOLD_MS};
    struct ask a = ask_log(&place);
    if (client_ask_async(l->web->client, &a, on_log_reply, l, &l->question))
        l->question = NULL;
}
