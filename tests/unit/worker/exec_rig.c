/* exec_rig.c: a supervisor and a pool of one. */
#include "tests/unit/worker/exec_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include "proto/base/os/clock.h"
#include "worker/lib/handler/run.h"

#define DEADLINE_MS 30000u

static void run(struct job *job)
{
    exec_run(run_of(job), (void *)(uintptr_t)job->lane->handler);
    run_conclude(job);
}

static void on_orphaned(void *user)
{
    ((struct exec_rig *)user)->orphaned++;
}

static void on_log(void *user, bool trouble, const char *text)
{
    struct exec_rig *r = user;
    size_t len = strlen(r->log);

    snprintf(r->log + len, sizeof r->log - len, "%s%s\n", trouble ? "! " : "", text);
}

static bool is_stopping(void *user)
{
    (void)user;
    return false;
}

void exec_rig_init(struct exec_rig *r, const char *const *commands, size_t count)
{
    memset(r, 0, sizeof *r);
    r->count = count;
    assert_true(count <= sizeof r->commands / sizeof *r->commands);
    assert_int_equal(supervisor_start(commands, count, &r->supervisor), 0);
    r->host =
        (struct command_host){&r->supervisor, {300, 300, 300}, on_log, on_orphaned, is_stopping, r};
    for (size_t i = 0; i < count; i++)
        r->commands[i] = (struct command){.host = &r->host,
                                          .option = "--exec",
                                          .kind = "email.send",
                                          .text = commands[i],
                                          .number = i};
    assert_int_equal(pool_new(1, run, &r->pool), 0);
}

void exec_rig_fini(struct exec_rig *r)
{
    r->pool->ops->free(r->pool);
    if (r->bundle)
        job_bundle_free(r->bundle);
    supervisor_stop(&r->supervisor);
}

struct job *exec_rig_start(struct exec_rig *r, size_t index, struct slice args, uint32_t timeout_ms)
{
    static const struct slice queue = {(const uint8_t *)"mail", 4};
    static const uint32_t first = 1; /* its bundle keeps the column */
    static const struct slice kind = {(const uint8_t *)"email.send", 10};
    uint32_t length = (uint32_t)args.len, attempt = 3;
    struct msg_jobs m = {.count = 1,
                         .first_id = (uint64_t)77 << 8,
                         .queues = {.items = &queue, .count = 1},
                         .kinds = {.items = &kind, .count = 1},
                         .attempts = slice_of(&attempt, 4),
                         .run_timeouts_ms = slice_of(&timeout_ms, 4),
                         .arg_lengths = slice_of(&length, 4),
                         .args = args};

    if (r->schedule.len) {
        m.schedules = (struct strs){.items = &r->schedule, .count = 1};
        m.schedule_of = slice_of(&first, 4);
        m.nominals_ms = slice_of(&r->nominal_ms, 8);
    }
    if (r->bundle)
        job_bundle_free(r->bundle);
    r->bundle = job_bundle_new(&m, 0);
    assert_non_null(r->bundle);
    r->bundle->lease_ends_us = UINT64_MAX;
    r->bundle->result_max = MAX_PAYLOAD_DEFAULT;
    r->bundle->lanes[0].handler = &r->commands[index];
    r->pool->ops->submit(r->pool, r->bundle);
    return &r->bundle->jobs[0];
}

void exec_rig_wait(struct exec_rig *r, struct job *job)
{
    uint64_t until = clock_ms() + DEADLINE_MS;

    for (;;) {
        uint64_t expire = r->pool->ops->expire(r->pool, clock_us()), now = clock_us();
        uint64_t wait = expire <= now ? 0 : (expire - now) / 1000 + 1;
        struct pollfd p = {r->pool->fd, POLLIN, 0};

        assert_true(clock_ms() < until);
        poll(&p, 1, (int)(wait < DEADLINE_MS ? wait : DEADLINE_MS));
        struct job *back = r->pool->ops->take(r->pool, p.revents != 0);
        if (back) {
            assert_ptr_equal(back, job);
            return;
        }
    }
}

struct job *exec_rig_run(struct exec_rig *r, size_t index)
{
    struct job *job = exec_rig_start(r, index, slice_of("\x80", 1), 60000);

    exec_rig_wait(r, job);
    return job;
}

void exec_rig_stop(struct exec_rig *r, struct job *job, enum job_stop why)
{
    assert_true(job_ask_stop(job, why));
    (r->pool->ops->stop)(r->pool, job); /* cmocka 2 has a macro stop() */
}

void exec_rig_end_idle(const struct exec_rig *r)
{
    struct reaper_ends ends;

    while (idle_reapers_pop(r->supervisor.reapers, &ends))
        reaper_close_fds(&ends);
}

pid_t noted_pid(const char *dir, const char *name)
{
    uint64_t until = clock_ms() + DEADLINE_MS;
    char path[128];
    long pid = 0;

    snprintf(path, sizeof path, "%s/%s", dir, name);
    while (pid <= 0) {
        FILE *f = fopen(path, "r");
        assert_true(clock_ms() < until);
        if (f && fscanf(f, "%ld", &pid) != 1)
            pid = 0;
        if (f)
            fclose(f);
    }
    unlink(path);
    return (pid_t)pid;
}

void expect_gone(pid_t pid)
{
    uint64_t until = clock_ms() + DEADLINE_MS;

    while (kill(pid, 0) == 0 || errno != ESRCH)
        assert_true(clock_ms() < until);
}
