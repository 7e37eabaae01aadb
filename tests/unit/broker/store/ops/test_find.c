/* test_find.c: lists of jobs that have words, that fail, or that have ended in a span of time. */
#include "proto/base/rng.h"
#include "tests/unit/broker/store/fixture.h"

/* Commits a search, and returns its page: by falling ID if `newest`, otherwise by rising ID. */
static struct op commit_search(struct fixture *fx, const struct job_search *search, uint64_t place,
                               bool newest)
{
    struct op *op = fx_op(fx, OP_LIST);
    op->list.state = LIST_ANY;
    op->list.after = newest ? 0 : place;
    op->list.before = newest ? place : 0;
    op->list.limit = 100;
    op->list.search = *search;
    fx_commit(fx);
    return fx_take(op);
}

/* Checks that the search finds exactly `ids`, in both directions. */
static void expect_found(struct fixture *fx, const struct job_search *search, const uint64_t *ids,
                         uint32_t count)
{
    for (int newest = 0; newest < 2; newest++) {
        struct op op = commit_search(fx, search, newest ? UINT64_MAX : 0, newest);
        assert_int_equal(op.list.count, count);
        assert_false(op.list.more);
        for (uint32_t i = 0; i < count; i++)
            assert_int_equal(op.list.views[i].id, ids[newest ? count - 1 - i : i]);
        blob_unref(op.memory);
    }
}

static void expect_found_by_words(struct fixture *fx, const char *words, const uint64_t *ids,
                                  uint32_t count)
{
    expect_found(fx, &(struct job_search){.text = slice_str(words)}, ids, count);
}

/* Args that are one msgpack string. Its length includes the job's number, which fx_submit()
 * appends. */
#define ARGS(length, text) length text

static uint64_t submit_job(struct fixture *fx, uint32_t lane, const char *args)
{
    return fx_submit(fx, lane, 1, args)->submit.first_id;
}

static void park_job(struct fixture *fx, uint64_t id, uint64_t at_ms, const char *message)
{
    struct job_head head = fx_failed_head(fx, id, JOB_PARKED);
    struct attempt *a = batch_alloc(fx->b, sizeof *a);
    *a = (struct attempt){.number = 1,
                          .run = 1,
                          .outcome = ATTEMPT_FAILED,
                          .exit_status = 1,
                          .started_ms = at_ms,
                          .ended_ms = at_ms,
                          .code = slice_str("exit_1"),
                          .message = slice_str(message)};
    head.attempts = 1;
    head.due_ms = at_ms;
    fx_update(fx, &head)->update.attempt = a;
}

static void jobs_are_found_by_words(void **state)
{
    struct fixture *fx = *state;
    struct store_options options = fx->options;
    options.retain_args = 100;
    fx_reopen_with(fx, &options);
    fx_lane(fx, 1, "default", "mail.send");
    fx_lane(fx, 2, "ada", "report");
    uint64_t waits = submit_job(fx, 1, ARGS("\xa5", "Ada-"));
    uint64_t parked = submit_job(fx, 1, ARGS("\xa5", "bob-"));
    uint64_t plain = submit_job(fx, 2, ARGS("\xa5", "bob-"));
    uint64_t kept = submit_job(fx, 1, ARGS("\xa5", "ada-"));
    uint64_t failed = submit_job(fx, 1, ARGS("\xa5", "eve-"));
    park_job(fx, parked, fx->wall_ms, "Connection refused by ada");
    fx_end(fx, kept, 1, JOB_COMPLETED)->result = slice_str("\xa4sent");
    struct end_row *end = fx_end(fx, failed, 1, JOB_CANCELLED);
    end->code = slice_str("timeout");
    end->message = slice_str("Ada does not answer");
    fx_commit(fx);
    fx_reopen(fx);
    expect_found_by_words(fx, "ada", (uint64_t[]){waits, parked, kept, failed}, 4);
    expect_found_by_words(fx, "ADA refused", &parked, 1);
    expect_found_by_words(fx, "exit_1", &parked, 1);
    expect_found_by_words(fx, "timeout answer eve", &failed, 1);
    expect_found_by_words(fx, "sent ada-0", &kept, 1);
    expect_found_by_words(fx, "port", &plain, 1);
    expect_found_by_words(fx, "bob-1", NULL, 0);
    expect_found(fx, &(struct job_search){.text = slice_str("ada"), .no_values = true},
                 (uint64_t[]){parked, failed}, 2);
    expect_found(fx, &(struct job_search){.text = slice_str("sent"), .no_values = true}, NULL, 0);
    expect_found_by_words(fx, " ", (uint64_t[]){waits, parked, plain, kept, failed}, 5);
}

