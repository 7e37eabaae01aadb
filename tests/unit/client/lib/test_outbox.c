/* How jobs gather into batches, and in which order batches go. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "client/lib/outbox.h"
#include "proto/base/err.h"
#include "proto/model/backoff.h"
#include "proto/wire/wire.h"

static struct outbox box;

static int setup(void **state)
{
    (void)state;
    outbox_init(&box);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    outbox_fini(&box);
    return 0;
}

static int add_job(const struct muster_job *job)
{
    struct new_job own;
    int error = new_job_from_public(job, &own);
    return error ? error : outbox_add(&box, &own);
}

static int add(const char *kind, const char *args)
{
    struct muster_job job = MUSTER_JOB(kind);
    job.args = args;
    job.args_bytes = args ? strlen(args) : 0;
    return add_job(&job);
}

/* Takes the next batch as the thread does; NULL when none may go. */
static struct outbox_batch *take(void)
{
    struct outbox_batch *b = outbox_peek(&box);
    if (!b)
        return NULL;
    outbox_take(&box, b);
    b->submit.number = ++box.taken;
    return b;
}

static void test_goes_at_once_when_nothing_is_on_its_way(void **state)
{
    (void)state;
    assert_null(outbox_peek(&box));
    assert_int_equal(add("k", "a"), 0);
    struct outbox_batch *b = take();
    assert_int_equal(b->count, 1);
    outbox_give_back(b);
}

static void test_gathers_while_one_is_on_its_way(void **state)
{
    (void)state;
    assert_int_equal(add("k", "a"), 0);
    struct outbox_batch *first = take();
    assert_int_equal(add("k", "b"), 0);
    assert_int_equal(add("k", "cc"), 0);
    assert_null(outbox_peek(&box));
    box.gate = 1; /* acknowledged */
    struct outbox_batch *second = take();
    assert_int_equal(second->count, 2);
    assert_memory_equal(second->columns[OUTBOX_ARGS].values.data, "bcc", 3);
    assert_int_equal(slice_u32_at(buf_slice(&second->columns[OUTBOX_ARGS].lengths), 1), 2);
    outbox_give_back(first);
    outbox_give_back(second);
}

static void test_full_batch_waits_for_nobody(void **state)
{
    (void)state;
    assert_int_equal(add("k", "a"), 0);
    struct outbox_batch *first = take();
    for (int i = 0; i < BATCH_JOBS_MAX; i++)
        assert_int_equal(add("k", "b"), 0);
    struct outbox_batch *second = take();
    assert_int_equal(second->count, BATCH_JOBS_MAX);
    outbox_give_back(first);
    outbox_give_back(second);
}

static void test_batch_closes_before_it_grows_beyond_its_bytes(void **state)
{
    (void)state;
    char *big = malloc(40001);
    memset(big, 'x', 40000);
    big[40000] = '\0';
    assert_int_equal(add("k", big), 0);
    assert_int_equal(add("k", big), 0);
    struct outbox_batch *first = take();
    assert_int_equal(first->count, 1);
    outbox_give_back(first);
    free(big);
}

static void test_each_set_of_options_has_its_own_batch(void **state)
{
    (void)state;
    struct muster_job late = MUSTER_JOB("k");
    late.delay_ms = 5;
    for (int i = 0; i < 3; i++) {
        assert_int_equal(add("k", "a"), 0);
        assert_int_equal(add("other", "b"), 0);
        assert_int_equal(add_job(&late), 0);
    }
    for (int i = 0; i < 3; i++) {
        struct outbox_batch *b = outbox_peek(&box); /* one after the other, all of them at once */
        outbox_take(&box, b);
        assert_int_equal(b->count, 3);
        outbox_give_back(b);
    }
    assert_null(outbox_peek(&box));
}

