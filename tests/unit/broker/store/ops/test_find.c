/* test_find.c: lists of jobs that have words, or that have ended in a span of time. */
#include "tests/unit/broker/store/fixture.h"

/* Commits and reads: by falling id, or by rising id. */
static struct op find(struct fixture *fx, const struct job_search *search, uint64_t place,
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

/* These are found, in this order and the other way round. */
static void expect(struct fixture *fx, const struct job_search *search, const uint64_t *ids,
                   uint32_t count)
{
    for (int newest = 0; newest < 2; newest++) {
        struct op op = find(fx, search, newest ? UINT64_MAX : 0, newest);
        assert_int_equal(op.list.count, count);
        assert_false(op.list.more);
        for (uint32_t i = 0; i < count; i++)
            assert_int_equal(op.list.views[i].id, ids[newest ? count - 1 - i : i]);
        blob_unref(op.memory);
    }
}

static void expect_words(struct fixture *fx, const char *words, const uint64_t *ids, uint32_t count)
{
    expect(fx, &(struct job_search){.text = slice_str(words)}, ids, count);
}

/* A text of msgpack, with the number of the job at its end. */
#define ARGS(length, text) length text

static uint64_t submit(struct fixture *fx, uint32_t lane, const char *args)
{
    return fx_submit(fx, lane, 1, args)->submit.first_id;
}

static void park(struct fixture *fx, uint64_t id, uint64_t at_ms, const char *message)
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

static void words_are_found(void **state)
{
    struct fixture *fx = *state;
    struct store_options options = fx->options;
    options.retain_args = 100;
    fx_reopen_with(fx, &options);
    fx_lane(fx, 1, "default", "mail.send");
    fx_lane(fx, 2, "ada", "report");
    uint64_t waits = submit(fx, 1, ARGS("\xa5", "Ada-"));
    uint64_t parked = submit(fx, 1, ARGS("\xa5", "bob-"));
    uint64_t plain = submit(fx, 2, ARGS("\xa5", "bob-"));
    uint64_t kept = submit(fx, 1, ARGS("\xa5", "ada-"));
    uint64_t failed = submit(fx, 1, ARGS("\xa5", "eve-"));
    park(fx, parked, fx->wall_ms, "Connection refused by ada");
    fx_end(fx, kept, 1, JOB_COMPLETED)->result = slice_str("\xa4sent");
    struct end_row *end = fx_end(fx, failed, 1, JOB_CANCELLED);
    end->code = slice_str("timeout");
    end->message = slice_str("Ada does not answer");
    fx_commit(fx);
    fx_reopen(fx);
    expect_words(fx, "ada", (uint64_t[]){waits, parked, kept, failed}, 4);
    expect_words(fx, "ADA refused", &parked, 1);
    expect_words(fx, "exit_1", &parked, 1);
    expect_words(fx, "timeout answer eve", &failed, 1);
    expect_words(fx, "sent ada-0", &kept, 1);
    expect_words(fx, "port", &plain, 1);
    expect_words(fx, "bob-1", NULL, 0);
    expect(fx, &(struct job_search){.text = slice_str("ada"), .no_values = true},
           (uint64_t[]){parked, failed}, 2);
    expect(fx, &(struct job_search){.text = slice_str("sent"), .no_values = true}, NULL, 0);
    expect_words(fx, " ", (uint64_t[]){waits, parked, plain, kept, failed}, 5);
}

static void ends_are_found(void **state)
{
    struct fixture *fx = *state;
    uint64_t ids[6], from = fx->wall_ms;
    fx_lane(fx, 1, "default", "mail");
    for (int i = 0; i < 6; i++)
        ids[i] = submit(fx, 1, "");
    fx_commit(fx);
    for (int i = 0; i < 5; i++) { /* one a minute, the last submitted first; ids[0] waits */
        fx->wall_ms = from + (uint64_t)i * 60000;
        if (i == 2)
            park(fx, ids[5 - i], fx->wall_ms, "");
        else
            (void)fx_end(fx, ids[5 - i], 1, JOB_COMPLETED);
        fx_commit(fx);
    }
    expect(fx, &(struct job_search){.ended = true}, ids + 1, 5);
    expect(fx, &(struct job_search){.ended = true, .since_ms = from + 60000}, ids + 1, 4);
    expect(fx,
           &(struct job_search){.ended = true, .since_ms = from + 60000, .until_ms = from + 180000},
           ids + 3, 2);
    expect(fx, &(struct job_search){.ended = true, .since_ms = from + 240001}, NULL, 0);
    expect(fx, &(struct job_search){.end = ids[2]}, ids, 2);
    expect(fx, &(struct job_search){.end = ids[2], .ended = true}, ids + 1, 1);
}

/* Nothing is found: each call looks at some, says how far, and gets on; small jobs by number, large
 * ones by their size. */
static void work_is_bounded(void **state)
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
            struct op op = find(fx, &search, place, newest);
            assert_int_equal(op.list.count, 0);
            assert_true(!op.list.more || (newest ? op.list.last < place : op.list.last > place));
            place = op.list.last;
            more = op.list.more;
            blob_unref(op.memory);
        }
        assert_in_range(calls, 14, 17); /* 12 MB, and 30,000 */
    }
}

static void fail_once(struct fixture *fx, uint64_t id, uint8_t state, uint32_t failures,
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

static void failing_jobs_by_failures_and_time(void **state)
{
    struct fixture *fx = *state;
    uint64_t ids[4];
    fx_lane(fx, 1, "default", "mail");
    for (int i = 0; i < 4; i++)
        ids[i] = submit(fx, 1, ARGS("\xa1", "a"));
    expect(fx, &(struct job_search){.failing = 1}, NULL, 0);
    fail_once(fx, ids[0], JOB_SCHEDULED, 1, 1000);
    fail_once(fx, ids[1], JOB_READY, 3, 2000);
    fail_once(fx, ids[2], JOB_PARKED, 3, 2000);
    expect(fx, &(struct job_search){.failing = 1}, ids, 2);
    expect(fx, &(struct job_search){.failing = 3}, ids + 1, 1);
    expect(fx, &(struct job_search){.failing = 1, .since_ms = 2000}, ids + 1, 1);
    expect(fx, &(struct job_search){.failing = 1, .until_ms = 2000}, ids, 1);
    fx_reopen(fx);
    expect(fx, &(struct job_search){.failing = 1}, ids, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH(words_are_found),
        BOTH(ends_are_found),
        BOTH(work_is_bounded),
        BOTH(failing_jobs_by_failures_and_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