static void jobs_are_found_by_when_they_ended(void **state)
{
    struct fixture *fx = *state;
    uint64_t ids[6], from = fx->wall_ms;
    fx_lane(fx, 1, "default", "mail");
    for (int i = 0; i < 6; i++)
        ids[i] = submit_job(fx, 1, "");
    fx_commit(fx);
    for (int i = 0; i < 5; i++) { /* one a minute, the last submitted first; ids[0] waits */
        fx->wall_ms = from + (uint64_t)i * 60000;
        if (i == 2)
            park_job(fx, ids[5 - i], fx->wall_ms, "");
        else
            (void)fx_end(fx, ids[5 - i], 1, JOB_COMPLETED);
        fx_commit(fx);
    }
    expect_found(fx, &(struct job_search){.ended = true}, ids + 1, 5);
    expect_found(fx, &(struct job_search){.ended = true, .since_ms = from + 60000}, ids + 1, 4);
    expect_found(
        fx,
        &(struct job_search){.ended = true, .since_ms = from + 60000, .until_ms = from + 180000},
        ids + 3, 2);
    expect_found(fx, &(struct job_search){.ended = true, .since_ms = from + 240001}, NULL, 0);
    expect_found(fx, &(struct job_search){.since_ms = from + 240001}, NULL, 0);
    expect_found(fx, &(struct job_search){.until_ms = from}, NULL, 0);
    expect_found(fx, &(struct job_search){.since_ms = from, .until_ms = UINT64_MAX}, ids, 6);
}

/* The search finds nothing. Each call examines a bounded part, limited by the number of small jobs
 * or the size of large ones, and returns where the next call goes on. */
static void each_call_of_a_search_examines_a_bounded_part(void **state)
{
    struct fixture *fx = *state;
    char large[40000];
    memset(large, 'x', sizeof large);
    memcpy(large, "\xda\x9c\x40", 3); /* 40000 bytes; the number at the end is beyond them */
    large[sizeof large - 1] = '\0';
    fx_lane(fx, 1, "default", "mail");
    (void)fx_submit(fx, 1, 300, large);
    fx_commit(fx);
    for (int i = 0; i < 30; i++) {
        uint64_t first = fx_submit(fx, 1, 1000, "")->submit.first_id;
        for (uint64_t n = 0; n < 1000; n++)
            fx_end(fx, first + n * 256, 1, JOB_COMPLETED);
        fx_commit(fx);
    }
    const struct job_search search = {.text = slice_str("nothing")};
    for (int newest = 0; newest < 2; newest++) {
        uint64_t place = newest ? UINT64_MAX : 0;
        int calls = 0;
        for (bool more = true; more; calls++) {
            struct op op = commit_search(fx, &search, place, newest);
            assert_int_equal(op.list.count, 0);
            assert_true(!op.list.more || (newest ? op.list.last < place : op.list.last > place));
            place = op.list.last;
            more = op.list.more;
            blob_unref(op.memory);
        }
        assert_in_range(calls, 14, 17); /* 12 MB, and 30,000 */
    }
}

static void add_failed_attempt(struct fixture *fx, uint64_t id, uint8_t state, uint32_t failures,
                               uint64_t at_ms)
{
    struct job_head head = fx_failed_head(fx, id, state);
    head.failures = failures;
    head.attempts = 1;
    struct op *op = fx_update(fx, &head);
    struct attempt *a = batch_alloc(fx->b, sizeof *a);
    *a = (struct attempt){.number = 1, .run = 1, .outcome = ATTEMPT_FAILED, .ended_ms = at_ms};
    op->update.attempt = a;
    op->update.cause = CAUSE_FAILED;
}

