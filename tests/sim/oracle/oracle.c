/* oracle.c: passes frames to the rules, keeps their memory, and reports violations. */
#include <stdarg.h>
#include <stdio.h>

#include "proto/base/text/text.h"
#include "tests/sim/oracle/inner.h"

#define JOB_BYTES_MOST 1024 /* in the broker's memory, without args */

void fail_promise(const struct oracle *o, enum promise promise, uint64_t id, const char *format,
                  ...)
{
    static const char *const texts[] = {
#define PROMISE(symbol, text) text,
#include "tests/sim/oracle/promises.def"
    };
    char what[300], text[512], job[JOB_ID_TEXT_BYTES];
    va_list args;
    va_start(args, format);
    vsnprintf(what, sizeof what, format, args);
    va_end(args);
    job_id_format(id, job);
    snprintf(text, sizeof text, "%s: at %" PRIu64 " ms, %s%s%s%s", texts[promise], now_ms(o),
             id ? "job " : "", id ? job : "", id ? " " : "", what);
    o->options.on_violation(text);
    abort();
}

/* ---- memory ---- */

void assert_allocated(const struct oracle *o, bool enough)
{
    if (!enough)
        fail_promise(o, PROMISE_MEMORY, 0, "the oracle has none left");
}

void *alloc_in_arena(struct oracle *o, size_t size)
{
    void *memory = batch_alloc(o->arena, size);
    assert_allocated(o, memory);
    return memory;
}

struct slice copy_to_arena(struct oracle *o, struct slice bytes)
{
    if (!bytes.len)
        return SLICE_EMPTY;
    return slice_of(memcpy(alloc_in_arena(o, bytes.len), bytes.data, bytes.len), bytes.len);
}

void *find_or_add_entry(struct oracle *o, struct strmap *map, struct slice first,
                        struct slice second, size_t size)
{
    uint64_t hashes[] = {hash_bytes(first), hash_bytes(second)};
    struct slice key = slice_of(hashes, sizeof hashes);
    void *entry = strmap_get(map, key);
    if (!entry) {
        entry = alloc_in_arena(o, size);
        assert_allocated(o, strmap_put(map, copy_to_arena(o, key), entry) == 0);
    }
    return entry;
}

struct seen_job *find_or_add_job(struct oracle *o, uint64_t id)
{
    struct seen_job *j = idmap_get(&o->jobs, id);
    if (!j) {
        j = alloc_in_arena(o, sizeof *j);
        j->id = id;
        j->known_ms = now_ms(o);
        list_init(&j->link);
        assert_allocated(o, idmap_put(&o->jobs, id, j) == 0);
    }
    return j;
}

struct oracle *oracle_new(const struct oracle_options *options)
{
    struct oracle *o = calloc(1, sizeof *o); /* zeros are empty maps */
    if (!o)
        abort();
    o->options = *options;
    o->arena = batch_new();
    assert_allocated(o, o->arena);
    list_init(&o->origins);
    list_init(&o->out);
    return o;
}

void oracle_free(struct oracle *o)
{
    size_t at = 0;
    for (struct seen_session *s; (s = strmap_next(&o->sessions, &at));)
        idmap_fini(&s->submits);
    strmap_fini(&o->sessions);
    strmap_fini(&o->calls);
    strmap_fini(&o->by_args);
    strmap_fini(&o->by_key);
    strmap_fini(&o->scopes);
    strmap_fini(&o->nominals);
    idmap_fini(&o->connections);
    idmap_fini(&o->closes);
    idmap_fini(&o->ended);
    idmap_fini(&o->jobs);
    idmap_fini(&o->requests);
    idmap_fini(&o->intervals);
    idmap_fini(&o->step_requests);
    batch_free(o->arena);
    free(o);
}

/* ---- frames ---- */

static void on_request(struct oracle *o, uint64_t connection, const struct msg *m)
{
    if (m->type == MSG_CANCEL)
        on_cancel(o, &m->cancel);
    else if (m->type == MSG_PARKED)
        on_parked_order(o, &m->parked);
    else if (m->type == MSG_LIMIT_SET)
        on_limit_set(o, connection, m);
    else if (m->type == MSG_PAUSE)
        on_pause(o, connection, m);
    else if (m->type == MSG_SCHEDULE_ACT)
        count_schedule_deletions(o, &m->schedule_act);
    else if (m->type == MSG_STEPS || m->type == MSG_STEP || m->type == MSG_SIGNAL)
        on_step_request(o, connection, m);
    else if (m->type == MSG_DEFAULTS_SET)
        o->defaults_set = true;
}

