/* store_exercise.c: reads from every table, and lets the real core work with the store. */
#include "tests/fuzz/store_exercise.h"

#include "broker/core/core.h"
#include "broker/core/jobs/jobs.h"
#include "broker/run/boot_schedules.h"
#include "broker/store/inner.h"
#include "tests/fuzz/fuzz.h"
#include "tests/lib/events.h"

#define ROWS      32 /* the number of rows that a read, or jobs that a worker, asks for */
#define TURNS_MAX 1000
#define DAY_MS    86400000ull
#define CLIENT    9 /* the client's route */

struct run {
    struct core *core;
    struct store *store;
    uint64_t start_ms, now_ms; /* the Unix time of the start; the time since then */
    bool stopped;              /* core or store have given up */
    struct result_text results[ROWS];
    uint32_t held;
};

static struct op *add_op(struct batch *b, enum op_type type)
{
    struct op *op = batch_op(b, type);
    CHECK(op);
    return op;
}

static void add_various_read_ops(struct batch *b)
{
    static const int states[] = {LIST_ANY, JOB_PARKED, JOB_COMPLETED, LIST_WITH_FAILURES};
    struct op *op;
    for (size_t i = 0; i < sizeof states / sizeof *states; i++) {
        op = add_op(b, OP_LIST);
        op->list.state = states[i];
        op->list.before = i % 2 ? UINT64_MAX : 0;
        op->list.limit = ROWS;
    }
    op = add_op(b, OP_PAGE);
    op->page.lane = 1;
    op->page.priority = PRIORITY_DEFAULT;
    op->page.max_rows = ROWS;
    op->page.max_bytes = UINT32_MAX;
    op = add_op(b, OP_MATCH);
    op->match.upto = UINT64_MAX;
    op->match.limit = ROWS;
    memset(add_op(b, OP_CLIENT)->client.session, 1, SESSION_ID_BYTES);
    op = add_op(b, OP_DONE);
    memset(op->done.session, 1, SESSION_ID_BYTES);
    op->done.limit = ROWS;
    op = add_op(b, OP_LEDGER);
    op->ledger.schedule = 1;
    op->ledger.before_ms = UINT64_MAX;
    op->ledger.limit = ROWS;
    op = add_op(b, OP_GROUPS);
    op->groups.queue = slice_str("q");
    op->groups.limit = ROWS;
    op = add_op(b, OP_BATCHES);
    op->batches.name = slice_str("b");
    op->batches.state = JOB_BATCH_STATE_COUNT;
    op->batches.limit = ROWS;
    op = add_op(b, OP_BATCH_RESULTS);
    op->batch_results.name = slice_str("b");
    op->batch_results.limit = ROWS;
    add_op(b, OP_BATCH_TOTALS);
}

/* Adds a request about a step. With `run` 0, the request is a signal. */
static void add_step_request_op(struct batch *b, enum op_type type, uint64_t id, uint32_t run)
{
    struct step_request *request = batch_alloc(b, sizeof *request);
    CHECK(request);
    *request = (struct step_request){.id = id,
                                     .run = run,
                                     .name = slice_str(run ? "new" : "c"),
                                     .value = slice_str("1"),
                                     .type = run ? STEP_RUN : STEP_WAIT,
                                     .state = STEP_DONE,
                                     .max_bytes = STEPS_MAX_BYTES,
                                     .timeout_ms = STEP_NO_TIMEOUT};
    struct op *op = add_op(b, type);
    op->step.request = request;
    op->step.known = true;
}

/* An error must come with a message, and must not be lack of memory: that would mean that a damaged
 * length in the store was trusted. */
static bool is_ok_else_check_error(int error, const char *why)
{
    CHECK(!error || (error != MUSTER_ENOMEM && *why));
    return !error;
}

static void check_all_jobs_have_state(const struct record *jobs, uint32_t count,
                                      enum job_state state)
{
    for (uint32_t i = 0; i < count; i++)
        CHECK(jobs[i].head.state == state);
}

/* Commits the batch, and checks that the jobs it has read have the state that the core relies
 * on. */
static bool commit_and_check_job_states(struct store *store, struct batch *batch)
{
    char why[STORE_WHY_BYTES] = "";
    if (!is_ok_else_check_error(store_commit(store, &batch, 1, why, sizeof why), why))
        return false;
    for (const struct op *op = batch->ops; op && op < batch->ops + batch->op_count; op++) {
        if (op->type == OP_PAGE)
            check_all_jobs_have_state(op->page.records, op->page.count, JOB_READY);
        else if (op->type == OP_DUE)
            check_all_jobs_have_state(op->due.records, op->due.count, JOB_SCHEDULED);
    }
    return true;
}

/* Reads the steps of the first jobs that are listed, as GET and as their runs do. Then each run
 * writes a step, and each job gets a signal. */
static bool exercise_steps(struct store *store, const struct batch *reads)
{
    const struct op *list = reads->ops;
    struct batch *b = batch_new();
    b->wall_ms = reads->wall_ms;
    for (uint32_t i = 0; i < list->list.count; i++) {
        const struct job_view *job = &list->list.views[i];
        if (job->head.state != JOB_COMPLETED && !(job->head.flags & JOB_STEPS))
            continue;
        struct op *op = add_op(b, OP_JOBS);
        op->jobs.ids = &job->id;
        op->jobs.count = 1;
        op->jobs.with_steps = true;
        add_step_request_op(b, OP_STEPS, job->id, job->head.run);
        add_step_request_op(b, OP_STEP, job->id, job->head.run);
        add_step_request_op(b, OP_STEP, job->id, 0);
    }
    bool worked = commit_and_check_job_states(store, b);
    batch_free(b);
    return worked;
}

