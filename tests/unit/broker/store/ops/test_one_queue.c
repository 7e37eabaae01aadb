/* test_one_queue.c: lists and counts skip the jobs of other queues, and miss none of their own. */
#include "proto/base/rng.h"
#include "tests/unit/broker/store/fixture.h"

#define JOBS      3000
#define LANES     6
#define ROUNDS    30
#define RETAIN_MS 4000

static const char *const queues[] = {"a", "ab", "c"}, *const kinds[] = {"bk", "k"};
static const uint8_t states[] = {JOB_READY, JOB_SCHEDULED, JOB_PARKED, JOB_COMPLETED,
                                 JOB_CANCELLED};

static void add_lanes(struct fixture *fx)
{
    for (uint32_t i = 0; i < LANES; i++)
        fx_lane(fx, i + 1, queues[i / 2], kinds[i % 2]);
}

/* Ends the job, or lets it fail into this state. */
static void move_job(struct fixture *fx, uint64_t id, uint32_t lane, uint8_t state)
{
    static const struct attempt failed = {.number = 1, .run = 1, .outcome = ATTEMPT_FAILED};
    struct job_head head = fx_failed_head(fx, id, state);
    head.lane = lane;
    head.attempts = 1;
    if (state == JOB_COMPLETED || state == JOB_CANCELLED)
        (void)fx_end(fx, id, lane, state);
    else
        fx_update(fx, &head)->update.attempt = &failed;
}

/* Reads all pages, and returns the number of jobs. Their IDs go to `ids`, unless it only counts. */
static uint32_t read_pages(struct fixture *fx, struct op list, uint64_t ids[JOBS])
{
    uint32_t count = 0;
    for (bool more = true; more;) {
        struct op *page = fx_op(fx, OP_LIST);
        page->list = list.list;
        page->access = list.access;
        fx_commit(fx);
        for (uint32_t i = 0; !list.list.only_counts && i < page->list.count; i++)
            ids[(count + i) % JOBS] = page->list.views[i].id;
        count += page->list.count;
        *(list.list.before ? &list.list.before : &list.list.after) = page->list.last;
        more = page->list.more;
    }
    return count;
}

/* ---- the right jobs ---- */

static struct op random_list(const struct fixture *fx, struct rng *rng)
{
    static const struct slice pattern = {(const uint8_t *)"a*", 2};
    static const struct access some = {.patterns = &pattern, .count = 1};
    struct op op = {.access = rng_below(rng, 5) ? NULL : &some};
    static const int specials[] = {LIST_ANY, LIST_WITH_FAILURES, LIST_FAILED, LIST_PENDING};
    int special = specials[rng_below(rng, sizeof specials / sizeof *specials)];
    op.list.state = rng_below(rng, 2) ? states[rng_below(rng, sizeof states)] : special;
    op.list.queue = slice_str(rng_below(rng, 4) ? queues[rng_below(rng, 3)] : "");
    op.list.kind = slice_str(rng_below(rng, 2) ? kinds[rng_below(rng, 2)] : "");
    op.list.before = rng_below(rng, 2) ? UINT64_MAX : 0;
    op.list.limit = 1 + (uint32_t)rng_below(rng, 300);
    op.list.only_counts = rng_below(rng, 2);
    op.list.search.except_retain_for_ms = rng_below(rng, 3) ? 0 : RETAIN_MS;
    op.list.search.ended = !rng_below(rng, 5);
    op.list.search.since_ms = fx->wall_ms - 1000 * rng_below(rng, ROUNDS);
    return op;
}

static bool matches(const struct op *op, const struct job_view *job)
{
    int state = job->head.state;
    bool failed = state == JOB_PARKED || (state < JOB_COMPLETED && job->head.failures);
    uint64_t ended_ms = state == JOB_PARKED ? job->head.due_ms : job->finished_ms;
    return (op->list.state == LIST_ANY || op->list.state == state ||
            (op->list.state == LIST_WITH_FAILURES && failed) ||
            (op->list.state == LIST_FAILED && job_has_failed(&job->head)) ||
            (op->list.state == LIST_PENDING && (state == JOB_READY || state == JOB_SCHEDULED))) &&
           access_selects(op->access, op->list.queue, op->list.kind, job->queue, job->kind) &&
           job->spec.retain_for_ms != op->list.search.except_retain_for_ms &&
           (op->list.search.ended ? ended_ms : job->head.created_ms) >= op->list.search.since_ms;
}

