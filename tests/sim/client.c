/* client.c: a simulated application that uses the real client library, with its outbox, session,
 * route and callbacks. */
#include "tests/sim/client.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/wire/wire.h"
#include "tests/sim/http.h"
#include "tests/sim/library.h"
#include "tests/sim/model/model.h"
#include "tests/sim/slow/progress.h"
#include "tests/sim/trace.h"
#include "tests/sim/work.h"

#define REQUESTS_MOST 128

struct submission {
    struct list link;
    struct buf args;
    char label[NAME_BYTES];
    uint32_t features;
    int batch;
};

struct request {
    struct call *call;
    uint32_t features;
    reply_fn *then;
    uint64_t http_number; /* the number from http.c; 0 if the request is the program's own */
};

struct host {
    struct process process;
    struct library library;
    struct list submissions;
    unsigned submitted;
    struct request requests[REQUESTS_MOST];
    unsigned request_count;
};

static struct host hosts[CLIENTS];

static struct host *host_of(const struct process *p)
{
    return CONTAINER_OF(p, struct host, process);
}

static void tally_used_features(uint32_t features)
{
    for (unsigned i = 0; i < FEATURES; i++)
        world.tally.features[i] += features >> i & 1;
}

/* ---- jobs ---- */

static void on_ack(void *user, const struct muster_ack *ack)
{
    const struct submission *s = user;
    const uint32_t merging = FEATURE_BIT(keys) | FEATURE_BIT(unique);
    char id[MUSTER_ID_TEXT_BYTES];
    if (ack->error == MUSTER_ECLOSED)
        return; /* the outcome is unknown: the job may still be stored */
    muster_id_format(ack->id, id);
    TRACE(world.running, "is told: %s %s %s", s->label,
          ack->error       ? "is refused:"
          : ack->duplicate ? "is a duplicate of"
                           : "is stored as",
          ack->error ? ack->text : id);
    ORACLE(on_submit_answer, world.running->number, buf_slice(&s->args), ack->error ? 0 : ack->id);
    bool is_new = !ack->error && !ack->duplicate;
    tally_used_features(is_new ? s->features & ~merging : ack->id ? s->features & merging : 0);
    world.tally.features[FEATURE_max_waiting] += ack->error == MUSTER_EQUEUE_FULL;
    world.tally.jobs += is_new;
    if (is_new)
        submits_on_ack(ack->id, s->batch);
}

static void report_job_end(void *user, const struct muster_end *end)
{
    enum job_state state;
    (void)user;
    if (job_state_parse(slice_str(end->state), &state) != 0)
        fail_seed("simulator", "a job ends as \"%s\"", end->state);
    TRACE(world.running, "is told: %s is %s", trace_job_name(end->id), end->state);
    world.tally.features[FEATURE_notify]++;
    ORACLE(on_end_reported, world.running->number, end->id, (uint8_t)state,
           slice_of(end->result, end->result_bytes));
    progress_count_useful(TRAFFIC_ANSWERS, end->result_bytes);
    progress_on_job_end(end->id, state);
    MODEL(on_done, &(struct done_row){.id = end->id, .state = (uint8_t)state});
}

/* Creates a submission whose args are one string: its label, followed by the seed's padding. */
static struct submission *submission_new(struct host *h)
{
    static char text[NAME_BYTES + PADDING_BYTES + LARGE_BYTES_MOST];
    uint32_t padding = world.plan.padding + random_padding(world.plan.large_args);
    struct submission *s = calloc_or_fail(sizeof *s);
    int length =
        snprintf(s->label, sizeof s->label, "j%" PRIu64 ".%u", h->process.number, ++h->submitted);
    memcpy(text, s->label, (size_t)length);
    memset(text + length, ' ', padding);
    buf_init(&s->args, 2 * sizeof text);
    wire_str(&s->args, slice_of(text, (size_t)length + padding));
    list_push_back(&h->submissions, &s->link);
    return s;
}

