/* test_metrics.c: how the answers of brokers become lines for Prometheus. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "client/web/api/metrics_text.h"
#include "proto/wire/wire.h"

#define MAX 65536

struct fixture {
    struct buf page, bodies[METRICS_ASKS];
    char text[MAX];
};

static const char *render_metrics(struct fixture *f, const struct metrics_broker *brokers,
                                  size_t count)
{
    buf_reset(&f->page);
    assert_int_equal(metrics_write(&f->page, brokers, count), 0);
    assert_true(f->page.len < sizeof f->text);
    memcpy(f->text, f->page.data, f->page.len);
    f->text[f->page.len] = '\0';
    return f->text;
}

static void assert_line(const char *page, const char *line)
{
    char whole[512];
    (void)snprintf(whole, sizeof whole, "\n%s\n", line);
    if (!strstr(page, whole))
        fail_msg("no line %s in\n%s", line, page);
}

static void put_uint_field(struct buf *out, const char *key, uint64_t value)
{
    wire_cstr(out, key);
    wire_uint(out, value);
}

static void put_failing_worker(struct buf *out, const char *name, uint64_t slots, uint64_t running,
                               const char *retry_at)
{
    wire_map(out, 5);
    wire_cstr(out, "name");
    wire_cstr(out, name);
    put_uint_field(out, "slots", slots);
    put_uint_field(out, "running", running);
    wire_cstr(out, "state");
    wire_cstr(out, "alive");
    wire_cstr(out, "failing");
    wire_array(out, 1);
    wire_map(out, 1);
    wire_cstr(out, "retry_at");
    wire_cstr(out, retry_at);
}

static struct metrics_broker make_metrics_broker(const struct fixture *f, const char *name)
{
    struct metrics_broker b = {.name = name};
    for (size_t i = 0; i < METRICS_ASKS; i++)
        b.bodies[i] = buf_slice(&f->bodies[i]);
    return b;
}

static void test_names_are_escaped(void **state)
{
    struct fixture *f = *state;
    wire_array(&f->bodies[METRICS_QUEUES], 1);
    wire_map(&f->bodies[METRICS_QUEUES], 2);
    put_uint_field(&f->bodies[METRICS_QUEUES], "ready", 3);
    wire_cstr(&f->bodies[METRICS_QUEUES], "queue");
    wire_cstr(&f->bodies[METRICS_QUEUES], "a\"b\\c\nd");
    struct metrics_broker b = make_metrics_broker(f, "ipc://\"x\"");
    assert_line(
        render_metrics(f, &b, 1),
        "muster_jobs{broker=\"ipc://\\\"x\\\"\",queue=\"a\\\"b\\\\c\\nd\",state=\"ready\"} 3");
}

static void put_histogram(struct buf *out, const char *key, uint64_t count)
{
    wire_cstr(out, key);
    wire_map(out, 3);
    wire_cstr(out, "buckets");
    wire_array(out, 1);
    wire_array(out, 2);
    wire_float(out, 0.005);
    wire_uint(out, count / 2);
    put_uint_field(out, "count", count);
    wire_cstr(out, "sum");
    wire_float(out, 7.5);
}

/* A histogram without measurements has no lines. */
static void test_only_histograms_with_measurements_are_rendered(void **state)
{
    struct fixture *f = *state;
    struct buf *queues = &f->bodies[METRICS_QUEUES];
    wire_array(queues, 1);
    wire_map(queues, 3);
    wire_cstr(queues, "queue");
    wire_cstr(queues, "q");
    put_histogram(queues, "wait_histogram", 5);
    put_histogram(queues, "run_histogram", 0);
    struct metrics_broker b = make_metrics_broker(f, "b");
    const char *page = render_metrics(f, &b, 1);
    assert_line(page, "muster_job_wait_seconds_bucket{broker=\"b\",queue=\"q\",le=\"0.005\"} 2\n"
                      "muster_job_wait_seconds_bucket{broker=\"b\",queue=\"q\",le=\"+Inf\"} 5\n"
                      "muster_job_wait_seconds_sum{broker=\"b\",queue=\"q\"} 7.5\n"
                      "muster_job_wait_seconds_count{broker=\"b\",queue=\"q\"} 5");
    assert_null(strstr(page, "muster_job_run_seconds_count{"));
}