static void accept_jobs_and_prepare_results(struct run *r, const struct action *a)
{
    static const uint8_t outcomes[] = {OUTCOME_COMPLETED, OUTCOME_FAILED, OUTCOME_PARKED};
    for (uint32_t i = 0; i < a->jobs.count && r->held < ROWS; i++, r->held++) {
        const struct job_head *head = &a->jobs.jobs[i]->head;
        r->results[r->held] = (struct result_text){
            .id = head->id, .run = head->run, .outcome = outcomes[r->held % 3], .code = "E"};
    }
    core_sent(r->core, a, true);
}

/* Gives the event to the core, commits the batch that it seals, and so on until it rests. */
static void step_until_idle(struct run *r, struct event event)
{
    for (unsigned turns = 0; !r->stopped; turns++) {
        struct batch *sealed = NULL;
        uint32_t count;
        CHECK(turns < TURNS_MAX);
        event.now_ms = r->now_ms;
        event.wall_ms = r->start_ms + r->now_ms;
        core_step(r->core, &event);
        for (uint32_t i = 0; core_actions(r->core, &count), i < count; i++) {
            const struct action a = core_actions(r->core, &count)[i];
            r->stopped |= a.type == ACT_FATAL;
            if (a.type == ACT_STORE)
                sealed = a.batch;
            else if (a.type == ACT_JOBS)
                accept_jobs_and_prepare_results(r, &a);
        }
        r->stopped |= sealed && !commit_and_check_job_states(r->store, sealed);
        if (!sealed && !core_wants_turn(r->core))
            return;
        event = (struct event){.type = sealed ? EV_STORED : EV_TURN, .stored.batch = sealed};
    }
}

static void step_and_release_event(struct run *r, struct event event)
{
    step_until_idle(r, event);
    event_release(&event);
}

/* A new worker takes jobs, and answers in several ways. */
static void simulate_worker_round(struct run *r, uint8_t number)
{
    const uint8_t session[SESSION_ID_BYTES] = {number};
    const struct slice queue = slice_str("q"), kind = slice_str("*");
    const struct hello_text hello = {.session = session,
                                     .number = 1,
                                     .results_next = 1,
                                     .parts = 1,
                                     .slots = ROWS,
                                     .name = "w",
                                     .queues = &queue,
                                     .kinds = &kind,
                                     .queue_count = 1,
                                     .kind_count = 1};
    r->held = 0;
    step_and_release_event(r, event_hello(number, &hello));
    step_until_idle(
        r,
        (struct event){.type = EV_CREDIT, .route = number, .credit = {.hello = 1, .credit = ROWS}});
    if (r->held)
        step_and_release_event(r, event_results(number, 1, 1, r->results, r->held));
}

/* A day passes after each round of work: jobs fall due, and old rows are deleted. */
static bool exercise_core_for_two_days(struct store *store, const struct boot *boot,
                                       uint64_t start_ms)
{
    static const uint8_t session[SESSION_ID_BYTES] = "client";
    struct run r = {core_new(&CORE_OPTIONS_DEFAULT), store, start_ms, .now_ms = 1};
    step_until_idle(&r, (struct event){.type = EV_BOOT, .boot.boot = boot});
    for (uint8_t round = 1; round <= 2; round++) {
        simulate_worker_round(&r, round);
        r.now_ms += DAY_MS;
        step_until_idle(&r, (struct event){.type = EV_TICK});
    }
    step_until_idle(&r, (struct event){.type = EV_CLIENT_HELLO,
                                       .route = CLIENT,
                                       .client_hello = {.session = session, .number = 1}});
    step_until_idle(&r, (struct event){.type = EV_PARKED,
                                       .route = CLIENT,
                                       .request = 1,
                                       .parked = {.action = PARKED_RETRY, .all = true}});
    step_until_idle(
        &r, (struct event){
                .type = EV_CANCEL_ALL, .route = CLIENT, .request = 2, .cancel_all.state = -1});
    core_destroy(&r.core);
    return !r.stopped;
}

bool store_exercise(struct engine *engine, const struct store_options *options)
{
    struct store *store;
    struct boot boot = {0};
    struct schedule_def *defs = NULL;
    char why[STORE_WHY_BYTES] = "";
    if (!is_ok_else_check_error(store_open_engine(&store, engine, options, why, sizeof why), why))
        return false;
    struct batch *reads = batch_new();
    reads->wall_ms = options->now_ms;
    add_various_read_ops(reads);
    bool worked = is_ok_else_check_error(store_boot(store, &boot, why, sizeof why), why) &&
                  is_ok_else_check_error(boot_schedules_read(&boot, &defs, why, sizeof why), why) &&
                  commit_and_check_job_states(store, reads) && exercise_steps(store, reads) &&
                  exercise_core_for_two_days(store, &boot, options->now_ms);
    batch_free(reads);
    free(defs);
    boot_free(&boot);
    store_close(&store);
    return worked;
}