static void failing_jobs_are_found_by_failures_and_time(void **state)
{
    struct fixture *fx = *state;
    uint64_t ids[4];
    fx_lane(fx, 1, "default", "mail");
    for (int i = 0; i < 4; i++)
        ids[i] = submit_job(fx, 1, ARGS("\xa1", "a"));
    expect_found(fx, &(struct job_search){.failing = 1}, NULL, 0);
    add_failed_attempt(fx, ids[0], JOB_SCHEDULED, 1, fx->wall_ms + 1000);
    add_failed_attempt(fx, ids[1], JOB_READY, 3, fx->wall_ms + 2000);
    add_failed_attempt(fx, ids[2], JOB_PARKED, 3, fx->wall_ms + 2000);
    expect_found(fx, &(struct job_search){.failing = 1}, ids, 2);
    expect_found(fx, &(struct job_search){.failing = 3}, ids + 1, 1);
    expect_found(fx, &(struct job_search){.failing = 1, .since_ms = fx->wall_ms + 2000}, ids + 1,
                 1);
    expect_found(fx, &(struct job_search){.failing = 1, .until_ms = fx->wall_ms + 2000}, ids, 1);
    fx_reopen(fx);
    expect_found(fx, &(struct job_search){.failing = 1}, ids, 2);
}

/* ---- few among many ---- */

#define MANY 3000

static const struct engine_type *uncounted;
static uint32_t jobs_read;

static int get_counting_job_reads(struct engine *e, enum table table, struct slice key,
                                  struct slice *ret)
{
    jobs_read += table == TABLE_JOB;
    return uncounted->get(e, table, key, ret);
}

/* Checks that the first page, newest first, is complete, and that the store has read only a small
 * part of the MANY jobs for it. */
static void expect_search_reads_few_jobs(struct fixture *fx, int state, struct job_search search,
                                         uint32_t count)
{
    struct engine_type counting = *(uncounted = fx->engine->type);
    counting.get = get_counting_job_reads;
    struct op *op = fx_op(fx, OP_LIST);
    op->list.state = state;
    op->list.before = UINT64_MAX;
    op->list.limit = 100;
    op->list.search = search;
    jobs_read = 0;
    fx->engine->type = &counting;
    fx_commit(fx);
    fx->engine->type = uncounted;
    assert_int_equal(op->list.count, count);
    assert_false(op->list.more);
    assert_in_range(jobs_read, count, MANY / 10);
}

static uint64_t submit_scheduled(struct fixture *fx, uint32_t lane, uint32_t count)
{
    struct op *op = fx_submit(fx, lane, count, "");
    op->submit.state = JOB_SCHEDULED;
    op->submit.due_ms += 3600000;
    return op->submit.first_id;
}

/* Returns the first ID. */
static uint64_t submit_and_park(struct fixture *fx, uint32_t count)
{
    uint64_t first = fx_submit(fx, 1, count, "")->submit.first_id;
    for (uint64_t n = 0; n < count; n++)
        park_job(fx, first + n * 256, fx->wall_ms, "");
    fx_commit(fx);
    return first;
}

static void failing_jobs_are_found_cheaply_among_scheduled_ones(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "default", "mail");
    add_failed_attempt(fx, submit_job(fx, 1, ""), JOB_SCHEDULED, 1, fx->wall_ms);
    (void)submit_and_park(fx, 1);
    (void)submit_scheduled(fx, 1, MANY);
    add_failed_attempt(fx, submit_job(fx, 1, ""), JOB_READY, 2, fx->wall_ms);
    fx_commit(fx);
    expect_search_reads_few_jobs(fx, LIST_ANY, (struct job_search){.failing = 1}, 2);
    expect_search_reads_few_jobs(fx, LIST_ANY,
                                 (struct job_search){.failing = 2, .since_ms = fx->wall_ms}, 1);
    expect_search_reads_few_jobs(fx, LIST_WITH_FAILURES, (struct job_search){0}, 3);
}