static struct job_view all[JOBS];

static struct slice find_name(const char *const *names, size_t count, struct slice name)
{
    while (--count && !text_is(name, *names))
        names++;
    return slice_str(*names);
}

/* Returns the number of jobs that are in `all` afterwards. Of their slices, only the names last. */
static uint32_t list_all(struct fixture *fx)
{
    uint32_t count = 0;
    for (struct op page = {.list.more = true}; page.list.more; blob_unref(page.memory)) {
        page = fx_list(fx, LIST_ANY, NULL, NULL, page.list.last, JOBS);
        for (uint32_t i = 0; i < page.list.count; i++) {
            struct job_view *job = &all[count++];
            *job = page.list.views[i];
            job->queue = find_name(queues, sizeof queues / sizeof *queues, job->queue);
            job->kind = find_name(kinds, sizeof kinds / sizeof *kinds, job->kind);
        }
    }
    return count;
}

/* The first list is part of the open batch, and comes before the unfiltered one can label jobs. */
static void expect_random_lists_equal_filter(struct fixture *fx, struct rng *rng)
{
    for (uint32_t n = 0, total = 0; n < 12; n++) {
        uint64_t ids[JOBS] = {0};
        const struct op list = random_list(fx, rng);
        uint32_t count = read_pages(fx, list, ids), wanted = 0;
        total = n ? total : list_all(fx);
        for (uint32_t i = 0; i < total; i++) {
            const struct job_view *job = &all[list.list.before ? total - 1 - i : i];
            if (matches(&list, job) && !list.list.only_counts)
                assert_int_equal(ids[wanted], job->id);
            wanted += matches(&list, job);
        }
        assert_int_equal(count, wanted);
    }
}

static void change_jobs_randomly(struct fixture *fx, struct rng *rng)
{
    uint32_t total = list_all(fx);
    uint64_t one_in = rng_below(rng, 2) ? 8 : 400; /* few changes leave most of the map valid */
    for (uint32_t i = 0; i < total; i++) {
        const struct job_head *job = &all[i].head;
        if (job->lane && !rng_below(rng, one_in))
            move_job(fx, job->id, job->lane, states[rng_below(rng, sizeof states)]);
    }
    for (int i = 0; i < JOBS / ROUNDS / 5; i++) {
        uint32_t lane = 1 + (uint32_t)rng_below(rng, LANES);
        struct op *op = fx_submit(fx, lane, 1 + (uint32_t)rng_below(rng, 5), "");
        op->submit.state = rng_below(rng, 4) ? JOB_SCHEDULED : JOB_READY;
        if (rng_below(rng, 2))
            op->submit.spec->retain_for_ms = RETAIN_MS << rng_below(rng, 2);
    }
}

static void filtered_lists_and_counts_equal_a_filter_over_all_jobs(void **state)
{
    for (uint64_t seed = 1; seed <= 2; seed++) {
        struct rng rng = {seed};
        fixture_again(state);
        struct fixture *fx = *state;
        add_lanes(fx);
        for (int round = 0; round < ROUNDS; round++) {
            fx->wall_ms += 1000;
            change_jobs_randomly(fx, &rng);
            if (round % 7 == 6) /* the transaction is repeated without its submits */
                engine_fault(fx->engine, FAULT_COMMIT, 1, 1, MUSTER_ENOSPACE);
            expect_random_lists_equal_filter(fx, &rng);
            if (round % 5 == 4) {
                fx_reopen(fx);
                expect_random_lists_equal_filter(fx, &rng);
            }
        }
    }
}

/* ---- the cost ---- */

static const struct engine_type *uncounted;
static uint32_t rows_read;

static int counted_get(struct engine *e, enum table table, struct slice key, struct slice *ret)
{
    rows_read++;
    return uncounted->get(e, table, key, ret);
}

static int counted_next(struct cursor *c)
{
    rows_read++;
    return uncounted->next(c);
}

static int counted_before(struct cursor *c, struct slice key)
{
    rows_read++;
    return uncounted->before(c, key);
}

/* Returns how many rows the list reads. */
static uint32_t cost_of(struct fixture *fx, struct op list, uint32_t count)
{
    uint64_t ids[JOBS];
    struct engine_type counting = *(uncounted = fx->engine->type);
    counting.get = counted_get;
    counting.next = counted_next;
    counting.before = counted_before;
    rows_read = 0;
    fx->engine->type = &counting;
    uint32_t found = read_pages(fx, list, ids);
    fx->engine->type = uncounted;
    assert_int_equal(found, count);
    return rows_read;
}

