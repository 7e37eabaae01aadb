/* log_requests.c: keeps the broker's LOG requests until there is something to send. There are few
 * of them, so all are checked in each turn of the I/O thread. */
#include "worker/lib/session/log_requests.h"

#include <assert.h>
#include <stdlib.h>

#include "proto/base/compare.h"
#include "worker/lib/session/held.h"

#define REQUESTS_MAX 256u

struct log_request {
    struct list link;
    uint64_t number;
    const struct job *job;
    uint64_t offset, due_ms;
};

static struct log_request *request_at(struct list *link)
{
    return CONTAINER_OF(link, struct log_request, link);
}

static void send_log_part(struct worker_core *c, uint64_t number, uint64_t offset,
                          struct slice bytes)
{
    struct msg m = {.type = MSG_LOG_PART, .request = number};

    m.log_part.offset = offset;
    m.log_part.bytes = bytes;
    c->ops->send(c->ctx, &m);
}

static void remove_request(struct worker_core *c, struct log_request *r)
{
    assert(c->log_request_count > 0);
    list_remove(&r->link);
    c->log_request_count--;
    free(r);
}

void log_requests_add(struct worker_core *c, const struct msg *m, uint64_t now)
{
    bool is_probe = m->request >= PROBE_REQUEST_BASE; /* spares the search through all jobs */
    const struct job *job = is_probe ? NULL : held_find(c, m->log.id, (uint32_t)m->log.run);
    struct log_request *r = NULL;

    if (job && c->log_request_count < REQUESTS_MAX)
        r = malloc(sizeof *r);
    if (!r) {
        send_log_part(c, m->request, m->log.offset, SLICE_EMPTY);
        return;
    }
    *r = (struct log_request){
        .number = m->request, .job = job, .offset = m->log.offset, .due_ms = now + m->log.hold_ms};
    list_push_back(&c->log_requests, &r->link);
    c->log_request_count++;
}

void log_requests_answer(struct worker_core *c, uint64_t now)
{
    LIST_FOREACH_SAFE (it, &c->log_requests) {
        struct log_request *r = request_at(it);
        uint64_t offset = r->offset;

        buf_reset(&c->log_part);
        c->ops->read_log(c->ctx, r->job, LOG_PART_BYTES, &offset, &c->log_part);
        if (!c->log_part.len && now < r->due_ms)
            continue;
        send_log_part(c, r->number, offset, buf_slice(&c->log_part));
        remove_request(c, r);
    }
}

uint64_t log_requests_next_due_ms(const struct worker_core *c)
{
    uint64_t due = UINT64_MAX;

    LIST_FOREACH (it, &c->log_requests)
        due = min_u64(due, request_at(it)->due_ms);
    return due;
}

/* Returns the part of a finished job's log after *offset. The note has only the end of the log, so
 * *offset moves forward if earlier bytes are gone. */
static struct slice remaining_log(const struct job_note *note, uint64_t *offset)
{
    uint64_t all = note->log_bytes, rest = all > *offset ? all - *offset : 0;
    size_t len = rest < note->log_len ? (size_t)rest : note->log_len;

    if (!len)
        return SLICE_EMPTY;
    *offset = all - len;
    return slice_of(note->log + (note->log_len - len), len < LOG_PART_BYTES ? len : LOG_PART_BYTES);
}

void log_requests_on_job_end(struct worker_core *c, const struct job *job)
{
    LIST_FOREACH_SAFE (it, &c->log_requests) {
        struct log_request *r = request_at(it);
        uint64_t offset = r->offset;

        if (r->job != job)
            continue;
        /* A client that has read nothing yet gets the whole log from the store. */
        struct slice rest = offset && job->note ? remaining_log(job->note, &offset) : SLICE_EMPTY;
        send_log_part(c, r->number, offset, rest);
        remove_request(c, r);
    }
}

void log_requests_drop_all(struct worker_core *c)
{
    LIST_FOREACH_SAFE (it, &c->log_requests)
        remove_request(c, request_at(it));
    assert(c->log_request_count == 0);
}