static void recently_parked_jobs_are_found_cheaply_among_old_ones(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "default", "mail");
    uint64_t oldest = submit_job(fx, 1, "");
    (void)submit_and_park(fx, MANY);
    const struct job_search recent = {.ended = true, .since_ms = ++fx->wall_ms};
    expect_search_reads_few_jobs(fx, JOB_PARKED, recent, 0);
    park_job(fx, oldest, fx->wall_ms, "");
    (void)submit_and_park(fx, 1);
    expect_search_reads_few_jobs(fx, JOB_PARKED, recent, 2);
}

/* One call cannot sort so many recently parked jobs. The job that was parked last has the lowest
 * ID, and must still come first. */
static void the_last_parked_job_comes_first_among_very_many(void **state)
{
    struct fixture *fx = *state;
    fx_lane(fx, 1, "default", "mail");
    (void)submit_and_park(fx, MANY / 10);
    uint64_t first = submit_job(fx, 1, ""), since_ms = fx->wall_ms + 1;
    fx_commit(fx);
    fx->wall_ms = since_ms;
    (void)submit_and_park(fx, LOOK_MAX);
    park_job(fx, first, ++fx->wall_ms, "");
    struct op op =
        commit_search(fx, &(struct job_search){.ended = true, .since_ms = since_ms}, 0, false);
    assert_int_equal(op.list.count, 100);
    assert_int_equal(op.list.views[0].id, first);
    blob_unref(op.memory);
}

/* ---- searches against a list of all jobs ---- */

#define SEEDED_JOBS 1200
#define SEEDED_MS   40
#define PAGE_JOBS   400

/* In each millisecond, some jobs fail, are parked, are parked again, or end. */
static void fill_store_randomly(struct fixture *fx, struct rng *rng)
{
    static const uint8_t states[] = {JOB_PARKED, JOB_PARKED,    JOB_PARKED,   JOB_PARKED,
                                     JOB_READY,  JOB_SCHEDULED, JOB_COMPLETED};
    bool ended[SEEDED_JOBS] = {0};
    fx_lane(fx, 1, "default", "mail");
    fx_lane(fx, 2, "other", "mail");
    uint64_t first = submit_scheduled(fx, 1, SEEDED_JOBS / 2);
    (void)submit_scheduled(fx, 2, SEEDED_JOBS / 2);
    for (int ms = 0; ms < SEEDED_MS; ms++, fx->wall_ms++) {
        for (int i = 0; i < (ms ? 8 : 2 * SEEDED_JOBS); i++) {
            uint64_t n = rng_below(rng, SEEDED_JOBS), id = first + n * 256;
            uint8_t state = states[rng_below(rng, sizeof states)];
            if (ended[n])
                continue;
            ended[n] = state == JOB_COMPLETED;
            if (ended[n])
                (void)fx_end(fx, id, n < SEEDED_JOBS / 2 ? 1 : 2, state);
            else /* without failures, it is as after a retry by hand */
                add_failed_attempt(fx, id, state, (uint32_t)rng_below(rng, 3), fx->wall_ms);
        }
        fx_commit(fx);
    }
}

static struct op random_search(const struct fixture *fx, struct rng *rng)
{
    struct op op = {.type = OP_LIST};
    struct job_search *search = &op.list.search;
    search->failing = rng_below(rng, 3) ? 0 : 1 + (uint32_t)rng_below(rng, 2);
    search->ended = !search->failing && rng_below(rng, 4);
    search->since_ms = rng_below(rng, 5) ? fx->wall_ms - rng_below(rng, SEEDED_MS) : 0;
    search->until_ms = rng_below(rng, 3) ? 0 : fx->wall_ms - rng_below(rng, SEEDED_MS / 2);
    op.list.state = search->failing                      ? LIST_ANY
                    : search->ended && rng_below(rng, 2) ? JOB_PARKED
                                                         : LIST_WITH_FAILURES;
    op.list.queue = slice_str(rng_below(rng, 3) ? "" : "other");
    op.list.before = rng_below(rng, 2) ? UINT64_MAX : 0;
    op.list.limit = 1 + (uint32_t)rng_below(rng, 100);
    return op;
}