/* 10,000 kinds in turn, and as many metas: none makes another batch go early. */
static void test_many_options_gather_side_by_side(void **state)
{
    (void)state;
    char name[16];
    for (int i = 0; i < 3 * 10000; i++) {
        snprintf(name, sizeof name, "k%d", i % 10000);
        struct muster_job job = MUSTER_JOB(i % 2 ? name : "k");
        job.meta = name;
        job.meta_bytes = i % 2 ? 0 : strlen(name);
        assert_int_equal(add_job(&job), 0);
    }
    assert_int_equal(box.open_count, 10000);
    for (struct outbox_batch *b; (b = take()); outbox_give_back(b))
        assert_int_equal(b->count, 3);
}

static void test_options_with_the_same_hash_do_not_mix(void **state)
{
    (void)state;
    struct new_job job = {.kind = "k", .options = job_options_none, .source.hash = 2};
    struct new_job twin = job;
    twin.source.hash = 1;
    twin.temporary_key = true;
    assert_int_equal(outbox_add(&box, &job), 0);
    assert_int_equal(outbox_add(&box, &twin), 0);
    struct outbox_batch *first = take(), *second = take();
    assert_int_equal(first->hash, second->hash);
    assert_false(first->template.temporary_keys);
    assert_true(second->template.temporary_keys);
    outbox_give_back(first);
    outbox_give_back(second);
    assert_int_equal(add("k", "a"), 0);
    assert_int_equal(box.by_hash.count, 1);
}

static void test_more_options_than_open_batches_close_the_oldest(void **state)
{
    (void)state;
    char kind[16];
    box.taken = 1; /* something is on its way */
    for (int i = 0; i <= OUTBOX_OPEN_MAX; i++) {
        snprintf(kind, sizeof kind, "k%d", i);
        assert_int_equal(add(kind, "a"), 0);
    }
    struct outbox_batch *b = take();
    assert_string_equal(b->template.kind, "k0");
    assert_null(outbox_peek(&box));
    outbox_give_back(b);
}

static void test_busy_options_do_not_starve_the_others(void **state)
{
    (void)state;
    assert_int_equal(add("busy", "a"), 0);
    struct outbox_batch *first = take();
    assert_int_equal(add("rare", "r"), 0); /* after SUBMIT 1 */
    for (int i = 0; i < BATCH_JOBS_MAX; i++)
        assert_int_equal(add("busy", "a"), 0);
    struct outbox_batch *full = take();
    assert_int_equal(full->count, BATCH_JOBS_MAX);
    for (int i = 0; i < BATCH_JOBS_MAX; i++)
        assert_int_equal(add("busy", "a"), 0);
    box.gate = 1;
    struct outbox_batch *rare = take();
    assert_string_equal(rare->template.kind, "rare");
    outbox_give_back(first);
    outbox_give_back(full);
    outbox_give_back(rare);
}

static void test_says_full_when_closed_batches_wait(void **state)
{
    (void)state;
    box.taken = 1;
    int error = 0;
    unsigned added = 0;
    while (!(error = add("k", "a")))
        added++;
    assert_int_equal(error, MUSTER_EFULL);
    assert_int_equal(added, OUTBOX_CLOSED_MAX * BATCH_JOBS_MAX);
    struct outbox_batch *b = take();
    outbox_give_back(b);
    assert_int_equal(add("k", "a"), 0);
}

static void test_refuses_what_is_wrong(void **state)
{
    (void)state;
    static const struct {
        const char *name;
        struct muster_job job;
        int error;
    } rows[] = {
        {"no kind", {.priority = 5}, MUSTER_EINVAL},
        {"kind with a space", {.kind = "a b", .priority = 5}, MUSTER_EINVAL},
        {"queue with a dot first", {.kind = "k", .queue = ".q", .priority = 5}, MUSTER_EINVAL},
        {"priority 10", {.kind = "k", .priority = 10}, MUSTER_EINVAL},
        {"priority -1", {.kind = "k", .priority = -1}, MUSTER_EINVAL},
        {"eleven years", {.kind = "k", .priority = 5, .delay_ms = 346896000000}, MUSTER_EINVAL},
        {"backoff", {.kind = "k", .priority = 5, .backoff = "sometimes:3s"}, MUSTER_EINVAL},
        {"meta", {.kind = "k", .priority = 5, .meta = "", .meta_bytes = 1025}, MUSTER_ETOOBIG},
        {"empty args", {.kind = "k", .priority = 5, .args = "", .args_bytes = 0}, MUSTER_EINVAL},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (add_job(&rows[i].job) != rows[i].error)
            fail_msg("%s", rows[i].name);
        assert_null(outbox_peek(&box));
    }
}

