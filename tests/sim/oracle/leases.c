/* leases.c: tracks which runs certainly still have their lease. A run that may have lost it once is
 * never trusted again, although the broker may give it back to its worker. */
#include "tests/sim/oracle/inner.h"

#define NOT_LISTED UINT32_MAX

/* ---- silent or dead ---- */

void note_sign_of_life(struct oracle *o, uint64_t connection, uint64_t at_ms)
{
    struct seen_session *s = idmap_get(&o->connections, connection);
    if (s)
        s->active_ms = max_u64(s->active_ms, at_ms);
}

/* The broker notices the bytes within a heartbeat. They never count for `heard_ms`, which gives the
 * right to begin a handler. */
void oracle_part_of_frame_in(struct oracle *o, uint64_t connection)
{
    note_sign_of_life(o, connection, now_ms(o) + o->heartbeat_ms);
}

void oracle_connection_closes(struct oracle *o, uint64_t connection, uint64_t at_ms)
{
    uint64_t *closed_ms = alloc_in_arena(o, sizeof *closed_ms);
    *closed_ms = at_ms;
    assert_allocated(o, idmap_put(&o->closes, connection, closed_ms) == 0);
}

void oracle_broker_stalls(struct oracle *o, uint64_t until_ms)
{
    o->stalled_until_ms = until_ms;
}

/* Whether the connection may have closed before the worker fell silent, as at a kill. */
static bool may_seem_dead(const struct oracle *o, const struct seen_session *s)
{
    const uint64_t *closed_ms = idmap_get(&o->closes, s->connection);
    uint64_t suspect_ms = min_u64(3 * o->heartbeat_ms, o->lease_ms / 2);
    if (!closed_ms || *closed_ms > now_ms(o))
        return false;
    return *closed_ms < max_u64(s->active_ms, o->stalled_until_ms) + suspect_ms;
}

static bool keeps_its_jobs(const struct oracle *o, const struct seen_session *s)
{
    return now_ms(o) < s->lease_ends_ms ||
           (now_ms(o) < s->heard_ms + s->max_silence_ms && !may_seem_dead(o, s));
}

/* ---- leases ---- */

bool lease_holds(const struct oracle *o, const struct seen_run *r)
{
    return !r->lease_lost && keeps_its_jobs(o, r->holder) && now_ms(o) < r->timeout_ms &&
           !(r->has_total && o->clock_set);
}

bool is_running(const struct oracle *o, const struct seen_job *j)
{
    return j->run && !j->run->reported && lease_holds(o, j->run);
}

static void mark_lease_lost(struct seen_job *j)
{
    j->run->lease_lost = !j->run->counted;
    list_remove(&j->link);
}

void end_session_leases(struct oracle *o, const struct seen_session *s)
{
    LIST_FOREACH_SAFE (it, &o->out) {
        struct seen_job *j = CONTAINER_OF(it, struct seen_job, link);
        if (j->run->holder == s)
            mark_lease_lost(j);
    }
}

static void set_session_lease_end(struct oracle *o, struct seen_session *s, uint64_t ms)
{
    if (!keeps_its_jobs(o, s))
        end_session_leases(o, s);
    s->lease_ends_ms = now_ms(o) + ms;
}

void renew_session_lease(struct oracle *o, struct seen_session *s)
{
    s->lapses += now_ms(o) - s->heard_ms >= o->lease_ms;
    set_session_lease_end(o, s, o->lease_ms);
    s->heard_ms = now_ms(o);
}

/* Only an answer renews the right to begin. An unasked heartbeat has the request number 0. */
void oracle_frame_at_worker(struct oracle *o, uint64_t connection, const struct msg *m)
{
    struct seen_session *s = idmap_get(&o->connections, connection);
    if (s && (m->type == MSG_WELCOME || m->type == MSG_HEARTBEAT))
        s->confirmed_us = max_u64(s->confirmed_us, m->request);
}

/* A new lease does not cover a run that the broker has given up since the old one ended. */
void check_handler_may_begin(const struct oracle *o, const struct seen_job *j,
                             const struct seen_run *r, uint64_t clock_us)
{
    uint64_t silent_ms = now_ms(o) - r->holder->heard_ms;
    if (silent_ms >= o->lease_ms)
        fail_promise(o, PROMISE_BEGINS, j->id, "begins run %u after %" PRIu64 " ms of silence",
                     r->number, silent_ms);
    if (clock_us >= r->holder->confirmed_us + o->lease_ms * 1000)
        fail_promise(o, PROMISE_BEGINS, j->id, "begins run %u without a confirmed lease",
                     r->number);
    if (r->lapses != r->holder->lapses && (r != j->run || r->abandoned))
        fail_promise(o, PROMISE_BEGINS, j->id, "begins run %u of an earlier lease", r->number);
}

