/* progress.c: counts carried and useful bytes, and runs the load of a seed with slow links. */
#include "tests/sim/slow/progress.h"

#include <inttypes.h>

#include "proto/wire/wire.h"
#include "tests/sim/client.h"
#include "tests/sim/slow/bandwidth.h"
#include "tests/sim/trace.h"

#define PROMISE "work continues on slow links: "

#define HEADER_BYTES       200 /* what a frame may need besides the args or the result */
#define WASTE_PERCENT      25
#define FIRST_WINDOW_BYTES 65536 /* sent to a worker before the broker knows its link */
#define LOAD_LEASES        8     /* the load keeps the slowest link busy for about so long */
#define LOAD_BYTES_MOST    1500000
#define LOAD_JOBS_LEAST    3
#define LOAD_JOBS_MOST     80
#define LOAD_JOB_MS        3 /* short, so that workers prefetch many jobs */

static struct {
    uint64_t carried[TRAFFIC_KINDS], useful[TRAFFIC_KINDS];
    uint64_t completed, last_id; /* of the load */
    bool answered;
} seen;

void progress_init(void)
{
    memset(&seen, 0, sizeof seen);
}

/* ---- bytes ---- */

void progress_count_carried(enum msg_type type, uint64_t bytes)
{
    if (type == MSG_SUBMIT)
        seen.carried[TRAFFIC_SUBMITS] += bytes;
    else if (type == MSG_JOBS)
        seen.carried[TRAFFIC_JOBS] += bytes;
    else if (type == MSG_RESULTS)
        seen.carried[TRAFFIC_RESULTS] += bytes;
    else if (type == MSG_DONE || type == MSG_REPLY)
        seen.carried[TRAFFIC_ANSWERS] += bytes;
}

void progress_count_useful(enum traffic kind, uint64_t bytes)
{
    seen.useful[kind] += bytes + HEADER_BYTES;
}

void progress_begin_calm(void)
{
    memset(seen.carried, 0, sizeof seen.carried);
}

static uint64_t allowed_bytes(enum traffic kind)
{
    uint64_t bytes = seen.useful[kind] * (100 + WASTE_PERCENT) / 100;
    return kind == TRAFFIC_JOBS ? bytes + (uint64_t)world.plan.workers * FIRST_WINDOW_BYTES : bytes;
}

void progress_check_waste(void)
{
    static const char *const names[TRAFFIC_KINDS] = {"submits", "jobs", "results", "answers"};
    for (enum traffic kind = 0; kind < TRAFFIC_KINDS; kind++)
        if (seen.carried[kind] > allowed_bytes(kind))
            fail_seed("simulator",
                      PROMISE "at %" PRIu64 " ms, %" PRIu64
                              " bytes of %s were carried, and %" PRIu64 " were useful",
                      world.now_ms, seen.carried[kind], names[kind], seen.useful[kind]);
}

/* ---- the load ---- */

void progress_on_disconnect(const struct process *peer)
{
    if (world.under_load)
        fail_seed("simulator", PROMISE "at %" PRIu64 " ms, %s disconnects without a fault",
                  world.now_ms, peer->name);
}

void progress_on_job_end(uint64_t id, enum job_state state)
{
    if (!world.under_load)
        return;
    if (state != JOB_COMPLETED)
        fail_seed("simulator", PROMISE "job %s is %s without a fault", trace_job_name(id),
                  job_state_name(state));
    seen.completed++;
    seen.last_id = id;
}

static uint64_t load_job_count(void)
{
    const struct seed_plan *p = &world.plan;
    uint64_t bytes = LOAD_LEASES * p->lease_ms / p->pace_ms * p->bytes_per_pace;
    uint64_t largest = p->large_args > p->large_results ? p->large_args : p->large_results;
    return min_u64(LOAD_JOBS_LEAST + min_u64(bytes, LOAD_BYTES_MOST) / largest, LOAD_JOBS_MOST);
}

/* The job ends well within its run_timeout, however long it and its result travel. Returns false if
 * the library has no room. */
static bool submit_load_job(struct process *client)
{
    struct new_job job = {.kind = kind_names[0], .options = job_options_none};
    char why[JOB_OPTION_WHY_SIZE];
    if (job_option_set(&job.options, JOB_OPTION_queue, queue_names[0], why) != 0 ||
        job_option_set(&job.options, JOB_OPTION_run_timeout, "1s", why) != 0 ||
        job_option_set(&job.options, JOB_OPTION_max_attempts, "1", why) != 0)
        fail_seed("simulator", "an option of the load is not valid: %s", why);
    struct process *before = process_switch_to(client);
    bool accepted = client_submit_job(client, &job, FEATURE_BIT(notify), NO_NAME);
    process_switch_to(before);
    return accepted;
}

static void on_answer(const muster_reply_t *reply)
{
    (void)reply;
    seen.answered = true;
}

static void ask_for_last_job(struct process *client)
{
    uint8_t ids[8];
    column_put_u64(ids, 0, seen.last_id);
    struct msg m = {.type = MSG_GET, .get = {.ids = slice_of(ids, sizeof ids)}};
    struct process *before = process_switch_to(client);
    client_send_request(client, &m, 0, on_answer);
    process_switch_to(before);
}

/* Lets a moment pass, unless the load is overdue. All links may be idle for a round trip per job.
 * They may be busy for twice as long as the slowest needs to carry all args and results to the
 * broker and from it. */
static void advance_load(uint64_t jobs)
{
    const struct seed_plan *p = &world.plan;
    uint64_t bytes = 2 * (jobs + 1) * (p->large_args + p->large_results + 2 * HEADER_BYTES);
    uint64_t busy_ms = min_u64(bandwidth_busy_ms(), 2 * bytes * p->pace_ms / p->bytes_per_pace);
    uint64_t idle_ms = 2 * p->lease_ms + jobs * 2 * (p->network_ms + p->commit_ms + LOAD_JOB_MS);
    if (world.now_ms > busy_ms + idle_ms) {
        progress_check_waste();
        fail_seed("simulator",
                  PROMISE "at %" PRIu64 " ms, %" PRIu64 " of %" PRIu64
                          " jobs have completed, and a client still waits",
                  world.now_ms, seen.completed, jobs);
    }
    world_run_until(world.now_ms + LOAD_JOB_MS);
}

static void run_and_check_jobs(uint64_t jobs)
{
    for (uint64_t i = 0; i < jobs; i++)
        while (!submit_load_job(world.clients[random_index(world.plan.clients)]))
            advance_load(jobs);
    while (seen.completed < jobs)
        advance_load(jobs);
    ask_for_last_job(world.clients[0]);
    while (!seen.answered)
        advance_load(jobs);
    if (world.tally.runs != jobs)
        fail_seed("simulator", PROMISE "%" PRIu64 " jobs took %" PRIu64 " runs without a fault",
                  jobs, world.tally.runs);
    progress_check_waste();
}

void progress_run_load(void)
{
    const struct seed_plan plan = world.plan;
    world.plan.features &= ~FEATURE_BIT(steps);
    world.plan.job_ms = LOAD_JOB_MS;
    world.calm = world.under_load = true;
    world_run_until(world.plan.pace_ms);
    run_and_check_jobs(load_job_count());
    TRACE(world.broker, "--- the load is done ---");
    world.calm = world.under_load = false;
    world.plan = plan;
}