static void test_message_has_what_is_not_the_default(void **state)
{
    (void)state;
    struct muster_job job = MUSTER_JOB("k");
    assert_int_equal(add_job(&job), 0);
    job.args = "z";
    job.args_bytes = 1;
    job.idempotency_key = "key";
    assert_int_equal(add_job(&job), 0);
    struct outbox_batch *b = take();
    struct msg m;
    outbox_message(b, 4, &m);
    assert_int_equal(m.submit.confirmed, 4);
    assert_true(slice_is(m.submit.queue, "default"));
    assert_false(m.submit.has & MSG_BIT(submit, priority));
    assert_int_equal(m.submit.backoff_base_ms, 0);
    assert_int_equal(m.submit.key_lengths.len, 8);
    assert_int_equal(slice_u32_at(m.submit.key_lengths, 0), 0);
    assert_int_equal(slice_u32_at(m.submit.key_lengths, 1), 3);
    assert_true(slice_is(m.submit.args, "\x80z"));
    outbox_give_back(b);

    job.priority = 0;
    job.backoff = "fixed:2s";
    assert_int_equal(add_job(&job), 0);
    box.gate = box.taken;
    b = take();
    outbox_message(b, 5, &m);
    assert_true(m.submit.has & MSG_BIT(submit, priority));
    assert_int_equal(m.submit.priority, 0);
    assert_int_equal(m.submit.backoff_kind, BACKOFF_FIXED);
    assert_int_equal(m.submit.backoff_base_ms, 2000);
    outbox_give_back(b);
}

static void on_ack(void *user, const struct muster_ack *ack)
{
    (void)user;
    (void)ack;
}

/* What is taken back is gone with all its parts, from open and from closed batches. */
static void test_takes_back(void **state)
{
    (void)state;
    static char who[BATCH_JOBS_MAX + 3];
    struct muster_job job = MUSTER_JOB("k");
    struct msg m;
    job.on_ack = on_ack;
    box.taken = 1; /* something is on its way */
    for (size_t i = 0; i < sizeof who; i++) {
        job.user = &who[i];
        job.args = i % 2 ? "odd" : "even";
        job.args_bytes = strlen(job.args);
        job.idempotency_key = i % 2 ? "key" : NULL;
        assert_int_equal(add_job(&job), 0);
    }
    assert_false(outbox_remove(&box, on_ack, &box));
    assert_false(outbox_remove(&box, NULL, who));
    for (size_t i = 1; i < sizeof who - 1; i++) /* all but the first and the last */
        assert_true(outbox_remove(&box, on_ack, &who[i]));
    assert_false(outbox_remove(&box, on_ack, &who[1]));
    assert_int_equal(box.bytes, 2 * (4 + 8));

    struct outbox_batch *closed = take();
    assert_int_equal(closed->count, 1);
    assert_ptr_equal(closed->jobs[0].user, who);
    outbox_message(closed, 0, &m);
    assert_true(slice_is(m.submit.args, "even"));
    assert_int_equal(m.submit.arg_lengths.len, 4);
    assert_int_equal(m.submit.keys.len, 0);
    assert_int_equal(m.submit.key_lengths.len, 4);
    outbox_give_back(closed);

    assert_true(outbox_remove(&box, on_ack, &who[sizeof who - 1]));
    assert_int_equal(box.bytes, 0);
    assert_int_equal(box.open_count + box.closed_count, 0);
    assert_int_equal(add("k", "a"), 0); /* and others go on */
    assert_int_equal(box.open_count, 1);
}

