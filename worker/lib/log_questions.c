/* log_questions.c: there are few questions, so all are checked in each round. */
#include "worker/lib/log_questions.h"

#include <stdlib.h>

#include "worker/lib/held.h"

#define QUESTIONS_MAX 256u

struct log_question {
    struct list link;
    uint64_t number;
    const struct job *job;
    uint64_t offset, due_ms;
};

static struct log_question *question_at(struct list *link)
{
    return CONTAINER_OF(link, struct log_question, link);
}

static void answer(struct worker_core *c, uint64_t number, uint64_t offset, struct slice bytes)
{
    struct msg m = {.type = MSG_LOG_PART, .request = number};

    m.log_part.offset = offset;
    m.log_part.bytes = bytes;
    c->ops->send(c->ctx, &m);
}

static void forget(struct worker_core *c, struct log_question *q)
{
    list_remove(&q->link);
    c->log_question_count--;
    free(q);
}

void log_questions_take(struct worker_core *c, const struct msg *m, uint64_t now)
{
    const struct job *job = held_find(c, m->log.id, (uint32_t)m->log.run);
    struct log_question *q = NULL;

    if (job && c->log_question_count < QUESTIONS_MAX)
        q = malloc(sizeof *q);
    if (!q) {
        answer(c, m->request, m->log.offset, SLICE_EMPTY);
        return;
    }
    *q = (struct log_question){
        .number = m->request, .job = job, .offset = m->log.offset, .due_ms = now + m->log.hold_ms};
    list_push_back(&c->log_questions, &q->link);
    c->log_question_count++;
}

void log_questions_answer(struct worker_core *c, uint64_t now)
{
    LIST_FOREACH_SAFE (it, &c->log_questions) {
        struct log_question *q = question_at(it);
        uint64_t offset = q->offset;

        buf_reset(&c->log_part);
        c->ops->read_log(c->ctx, q->job, LOG_PART_BYTES, &offset, &c->log_part);
        if (!c->log_part.len && now < q->due_ms)
            continue;
        answer(c, q->number, offset, buf_slice(&c->log_part));
        forget(c, q);
    }
}

uint64_t log_questions_due(const struct worker_core *c)
{
    uint64_t due = UINT64_MAX;

    LIST_FOREACH (it, &c->log_questions)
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

void log_questions_end(struct worker_core *c, const struct job *job)
{
    LIST_FOREACH_SAFE (it, &c->log_questions) {
        struct log_question *q = question_at(it);
        uint64_t offset = q->offset;

        if (q->job != job)
            continue;
        /* if nothing was read yet, the store has all of it */
        struct slice rest = offset && job->note ? rest_of(job->note, &offset) : SLICE_EMPTY;
        answer(c, q->number, offset, rest);
        forget(c, q);
    }
}

void log_questions_drop(struct worker_core *c)
{
    LIST_FOREACH_SAFE (it, &c->log_questions)
        forget(c, question_at(it));
}