static void other_queues_are_read_once_at_most(void **state)
{
    for (size_t i = 0; i < sizeof states; i++) {
        fixture_again(state);
        struct fixture *fx = *state;
        add_lanes(fx);
        for (uint32_t n = 0; n <= JOBS; n++) { /* the first and the last job are wanted */
            uint32_t lane = n % (JOBS / 10) ? 3 + n % 4 : 1;
            move_job(fx, fx_submit(fx, lane, 1, "")->submit.first_id, lane, states[i]);
        }
        fx_commit(fx);
        fx_reopen(fx);
        struct op list = {.list = {.state = states[i], .queue = slice_str("a"), .limit = 100}};
        (void)cost_of(fx, list, 11);
        assert_in_range(cost_of(fx, list, 11), 11, JOBS / 20);
        list.list.before = UINT64_MAX;
        list.list.state = LIST_ANY;
        assert_in_range(cost_of(fx, list, 11), 11, JOBS / 20);
        list.list.search.failing = 1;
        assert_in_range(cost_of(fx, list, states[i] < JOB_COMPLETED ? 11 : 0), 0, JOBS / 20);
    }
}

static void finished_jobs_are_counted_without_reading_them(void **state)
{
    struct fixture *fx = *state;
    add_lanes(fx);
    for (uint32_t n = 0; n < JOBS; n++) {
        struct op *op = fx_submit(fx, 1 + n % LANES, 1, "");
        op->submit.spec->retain_for_ms = RETAIN_MS;
        move_job(fx, op->submit.first_id, op->submit.lane, JOB_COMPLETED);
    }
    fx_commit(fx);
    const struct op count = {
        .list = {
            .state = JOB_COMPLETED, .queue = slice_str("a"), .limit = JOBS, .only_counts = true}};
    assert_int_equal(cost_of(fx, count, JOBS / 3), 0);
    fx_reopen(fx);
    (void)cost_of(fx, count, JOBS / 3);
    assert_int_equal(cost_of(fx, count, JOBS / 3), 0);
    fx->wall_ms += RETAIN_MS;
    (void)cost_of(fx, count, 0);
}

static void jobs_are_found_when_labels_run_out_and_are_recycled(void **state)
{
    struct fixture *fx = *state;
    const struct op count = {
        .list = {
            .state = JOB_COMPLETED, .queue = slice_str("a"), .limit = JOBS, .only_counts = true}};
    add_lanes(fx);
    for (uint64_t ms = 0; ms <= UINT16_MAX; ms++) {
        struct history_label label = {.retain_for_ms = ms};
        assert_int_equal(history_label_like(fx->store, &label, &label.number), 0);
    }
    for (int round = 0; round < 2; round++) {
        move_job(fx, fx_submit(fx, 1, 1, "")->submit.first_id, 1, JOB_COMPLETED);
        fx_commit(fx);
        assert_int_equal(cost_of(fx, count, 1), 1);
        assert_int_equal(cost_of(fx, count, 1), round ? 0 : 1);
        fx->wall_ms += fx->options.retain_age_ms + 1;
    }
}

static void a_commit_puts_off_reads_once_its_answers_are_large(void **state)
{
    static char args[1 << 20];
    struct fixture *fx = *state;
    memset(args, 'x', sizeof args - 1);
    add_lanes(fx);
    (void)fx_submit(fx, 1, 10, args);
    fx_commit(fx);
    for (int commit = 0; commit < 2; commit++) {
        for (int i = 0; i < 10; i++)
            *fx_op(fx, OP_LIST) = (struct op){
                .type = OP_LIST, .list = {.state = LIST_ANY, .limit = 100, .may_defer = true}};
        fx_commit(fx);
        for (int i = 0; i < 10; i++)
            assert_int_equal(fx->b->ops[i].result, i < 2 ? 0 : MUSTER_EBUSY);
    }
}

#define ON_LMDB(test) cmocka_unit_test_setup_teardown(test, fixture_lmdb, fixture_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        ON_LMDB(filtered_lists_and_counts_equal_a_filter_over_all_jobs),
        ON_LMDB(other_queues_are_read_once_at_most),
        ON_LMDB(finished_jobs_are_counted_without_reading_them),
        ON_LMDB(jobs_are_found_when_labels_run_out_and_are_recycled),
        ON_LMDB(a_commit_puts_off_reads_once_its_answers_are_large),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