/* What arrives of one job's SUBMIT; borrows from `frame`. */
static struct msg_submit sent_new(const struct new_job *job, struct buf *frame)
{
    struct msg m;
    char why[128];
    assert_int_equal(outbox_add(&box, job), 0);
    box.gate = box.taken;
    struct outbox_batch *b = take();
    outbox_message(b, 0, &m);
    buf_reset(frame);
    assert_int_equal(wire_encode(frame, &m), 0);
    outbox_give_back(b);
    assert_int_equal(wire_decode(buf_slice(frame), &m, why, sizeof why), 0);
    return m.submit;
}

static struct msg_submit sent(const struct muster_job *job, struct buf *frame)
{
    struct new_job own;
    assert_int_equal(new_job_from_public(job, &own), 0);
    return sent_new(&own, frame);
}

/* Where 0 is a value and not the default it has to be said: an absent field is the default. */
static void test_zero_is_said_where_it_is_not_the_default(void **state)
{
    (void)state;
    static const struct {
        const char *name;
        struct muster_job job;
        uint64_t said, unsaid; /* fields that are there with 0, and that are not there */
    } rows[] = {
#define BIT(field) MSG_BIT(submit, field)
#define BACKOFF    (BIT(backoff_base_ms) | BIT(backoff_cap_ms) | BIT(backoff_kind))
        {"priority", {.kind = "k", .priority = 0}, BIT(priority), BACKOFF},
        {"fixed", {.kind = "k", .backoff = "fixed:0s"}, BIT(backoff_base_ms), 0},
        {"linear", {.kind = "k", .backoff = "linear:0s"}, BIT(backoff_base_ms), 0},
        {"exponential", {.kind = "k", .backoff = "exponential:0s"}, BIT(backoff_base_ms), 0},
        {"no unit", {.kind = "k", .backoff = "fixed:0ms"}, BIT(backoff_base_ms), 0},
        {"cap", {.kind = "k", .backoff = "exponential:0s:0s"}, BACKOFF, 0},
        {"those whose 0 is the default",
         {.kind = "k", .priority = 5},
         0,
         BACKOFF | BIT(backoff_jitter_permille) | BIT(priority) | BIT(delay_ms) | BIT(at_ms) |
             BIT(max_attempts) | BIT(run_timeout_ms) | BIT(expires_in_ms) | BIT(notify) |
             BIT(meta)},
#undef BACKOFF
    };
    static const struct {
        uint64_t bit;
        size_t offset;
    } fields[] = {
#define FIELD(field) {BIT(field), offsetof(struct msg_submit, field)}
        FIELD(priority), FIELD(backoff_kind), FIELD(backoff_base_ms), FIELD(backoff_cap_ms)
#undef FIELD
#undef BIT
    };
    struct buf frame;
    buf_init(&frame, 1 << 16);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct msg_submit m = sent(&rows[i].job, &frame);
        if ((m.has & rows[i].said) != rows[i].said || m.has & rows[i].unsaid)
            fail_msg("%s: has %#llx", rows[i].name, (unsigned long long)m.has);
        for (size_t f = 0; f < sizeof fields / sizeof fields[0]; f++)
            if (rows[i].said & fields[f].bit)
                assert_int_equal(*(uint64_t *)((char *)&m + fields[f].offset), 0);
    }
    buf_fini(&frame);
}

/* ---- muster's own value ---- */

/* What `no_default` has of a job with this option alone. */
static uint64_t no_default_of(enum job_option option, const char *text, struct buf *frame)
{
    char why[JOB_OPTION_WHY_SIZE];
    struct new_job job = {.kind = "k", .options = job_options_none};
    if (job_option_set(&job.options, option, text, why))
        fail_msg("%s=%s: %s", job_option_rows[option].key, text, why);
    struct msg_submit m = sent_new(&job, frame);
    if (m.no_default)
        assert_false(m.has & job_option_rows[option].submit.bit);
    return m.no_default;
}