/* Prometheus would refuse two lines with the same labels. */
static void test_workers_with_the_same_name_are_summed(void **state)
{
    struct fixture *f = *state;
    struct buf *workers = &f->bodies[METRICS_WORKERS];
    wire_array(workers, 3);
    put_failing_worker(workers, "w", 4, 6, "2026-01-01T00:00:00.000Z"); /* 2 of 6 are prefetched */
    put_failing_worker(workers, "other", 1, 0, NULL);
    put_failing_worker(workers, "w", 2, 1, NULL);
    struct metrics_broker b = make_metrics_broker(f, "b");
    const char *page = render_metrics(f, &b, 1);
    assert_line(page, "muster_worker_slots{broker=\"b\",worker=\"w\"} 6");
    assert_line(page, "muster_worker_busy_slots{broker=\"b\",worker=\"w\"} 5");
    assert_line(page, "muster_worker_failing_kinds{broker=\"b\",worker=\"w\"} 1");
    assert_line(page, "muster_worker_busy_slots{broker=\"b\",worker=\"other\"} 0");
    assert_line(page, "muster_workers{broker=\"b\",state=\"alive\"} 3");
    assert_line(page, "muster_workers{broker=\"b\",state=\"suspect\"} 0");
}

static void test_unknown_values_have_no_line(void **state)
{
    struct fixture *f = *state;
    struct buf *stats = &f->bodies[METRICS_STATS];
    wire_map(stats, 3);
    wire_cstr(stats, "lapses");
    wire_nil(stats);
    put_uint_field(stats, "clients", 2);
    wire_cstr(stats, "uptime_s");
    wire_float(stats, 1.25);
    struct metrics_broker both[] = {make_metrics_broker(f, "here"), {.name = "away"}};
    const char *page = render_metrics(f, both, 2);
    assert_line(page, "muster_up{broker=\"here\"} 1\nmuster_up{broker=\"away\"} 0");
    assert_line(page, "muster_clients{broker=\"here\"} 2");
    assert_line(page, "muster_uptime_seconds{broker=\"here\"} 1.25");
    assert_null(strstr(page, "muster_workers_lost_total{"));
    assert_null(strstr(page, "muster_workers{"));
}

/* Answers of an unexpected shape, as from a newer or broken broker, are ignored. */
static void test_malformed_answers_are_ignored(void **state)
{
    struct fixture *f = *state;
    const struct slice bodies[] = {slice_str("\xdd\xff\xff\xff\xff"), slice_str("\x91\x01"),
                                   slice_str("\x92\x81\xa5queue\xa1q"), slice_str("\xc0")};
    for (size_t i = 0; i < sizeof bodies / sizeof bodies[0]; i++) {
        struct metrics_broker b = {.name = "b", .bodies = {bodies[i], bodies[i], bodies[i]}};
        assert_line(render_metrics(f, &b, 1), "muster_up{broker=\"b\"} 1");
    }
}

static int set_up(void **state)
{
    struct fixture *f = *state = calloc(1, sizeof *f);
    buf_init(&f->page, MAX);
    for (size_t i = 0; i < METRICS_ASKS; i++)
        buf_init(&f->bodies[i], MAX);
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    buf_fini(&f->page);
    for (size_t i = 0; i < METRICS_ASKS; i++)
        buf_fini(&f->bodies[i]);
    free(f);
    return 0;
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(test_##name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(names_are_escaped),
        TEST(only_histograms_with_measurements_are_rendered),
        TEST(workers_with_the_same_name_are_summed),
        TEST(unknown_values_have_no_line),
        TEST(malformed_answers_are_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