bool client_submit_job(struct process *p, struct new_job *job, uint32_t features, int batch)
{
    struct host *h = host_of(p);
    struct submission *s = submission_new(h);
    s->features = features;
    s->batch = batch;
    job->args = buf_slice(&s->args);
    job->nonblocking = true;
    job->user = s;
    job->on_ack = on_ack;
    job->on_end = features & FEATURE_BIT(notify) ? report_job_end : NULL;
    s->features &= ~FEATURE_BIT(notify);
    int error = client_submit(h->library.handle, job);
    if (error && error != MUSTER_EFULL)
        fail_seed("simulator", "the library refuses a job: %s", err_text(error));
    if (error)
        return false;
    TRACE(p, "submits %s", s->label);
    progress_count_useful(TRAFFIC_SUBMITS, job->args.len);
    ORACLE(on_submit, p->number, job->args);
    process_wake(p, world.now_ms);
    return true;
}

/* ---- requests ---- */

static void send_request(struct process *p, struct msg *request, struct request initial)
{
    struct host *h = host_of(p);
    if (h->request_count == REQUESTS_MOST)
        return;
    struct request *r = &h->requests[h->request_count++];
    *r = initial;
    if (client_ask(h->library.handle, request, 0, -1, &r->call) != 0)
        fail_seed("simulator", "the library refuses a %s", msg_type_name(request->type));
    process_wake(p, world.now_ms);
}

void client_send_request(struct process *p, struct msg *request, uint32_t features, reply_fn *then)
{
    send_request(p, request, (struct request){.features = features, .then = then});
}

void client_forward_http(struct process *p, struct msg *request, uint64_t number)
{
    send_request(p, request, (struct request){.http_number = number});
}

static void handle_finished_requests(struct host *h, bool gives_up)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < h->request_count; i++) {
        struct request r = h->requests[i];
        muster_reply_t *reply = NULL;
        if (!gives_up && r.call->state != CALL_DONE) {
            h->requests[kept++] = r;
            continue;
        }
        int error = client_take(h->library.handle, r.call, 0, &reply);
        if (reply)
            progress_count_useful(TRAFFIC_ANSWERS, reply->body.len);
        if (reply && r.http_number)
            http_on_answer(r.http_number, error, buf_slice(&reply->body));
        if (!error) {
            tally_used_features(r.features);
            if (r.then)
                r.then(reply);
        }
        muster_reply_destroy(&reply);
    }
    h->request_count = kept;
}

/* ---- the process ---- */

static uint64_t run_turn(struct process *p)
{
    uint64_t deadline_ms = library_run_until_asleep(&host_of(p)->library);
    handle_finished_requests(host_of(p), false);
    return deadline_ms;
}

static void start_client(struct process *p)
{
    struct host *h = host_of(p);
    h->submitted = 0;
    list_init(&h->submissions);
    library_create_client(&h->library);
}

/* The library sends GOODBYE as it is destroyed, unless a crash has closed its connection first. */
static void stop_client(struct process *p)
{
    struct host *h = host_of(p);
    handle_finished_requests(h, true);
    (void)muster_client_destroy(&h->library.handle);
    ORACLE(record_process_end, p->number);
    LIST_FOREACH_SAFE (it, &h->submissions) {
        struct submission *s = CONTAINER_OF(it, struct submission, link);
        buf_fini(&s->args);
        free(s);
    }
}

void clients_init(void)
{
    static const struct program program = {start_client, run_turn, stop_client};
    for (unsigned i = 0; i < world.plan.clients; i++) {
        world.clients[i] = world_add_process(&hosts[i].process, &program, "client", i + 1);
        process_start_after(world.clients[i], 0);
    }
}

bool client_has_requests(const struct process *p)
{
    return host_of(p)->request_count > 0;
}

bool client_is_idle(const struct process *p)
{
    const struct client *c = host_of(p)->library.inside;
    return p->number && !client_has_requests(p) && c->added == c->settled &&
           !c->routes[0].core.ends_awaited;
}
