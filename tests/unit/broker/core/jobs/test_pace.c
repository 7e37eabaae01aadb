/* A burst of due jobs on different disks, in virtual time: others wait briefly, and the burst does
 * not crawl. In a mass failure, neighboring jobs share their jitter. */

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/core/state.h"
#include "proto/base/compare.h"
#include "tests/unit/broker/core/crowd.h"

#define JOBS     30000
#define DELAY_MS 5000

struct disk {
    uint64_t sync_ms;  /* each commit has two */
    uint64_t job_us;   /* for the pages of a job */
    uint64_t saved_ms; /* of that work, a cloud volume does so much at once */
    uint64_t stall_ms; /* the next commit takes so much longer */
    uint64_t other_mb; /* of submits in each commit; each takes 100 ms */
};

static struct crowd crowd;

static uint64_t updates_in(const struct batch *b)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < b->op_count; i++)
        count += b->ops[i].type == OP_UPDATE;
    return count;
}

/* Commits the next batch at this disk's speed. Returns the number of jobs in it. */
static uint64_t commit_next(struct disk *disk)
{
    uint64_t jobs = updates_in(crowd.h.queued[0]);
    uint64_t work_ms = jobs * disk->job_us / 1000, free_ms = min_u64(work_ms, disk->saved_ms);
    uint64_t ms = 2 * disk->sync_ms + work_ms - free_ms + disk->stall_ms + 100 * disk->other_mb;
    disk->saved_ms -= free_ms;
    disk->stall_ms = 0;
    harness_advance(&crowd.h, ms, false);
    harness_commit(&crowd.h, 1);
    crowd.h.durable[0]->commit_us = ms * 1000;
    crowd.h.durable[0]->commit_bytes += disk->other_mb << 20;
    assert_true(harness_deliver(&crowd.h));
    harness_turn(&crowd.h);
    return jobs;
}

struct burst {
    uint64_t took_ms;
    uint64_t longest_wait_ms; /* of a submit: for the batches in flight, and for its own */
};

/* The jobs are submitted while commits take no time, so the core knows nothing about the disk. */
static struct burst run_burst(struct disk disk)
{
    struct burst burst = {0};
    uint64_t ended_ms[IN_FLIGHT_MAX + 1];
    for (uint32_t i = 0; i < JOBS / 500; i++)
        crowd_submit(&crowd, "a", 500, 1000, DELAY_MS);
    harness_advance(&crowd.h, DELAY_MS, false);
    uint64_t begun_ms = crowd.h.now_ms;
    for (size_t i = 0; i <= IN_FLIGHT_MAX; i++)
        ended_ms[i] = begun_ms;
    for (uint64_t ready = 0, commits = 0; ready < JOBS; commits++) {
        assert_int_not_equal(crowd.h.queued_count, 0);
        ready += commit_next(&disk);
        uint64_t *before_ms = &ended_ms[commits % (IN_FLIGHT_MAX + 1)];
        burst.longest_wait_ms = max_u64(burst.longest_wait_ms, crowd.h.now_ms - *before_ms);
        *before_ms = crowd.h.now_ms;
    }
    burst.took_ms = crowd.h.now_ms - begun_ms;
    harness_settle(&crowd.h);
    return burst;
}

static int start(void **unused)
{
    (void)unused;
    crowd_start(&crowd, &CORE_OPTIONS_DEFAULT);
    return 0;
}

static int tear_down(void **unused)
{
    (void)unused;
    crowd_stop(&crowd);
    return 0;
}

static void submits_wait_briefly_on_a_cloud_volume_even_after_a_quick_burst(void **unused)
{
    (void)unused;
    struct burst quick = run_burst((struct disk){.sync_ms = 1, .job_us = 10});
    assert_in_range(quick.took_ms, 0, JOBS * 10 / 1000 * 5 / 4);
    struct burst slow = run_burst((struct disk){.sync_ms = 1, .job_us = 330, .saved_ms = 1000});
    assert_in_range(slow.longest_wait_ms, 0, 750);
    assert_in_range(slow.took_ms, 0, JOBS * 330 / 1000);
}

static void one_slow_commit_is_not_taken_for_slow_syncs(void **unused)
{
    (void)unused;
    struct burst burst = run_burst((struct disk){.sync_ms = 1, .job_us = 330, .stall_ms = 500});
    assert_in_range(burst.longest_wait_ms, 0, 1000);
}

static void due_jobs_get_their_share_beside_bulk_submits(void **unused)
{
    (void)unused;
    struct burst burst = run_burst((struct disk){.sync_ms = 1, .job_us = 10, .other_mb = 8});
    assert_in_range(JOBS * 1000ull / burst.took_ms, 1000, JOBS);
}

static void slow_syncs_get_large_commits(void **unused)
{
    (void)unused;
    assert_in_range(run_burst((struct disk){.sync_ms = 200, .job_us = 10}).took_ms, 0, 10 * 400);
}

/* Otherwise, a worker could start the first ones before a later one with a higher priority. */
static void a_hundred_jobs_become_ready_together(void **unused)
{
    (void)unused;
    crowd_submit(&crowd, "a", 100, 1000, DELAY_MS);
    harness_advance(&crowd.h, DELAY_MS, false);
    assert_int_equal(commit_next(&(struct disk){.sync_ms = 1}), 100);
}

/* ---- jitter ---- */

static uint64_t last_delay_ms, delays;

static void count_delays(const struct batch *b)
{
    for (const struct op *op = b->ops; op < b->ops + b->op_count; op++) {
        if (op->type != OP_UPDATE)
            continue;
        delays += op->update.head.delay_ms != last_delay_ms;
        last_delay_ms = op->update.head.delay_ms;
    }
}

/* Returns how many of the jobs got another delay than the one before them. */
static uint64_t fail_jobs(uint32_t count)
{
    crowd_submit(&crowd, "a", count, 10, 0);
    assert_int_equal(crowd.held_count, count);
    delays = 0;
    crowd_end(&crowd, count, OUTCOME_FAILED);
    return delays;
}

static void jitter_is_shared_only_in_a_mass_failure(void **unused)
{
    (void)unused;
    crowd.on_committed = count_delays;
    crowd_hello(&crowd, 500, 10000);
    assert_in_range(fail_jobs(500), 490, 500);
    assert_in_range(fail_jobs(500), 490, 500);
    assert_in_range(fail_jobs(500), 30, 33);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            submits_wait_briefly_on_a_cloud_volume_even_after_a_quick_burst, start, tear_down),
        cmocka_unit_test_setup_teardown(one_slow_commit_is_not_taken_for_slow_syncs, start,
                                        tear_down),
        cmocka_unit_test_setup_teardown(due_jobs_get_their_share_beside_bulk_submits, start,
                                        tear_down),
        cmocka_unit_test_setup_teardown(slow_syncs_get_large_commits, start, tear_down),
        cmocka_unit_test_setup_teardown(a_hundred_jobs_become_ready_together, start, tear_down),
        cmocka_unit_test_setup_teardown(jitter_is_shared_only_in_a_mass_failure, start, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