/* It looks like nothing said, and no default of the broker may take its place. */
static void test_own_value_is_said(void **state)
{
    (void)state;
    struct buf frame;
    buf_init(&frame, 1 << 16);
    for (enum job_option i = 0; i < JOB_OPTIONS; i++) {
        const struct job_option_row *row = &job_option_rows[i];
        bool word = row->kind == JOB_OPTION_IS_NAME || row->kind == JOB_OPTION_IS_KEY ||
                    row->kind == JOB_OPTION_IS_BATCH || row->kind == JOB_OPTION_IS_BATCHES;
        if (row->kind == JOB_OPTION_IS_META)
            assert_int_equal(no_default_of(i, "", &frame), row->submit.bit);
        else
            assert_int_equal(no_default_of(i, "none", &frame), word ? 0 : row->submit.bit);
    }
    assert_int_equal(no_default_of(JOB_OPTION_meta, "none", &frame), 0);
    assert_int_equal(no_default_of(JOB_OPTION_priority, "5", &frame), MSG_BIT(submit, priority));
    assert_int_equal(no_default_of(JOB_OPTION_priority, "4", &frame), 0);
    assert_int_equal(no_default_of(JOB_OPTION_delay, "0s", &frame), MSG_BIT(submit, delay_ms));
    struct muster_job released = MUSTER_JOB("k");
    assert_int_equal(sent(&released, &frame).no_default, 0);
    buf_fini(&frame);
}

#define TRACE_ID "4bf92f3577b34da6a3ce929d0e0e4736"

/* Jobs that differ in one option alone never share a message. */
static void test_each_option_parts_batches(void **state)
{
    (void)state;
    static const char *const texts[][2] = {
        [JOB_OPTION_IS_NAME] = {"a", "b"},
        [JOB_OPTION_IS_HANDLER] = {"a", "none"},
        [JOB_OPTION_IS_NUMBER] = {"3", "none"},
        [JOB_OPTION_IS_DURATION] = {"3s", "none"},
        [JOB_OPTION_IS_TIME] = {"none", NULL},
        [JOB_OPTION_IS_FLAG] = {"true", "false"},
        [JOB_OPTION_IS_UNTIL] = {"ended", "started"},
        [JOB_OPTION_IS_KEY_UNTIL] = {"ended", "deleted"},
        [JOB_OPTION_IS_BACKOFF] = {"fixed:3s", "none"},
        [JOB_OPTION_IS_RUN_IF] = {"ended", "failed"},
        [JOB_OPTION_IS_BATCH] = {"a", "b"},
        [JOB_OPTION_IS_BATCHES] = {"a", "a,b"},
        [JOB_OPTION_IS_META] = {"a", "b"},
        [JOB_OPTION_IS_TRACE] = {"00-" TRACE_ID "-00f067aa0ba902b7-01",
                                 "00-" TRACE_ID "-00f067aa0ba902b8-01"},
    };
    char why[JOB_OPTION_WHY_SIZE];
    for (enum job_option i = 0; i < JOB_OPTIONS; i++) {
        struct new_job job = {.kind = "k", .options = job_options_none};
        assert_int_equal(outbox_add(&box, &job), 0);
        size_t sets = 1;
        for (size_t t = 0; t < 2 && texts[job_option_rows[i].kind][t]; t++, sets++) {
            assert_int_equal(
                job_option_set(&job.options, i, texts[job_option_rows[i].kind][t], why), 0);
            assert_int_equal(outbox_add(&box, &job), 0);
        }
        if (box.open_count + box.closed_count != sets)
            fail_msg("%s: %zu batches of %zu", job_option_rows[i].key, box.open_count, sets);
        while (box.open_count + box.closed_count)
            outbox_give_back(take());
        box.gate = box.taken;
    }
}

