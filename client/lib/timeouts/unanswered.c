/* unanswered.c: decides which traffic is progress for which unanswered message. */
#include "client/lib/timeouts/unanswered.h"

#include <assert.h>

#include "proto/base/compare.h"
#include "proto/base/limits.h"

static struct unanswered_message *message_of(struct list *link)
{
    return CONTAINER_OF(link, struct unanswered_message, link);
}

void unanswered_init(struct unanswered *u)
{
    *u = (struct unanswered){0};
    list_init(&u->messages);
    list_init(&u->impatient);
}

void unanswered_reset(struct unanswered *u)
{
    LIST_FOREACH_SAFE (it, &u->messages)
        unanswered_remove(message_of(it));
    unanswered_init(u);
}

void unanswered_add(struct unanswered *u, struct unanswered_message *m, uint64_t patience_ms,
                    uint64_t now_ms)
{
    assert(!m->awaited);
    *m = (struct unanswered_message){
        .awaited = true,
        .number = ++u->last_number,
        .sends = m->sends + 1,
        .heartbeats_before = u->heartbeats_sent,
        .patience_ms = patience_ms,
        .sent_ms = now_ms,
    };
    list_push_back(&u->messages, &m->link);
    if (patience_ms < CLIENT_PATIENCE_MS)
        list_push_back(&u->impatient, &m->impatient_link);
}

void unanswered_remove(struct unanswered_message *m)
{
    if (!m->awaited)
        return;
    list_remove(&m->link);
    if (m->patience_ms < CLIENT_PATIENCE_MS)
        list_remove(&m->impatient_link);
    m->awaited = false;
}

/* ---- progress ---- */

static uint64_t shared_time(const struct shared_progress *p, const struct unanswered_message *m)
{
    return m->number > p->after && m->number <= p->through ? p->at_ms : 0;
}

static uint64_t progress_time(const struct unanswered *u, const struct unanswered_message *m)
{
    uint64_t progress_ms = max_u64(m->progress_ms, shared_time(&u->answer, m));
    return m->delivered ? progress_ms : max_u64(progress_ms, shared_time(&u->traffic, m));
}

/* The message keeps its progress so far, since the shared progress moves on without it. */
static void mark_delivered(const struct unanswered *u, struct unanswered_message *m)
{
    m->progress_ms = progress_time(u, m);
    m->delivered = true;
}

/* ---- traffic ---- */

void unanswered_on_answer(struct unanswered *u, const struct unanswered_message *m, uint64_t now_ms)
{
    if (!m->awaited)
        return;
    u->answered_sent_ms = max_u64(u->answered_sent_ms, m->sent_ms);
    for (struct list *it = m->link.prev; it != &u->messages; it = it->prev) {
        if (message_of(it)->number < u->answer.after)
            break; /* an earlier answer has marked the rest */
        mark_delivered(u, message_of(it));
    }
    u->answer =
        (struct shared_progress){.at_ms = now_ms, .after = m->number, .through = u->last_number};
}

static void advance_undelivered(struct unanswered *u, uint64_t now_ms)
{
    u->traffic = (struct shared_progress){.at_ms = now_ms, .through = u->last_number};
}

static void on_heartbeat_answered(struct unanswered *u)
{
    if (u->heartbeats_answered < u->heartbeats_sent)
        u->heartbeats_answered++;
    LIST_FOREACH (it, &u->messages)
        if (message_of(it)->heartbeats_before < u->heartbeats_answered)
            mark_delivered(u, message_of(it));
}

static void on_upload_advanced(struct unanswered *u, uint64_t now_ms)
{
    if (!u->upload_began_ms)
        u->upload_began_ms = now_ms;
    if (now_ms <= u->upload_began_ms + TRANSFER_MAX_MS)
        advance_undelivered(u, now_ms);
}

void unanswered_on_message(struct unanswered *u, const struct msg *received, uint64_t now_ms)
{
    if (received->type == MSG_HEARTBEAT && received->heartbeat.receiving) {
        on_upload_advanced(u, now_ms);
        return;
    }
    u->upload_began_ms = 0;
    if (received->type == MSG_HEARTBEAT)
        on_heartbeat_answered(u);
    else if (received->type == MSG_DONE || received->type == MSG_REPLY)
        advance_undelivered(u, now_ms); /* a reply that nobody waits for takes its time, too */
}

void unanswered_on_bytes(struct unanswered *u, uint64_t now_ms)
{
    u->arriving_ms = now_ms;
    advance_undelivered(u, now_ms);
}

/* ---- time ---- */

static uint64_t due_time(const struct unanswered *u, const struct unanswered_message *m,
                         uint64_t timeout_ms)
{
    return max_u64(m->sent_ms, progress_time(u, m)) + timeout_ms;
}

/* Whether arriving bytes may be an answer that the broker sent by `due_ms`. Such an answer would
 * have arrived before that of any message that was sent afterwards. */
static bool may_be_arriving(const struct unanswered *u, uint64_t due_ms)
{
    return u->answered_sent_ms < due_ms && u->arriving_ms < due_ms + TRANSFER_MAX_MS;
}

uint64_t unanswered_stall_time(const struct unanswered *u)
{
    return u->arriving_ms ? u->arriving_ms + UNANSWERED_STALL_MS : 0;
}

uint64_t unanswered_deadline(const struct unanswered *u)
{
    uint64_t due_ms = UINT64_MAX;
    if (list_empty(&u->messages))
        return due_ms;
    LIST_FOREACH (it, &u->messages) {
        const struct unanswered_message *m = message_of(it);
        due_ms = min_u64(due_ms, due_time(u, m, m->patience_ms));
        if (m->patience_ms <= CLIENT_PATIENCE_MS)
            break; /* later messages share its progress, so only impatient ones can be due sooner */
    }
    LIST_FOREACH (it, &u->impatient) {
        const struct unanswered_message *m =
            CONTAINER_OF(it, struct unanswered_message, impatient_link);
        due_ms = min_u64(due_ms, due_time(u, m, m->patience_ms));
    }
    return may_be_arriving(u, due_ms) ? max_u64(due_ms, unanswered_stall_time(u)) : due_ms;
}

uint64_t unanswered_progress_ms(const struct unanswered *u, const struct unanswered_message *m,
                                uint64_t timeout_ms)
{
    if (!m->awaited || m->sends > UNANSWERED_SENDS_MAX)
        return 0;
    if (u->arriving_ms > m->sent_ms && may_be_arriving(u, due_time(u, m, timeout_ms)))
        return max_u64(progress_time(u, m), u->arriving_ms);
    return progress_time(u, m);
}