static bool search_matches(const struct op *op, const struct job_view *job)
{
    const struct job_search *search = &op->list.search;
    bool parked = job->head.state == JOB_PARKED;
    bool failing = job->head.state != JOB_COMPLETED && job_is_failing(&job->head);
    uint64_t ms = job->attempt_count ? job->attempts[0].ended_ms : 0;
    if (!search->ended && !search->failing)
        ms = job->head.created_ms;
    bool in_time = ms >= search->since_ms && (!search->until_ms || ms < search->until_ms);
    if (op->list.queue.len && !slice_eq(op->list.queue, job->queue))
        return false;
    if (search->failing)
        return failing && job->head.failures >= search->failing && in_time;
    return in_time && (parked || (failing && !search->ended));
}

/* Reads all pages of the search, which have to be the part of `all` that it selects. */
static void expect_search_equals_filter(struct fixture *fx, struct op search,
                                        const struct job_view *all)
{
    uint64_t wanted[SEEDED_JOBS];
    uint32_t count = 0, found = 0;
    for (uint32_t i = 0; i < SEEDED_JOBS; i++) {
        const struct job_view *job = &all[search.list.before ? SEEDED_JOBS - 1 - i : i];
        if (search_matches(&search, job))
            wanted[count++] = job->id;
    }
    for (bool more = true; more;) {
        struct op *page = fx_op(fx, OP_LIST);
        page->list = search.list;
        fx_commit(fx);
        assert_in_range(page->list.count, 0, count - found);
        for (uint32_t i = 0; i < page->list.count; i++)
            assert_int_equal(page->list.views[i].id, wanted[found++]);
        *(search.list.before ? &search.list.before : &search.list.after) = page->list.last;
        more = page->list.more;
    }
    assert_int_equal(found, count);
}

static void random_searches_agree_with_filtering_all_jobs(void **state)
{
    static struct job_view all[SEEDED_JOBS];
    for (uint64_t seed = 1; seed <= 3; seed++) {
        struct rng rng = {seed};
        struct op pages[SEEDED_JOBS / PAGE_JOBS];
        fixture_again(state);
        struct fixture *fx = *state;
        fill_store_randomly(fx, &rng);
        for (size_t i = 0; i < SEEDED_JOBS / PAGE_JOBS; i++) {
            pages[i] = fx_list(fx, LIST_ANY, NULL, NULL, i ? pages[i - 1].list.last : 0, PAGE_JOBS);
            assert_int_equal(pages[i].list.count, PAGE_JOBS);
            memcpy(&all[i * PAGE_JOBS], pages[i].list.views, PAGE_JOBS * sizeof *all);
        }
        for (int i = 0; i < 40; i++)
            expect_search_equals_filter(fx, random_search(fx, &rng), all);
        for (size_t i = 0; i < SEEDED_JOBS / PAGE_JOBS; i++)
            blob_unref(pages[i].memory);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH(jobs_are_found_by_words),
        BOTH(jobs_are_found_by_when_they_ended),
        BOTH(each_call_of_a_search_examines_a_bounded_part),
        BOTH(failing_jobs_are_found_by_failures_and_time),
        cmocka_unit_test_setup_teardown(failing_jobs_are_found_cheaply_among_scheduled_ones,
                                        fixture_lmdb, fixture_down),
        cmocka_unit_test_setup_teardown(recently_parked_jobs_are_found_cheaply_among_old_ones,
                                        fixture_lmdb, fixture_down),
        cmocka_unit_test_setup_teardown(the_last_parked_job_comes_first_among_very_many,
                                        fixture_lmdb, fixture_down),
        cmocka_unit_test_setup_teardown(random_searches_agree_with_filtering_all_jobs,
                                        fixture_memory, fixture_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