static void add_grouped(const char *kind, const char *group, const char *ordered)
{
    char why[JOB_OPTION_WHY_SIZE];
    struct new_job job = {.kind = kind, .options = job_options_none};
    assert_int_equal(job_option_set(&job.options, JOB_OPTION_group_key, group, why), 0);
    assert_int_equal(job_option_set(&job.options, JOB_OPTION_ordered, ordered, why), 0);
    assert_int_equal(outbox_add(&box, &job), 0);
}

/* Groups share a message, and only the jobs that are not ordered join an earlier one. */
static void test_ordered_jobs_keep_their_order(void **state)
{
    char seen[100] = "";
    struct msg m;
    (void)state;
    add_grouped("a", "1", "true");
    add_grouped("a", "22", "true");
    add_grouped("c", "3", "false");
    add_grouped("b", "4", "true");
    add_grouped("a", "5", "true");
    add_grouped("c", "6", "false");
    for (struct outbox_batch *b; (b = take()); outbox_give_back(b)) {
        outbox_message(b, 0, &m);
        assert_int_equal(m.submit.group_lengths.len, 4 * m.submit.count);
        (void)snprintf(seen + strlen(seen), 20, "%.*s%s ", SLICE_FMT(m.submit.group_keys),
                       m.submit.in_order ? "!" : "");
    }
    assert_string_equal(seen, "122! 4! 36 5! ");
    assert_int_equal(box.bytes, 0);
}

static void add_with(const char *kind, enum job_option option, const char *text)
{
    char why[JOB_OPTION_WHY_SIZE];
    struct new_job job = {.kind = kind, .options = job_options_none};
    assert_int_equal(job_option_set(&job.options, option, text, why), 0);
    assert_int_equal(outbox_add(&box, &job), 0);
}

/* Not even by joining the message of an earlier waiter. */
static void test_a_waiter_overtakes_no_job(void **state)
{
    char seen[100] = "";
    struct msg m;
    (void)state;
    add_with("m", JOB_OPTION_batch, "a");
    add_with("w", JOB_OPTION_after, "a");
    add_with("w", JOB_OPTION_after, "a");
    add_with("m", JOB_OPTION_batch, "a");
    add_with("w", JOB_OPTION_after, "a");
    for (struct outbox_batch *b; (b = take()); outbox_give_back(b)) {
        outbox_message(b, 0, &m);
        (void)snprintf(seen + strlen(seen), 20, "%u%c%s ", b->count, *b->template.kind,
                       m.submit.in_order ? "!" : "");
    }
    assert_string_equal(seen, "1m 2w! 1m 1w! ");
}

static void test_temporary_keys_have_their_own_batch(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) {
        struct new_job job = {.kind = "k", .options = job_options_none, .temporary_key = i % 2};
        assert_int_equal(outbox_add(&box, &job), 0);
    }
    assert_int_equal(box.open_count, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        TEST(test_goes_at_once_when_nothing_is_on_its_way),
        TEST(test_gathers_while_one_is_on_its_way),
        TEST(test_full_batch_waits_for_nobody),
        TEST(test_batch_closes_before_it_grows_beyond_its_bytes),
        TEST(test_each_set_of_options_has_its_own_batch),
        TEST(test_many_options_gather_side_by_side),
        TEST(test_options_with_the_same_hash_do_not_mix),
        TEST(test_more_options_than_open_batches_close_the_oldest),
        TEST(test_busy_options_do_not_starve_the_others),
        TEST(test_says_full_when_closed_batches_wait),
        TEST(test_takes_back),
        TEST(test_refuses_what_is_wrong),
        TEST(test_message_has_what_is_not_the_default),
        TEST(test_zero_is_said_where_it_is_not_the_default),
        TEST(test_own_value_is_said),
        TEST(test_each_option_parts_batches),
        TEST(test_a_waiter_overtakes_no_job),
        TEST(test_ordered_jobs_keep_their_order),
        TEST(test_temporary_keys_have_their_own_batch),
    };
    return cmocka_run_group_tests_name("outbox", tests, NULL, NULL);
}
