/* log_requests.c: there are few questions, so all are checked in each round. */
#include "worker/lib/session/log_requests.h"

#include <assert.h>
#include <stdlib.h>

#include "worker/lib/session/held.h"

#define QUESTIONS_MAX 256u

struct log_request {
    struct list link;
    uint64_t number;
    const struct job *job;
    uint64_t offset, due_ms;
};

static struct log_request *question_at(struct list *link)
{
    return CONTAINER_OF(link, struct log_request, link);
}

static void answer(struct worker_core *c, uint64_t number, uint64_t offset, struct slice bytes)
{
    struct msg m = {.type = MSG_LOG_PART, .request = number};

    m.log_part.offset = offset;
    m.log_part.bytes = bytes;
    c->ops->send(c->ctx, &m);
}

static void forget(struct worker_core *c, struct log_request *q)
{
    assert(c->log_request_count > 0);
    list_remove(&q->link);
    c->log_request_count--;
    free(q);
}

void log_requests_take(struct worker_core *c, const struct msg *m, uint64_t now)
{
    const struct job *job = held_find(c, m->log.id, (uint32_t)m->log.run);
    struct log_request *q = NULL;

    if (job && c->log_request_count < QUESTIONS_MAX)
        q = malloc(sizeof *q);
    if (!q) {
        answer(c, m->request, m->log.offset, SLICE_EMPTY);
        return;
    }
    *q = (struct log_request){
        .number = m->request, .job = job, .offset = m->log.offset, .due_ms = now + m->log.hold_ms};
    list_push_back(&c->log_requests, &q->link);
    c->log_request_count++;
}

void log_requests_answer(struct worker_core *c, uint64_t now)
{
    LIST_FOREACH_SAFE (it, &c->log_requests) {
        struct log_request *q = question_at(it);
        uint64_t offset = q->offset;

        buf_reset(&c->log_part);
        c->ops->read_log(c->ctx, q->job, LOG_PART_BYTES, &offset, &c->log_part);
        if (!c->log_part.len && now < q->due_ms)
            continue;
        answer(c, q->number, offset, buf_slice(&c->log_part));
        forget(c, q);
    }
}

uint64_t log_requests_due(const struct worker_core *c)
{
    uint64_t due = UINT64_MAX;

    LIST_FOREACH (it, &c->log_requests)
        due = question_at(it)->due_ms < due ? question_at(it)->due_ms : due;
    return due;
}

/* The reported log is the end of everything that was logged. */
static struct slice rest_of(const struct job_note *note, uint64_t *offset)
{
    uint64_t all = note->log_bytes, rest = all > *offset ? all - *offset : 0;
    size_t len = rest < note->log_len ? (size_t)rest : note->log_len;

    if (!len)
        return SLICE_EMPTY;
    *offset = all - len;
    return slice_of(note->log + (note->log_len - len), len < LOG_PART_BYTES ? len : LOG_PART_BYTES);
}

void log_requests_end(struct worker_core *c, const struct job *job)
{
    LIST_FOREACH_SAFE (it, &c->log_requests) {
        struct log_request *q = question_at(it);
        uint64_t offset = q->offset;

        if (q->job != job)
            continue;
        /* if nothing was read yet, the store has all of it */
        struct slice rest = offset && job->note ? rest_of(job->note, &offset) : SLICE_EMPTY;
        answer(c, q->number, offset, rest);
        forget(c, q);
    }
}

void log_requests_drop(struct worker_core *c)
{
    LIST_FOREACH_SAFE (it, &c->log_requests)
        forget(c, question_at(it));
    assert(c->log_request_count == 0);
}
