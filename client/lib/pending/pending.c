/* pending.c: decides which traffic is progress for which unanswered message. */
#include "client/lib/pending/pending.h"

#include <assert.h>

#include "proto/base/compare.h"
#include "proto/base/limits.h"

static struct pending_message *message_of(struct list *link)
{
    return CONTAINER_OF(link, struct pending_message, link);
}

void pending_init(struct pending *p)
{
    *p = (struct pending){0};
    list_init(&p->messages);
}

void pending_reset(struct pending *p)
{
    LIST_FOREACH_SAFE (it, &p->messages)
        pending_remove(message_of(it));
    pending_init(p);
}

void pending_add(struct pending *p, struct pending_message *m, uint64_t patience_ms,
                 uint64_t now_ms)
{
    assert(!m->awaited);
    *m = (struct pending_message){
        .awaited = true,
        .sends = m->sends + 1,
        .heartbeats_before = p->heartbeats_sent,
        .patience_ms = patience_ms,
        .sent_ms = now_ms,
    };
    list_push_back(&p->messages, &m->link);
}

void pending_remove(struct pending_message *m)
{
    if (m->awaited)
        list_remove(&m->link);
    m->awaited = false;
}

/* ---- traffic ---- */

void pending_on_answer(struct pending *p, const struct pending_message *m, uint64_t now_ms)
{
    if (!m->awaited)
        return;
    p->answered_sent_ms = max_u64(p->answered_sent_ms, m->sent_ms);
    for (struct list *it = m->link.prev; it != &p->messages; it = it->prev)
        message_of(it)->delivered = true;
    for (struct list *it = m->link.next; it != &p->messages; it = it->next)
        message_of(it)->progress_ms = now_ms;
}

static void advance_undelivered(struct pending *p, uint64_t now_ms)
{
    for (struct list *it = p->messages.prev; it != &p->messages; it = it->prev) {
        if (message_of(it)->delivered)
            break; /* so are all before it */
        message_of(it)->progress_ms = now_ms;
    }
}

static void on_heartbeat_answered(struct pending *p)
{
    if (p->heartbeats_answered < p->heartbeats_sent)
        p->heartbeats_answered++;
    LIST_FOREACH (it, &p->messages)
        if (message_of(it)->heartbeats_before < p->heartbeats_answered)
            message_of(it)->delivered = true;
}

static void on_upload_advanced(struct pending *p, uint64_t now_ms)
{
    if (!p->upload_began_ms)
        p->upload_began_ms = now_ms;
    if (now_ms <= p->upload_began_ms + TRANSFER_MAX_MS)
        advance_undelivered(p, now_ms);
}

void pending_on_message(struct pending *p, const struct msg *received, uint64_t now_ms)
{
    if (received->type == MSG_HEARTBEAT && received->heartbeat.receiving) {
        on_upload_advanced(p, now_ms);
        return;
    }
    p->upload_began_ms = 0;
    if (received->type == MSG_HEARTBEAT)
        on_heartbeat_answered(p);
    else if (received->type == MSG_DONE || received->type == MSG_REPLY)
        advance_undelivered(p, now_ms); /* a reply that nobody waits for takes its time, too */
}

void pending_on_bytes(struct pending *p, uint64_t now_ms)
{
    p->arriving_ms = now_ms;
    advance_undelivered(p, now_ms);
}

/* ---- time ---- */

static uint64_t due_time(const struct pending_message *m, uint64_t timeout_ms)
{
    return max_u64(m->sent_ms, m->progress_ms) + timeout_ms;
}

/* Whether arriving bytes may be an answer that the broker sent by `due_ms`. Such an answer would
 * have arrived before that of any message that was sent afterwards. */
static bool may_be_arriving(const struct pending *p, uint64_t due_ms)
{
    return p->answered_sent_ms < due_ms && p->arriving_ms < due_ms + TRANSFER_MAX_MS;
}

uint64_t pending_stall_time(const struct pending *p)
{
    return p->arriving_ms ? p->arriving_ms + PENDING_STALL_MS : 0;
}

uint64_t pending_deadline(const struct pending *p)
{
    uint64_t due_ms = UINT64_MAX;
    if (list_empty(&p->messages))
        return due_ms;
    LIST_FOREACH (it, &p->messages)
        due_ms = min_u64(due_ms, due_time(message_of(it), message_of(it)->patience_ms));
    return may_be_arriving(p, due_ms) ? max_u64(due_ms, pending_stall_time(p)) : due_ms;
}

uint64_t pending_progress_ms(const struct pending *p, const struct pending_message *m,
                             uint64_t timeout_ms)
{
    if (!m->awaited || m->sends > PENDING_SENDS_MAX)
        return 0;
    if (p->arriving_ms > m->sent_ms && may_be_arriving(p, due_time(m, timeout_ms)))
        return max_u64(m->progress_ms, p->arriving_ms);
    return m->progress_ms;
}