void oracle_frame_in(struct oracle *o, uint64_t connection, const struct msg *m)
{
    struct seen_session *s = idmap_get(&o->connections, connection);
    note_sign_of_life(o, connection, now_ms(o));
    if (m->type == MSG_HELLO)
        on_hello(o, connection, &m->hello);
    if (!s || s->connection != connection)
        return; /* the broker answers UNKNOWN */
    switch (m->type) {
    case MSG_HEARTBEAT:
        renew_session_lease(o, s);
        break;
    case MSG_GOODBYE:
        end_session_leases(o, s);
        break;
    case MSG_CREDIT:
        s->credit = m->credit.credit > s->credit ? m->credit.credit : s->credit;
        break;
    case MSG_RESULTS:
        if (m->results.hello == s->hello)
            renew_session_lease(o, s);
        on_results(o, s, &m->results);
        break;
    case MSG_CHECKPOINT:
        renew_session_lease(o, s);
        on_checkpoint(o, &m->checkpoint);
        break;
    case MSG_SCHEDULES:
        s->poll = m->schedules.hold_ms || s->poll ? m->request : 0;
        break;
    case MSG_FIRE:
        count_fires_and_check_gaps(o, s, &m->fire);
        break;
    case MSG_SUBMIT:
        on_submit(o, s, &m->submit);
        break;
    default:
        on_request(o, connection, m);
        break;
    }
}

void oracle_frame_out(struct oracle *o, uint64_t connection, const struct msg *m)
{
    struct seen_session *s = idmap_get(&o->connections, connection);
    if (!s)
        return;
    switch (m->type) {
    case MSG_WELCOME:
        o->lease_ms = m->welcome.lease_ms;
        o->heartbeat_ms = m->welcome.heartbeat_ms;
        if (m->welcome.results_next)
            on_results_ack(o, s, m->welcome.results_next - 1);
        break;
    case MSG_JOBS:
        on_jobs(o, s, &m->jobs);
        break;
    case MSG_RESULTS_ACK:
        on_results_ack(o, s, m->results_ack.number);
        break;
    case MSG_ABANDON:
        on_abandon(o, &m->abandon);
        break;
    case MSG_CHECKPOINT_ACK:
        on_checkpoint_ack(o, &m->checkpoint_ack);
        break;
    case MSG_SUBMIT_ACK:
        on_submit_ack(o, s, &m->submit_ack);
        break;
    case MSG_DONE:
        on_done(o, &m->done);
        break;
    case MSG_REPLY:
        on_limit_reply(o, connection, m);
        on_step_reply(o, connection, m);
        check_shown_jobs_awake(o, m->reply.body);
        if (m->request == s->poll && !m->reply.code.len)
            record_interval_schedules(o, m->reply.body);
        break;
    default:
        break;
    }
}

/* ---- faults and bounds ---- */

void oracle_record_process_end(struct oracle *o, uint64_t process)
{
    assert_allocated(o, idmap_put(&o->ended, process, o) == 0);
}

void oracle_on_wall_clock_jump(struct oracle *o)
{
    o->clock_set = true;
}

/* The bound counts every nominal time of a FIRE, since each may become a job. */
void oracle_check_memory(struct oracle *o, size_t bytes)
{
    uint64_t most = o->fired * JOB_BYTES_MOST;
    LIST_FOREACH (it, &o->origins) {
        const struct origin *from = CONTAINER_OF(it, const struct origin, link);
        const struct seen_job *j = idmap_get(&o->jobs, from->id);
        if (!j || !has_reported(j, OUTCOME_COMPLETED) || !j->run->counted)
            most += from->args.len + JOB_BYTES_MOST;
        if (from->options->on_failure.len) /* each run may have left a handler */
            most += (j && j->run ? j->run->number + 1 : 1) * (from->args.len + JOB_BYTES_MOST);
    }
    if (bytes > (o->at_rest ? 0 : most))
        fail_promise(o, PROMISE_MEMORY, 0, "the broker has %zu bytes for jobs%s", bytes,
                     o->at_rest ? ", and none is left" : ", more than the unfinished ones need");
}