void oracle_broker_restarted(struct oracle *o)
{
    size_t at = 0;
    for (struct seen_session *s; (s = strmap_next(&o->sessions, &at));) {
        set_session_lease_end(o, s, o->options.restart_grace_ms);
        s->connection = s->hello = s->hello_begun = s->max_silence_ms = 0;
    }
    /* A stored total_timeout counts from before the commit that the JOBS frame waited for. That
     * commit may have been slow, so the run's deadline is unknown from now on. */
    LIST_FOREACH (it, &o->out) {
        const struct seen_job *j = CONTAINER_OF(it, const struct seen_job, link);
        if (j->origin && j->run->has_total)
            j->run->timeout_ms = 0;
    }
}

/* Returns the index of the job's newest run in the columns, or NOT_LISTED. */
static uint32_t index_of_run(struct slice ids, struct slice runs, const struct seen_job *j)
{
    for (uint32_t i = 0; i < ids.len / sizeof(uint64_t); i++)
        if (slice_u64_at(ids, i) == j->id && u32_at_or_default(runs, i, 1) == j->run->number)
            return i;
    return NOT_LISTED;
}

/* A broker that has restarted believes the worker's clock, which may have jumped. */
static void shorten_run_timeout(const struct oracle *o, struct seen_run *r, uint32_t held_ms)
{
    if (held_ms != UINT32_MAX)
        r->timeout_ms =
            min_u64(r->timeout_ms, now_ms(o) + r->limit_ms - min_u64(held_ms, r->limit_ms));
}

/* If a worker's HELLO does not list a run, the broker gives that job to other workers. */
static void end_leases_of_unlisted_runs(struct oracle *o, const struct seen_session *s)
{
    LIST_FOREACH_SAFE (it, &o->out) {
        struct seen_job *j = CONTAINER_OF(it, struct seen_job, link);
        if (j->run->holder != s || j->run->listed == s->hello)
            continue;
        if (j->run->began && lease_holds(o, j->run))
            fail_promise(o, PROMISE_LEASE, j->id, "is forgotten by its worker in run %u",
                         j->run->number);
        mark_lease_lost(j);
    }
}

void on_hello(struct oracle *o, uint64_t connection, const struct msg_hello *m)
{
    struct seen_session *s = find_or_add_entry(o, &o->sessions, m->session, SLICE_EMPTY, sizeof *s);
    if (m->number <= s->hello || m->number < s->hello_begun)
        return;
    s->hello_begun = m->number;
    LIST_FOREACH (it, &o->out) {
        const struct seen_job *j = CONTAINER_OF(it, const struct seen_job, link);
        uint32_t at = j->run->holder == s ? index_of_run(m->held_ids, m->held_runs, j) : NOT_LISTED;
        if (at == NOT_LISTED)
            continue;
        j->run->listed = m->number;
        shorten_run_timeout(o, j->run, slice_u32_at(m->held_ms, at));
    }
    if (m->part + 1 < m->parts)
        return;
    renew_session_lease(o, s);
    s->max_silence_ms = m->max_silence_ms ? m->max_silence_ms : o->options.max_silence_ms;
    s->hello = m->number;
    s->connection = connection;
    record_slots(o, s, m);
    assert_allocated(o, idmap_put(&o->connections, connection, s) == 0);
    note_sign_of_life(o, connection, now_ms(o));
    end_leases_of_unlisted_runs(o, s);
}

void on_abandon(struct oracle *o, const struct msg_abandon *m)
{
    LIST_FOREACH_SAFE (it, &o->out) {
        struct seen_job *j = CONTAINER_OF(it, struct seen_job, link);
        if (index_of_run(m->ids, m->runs, j) == NOT_LISTED)
            continue;
        j->run->abandoned = true;
        if (is_running(o, j) && !may_have_received_order(j, CANCEL))
            fail_promise(o, PROMISE_LEASE, j->id, "is taken from its worker in run %u",
                         j->run->number);
        mark_lease_lost(j);
    }
}
