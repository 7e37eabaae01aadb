/* test_reply.c: jobs and queues as people get them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <jansson.h>

#include "broker/run/out/reply.h"
#include "proto/json/json.h"

static struct buf out;

static int set_up(void **state)
{
    (void)state;
    buf_init(&out, 1u << 20);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    buf_fini(&out);
    return 0;
}

static void expect_json(const char *text)
{
    struct buf json;
    buf_init(&json, 1u << 20);
    assert_int_equal(out.error, 0);
    assert_int_equal(msgpack_to_json(buf_slice(&out), &json), 0);
    (void)buf_append(&json, "", 1);
    assert_string_equal((const char *)json.data, text);
    buf_fini(&json);
}

/* Each of these members, whatever else there is: options are added, and test_job_options.py has all
 * of them. */
static void expect_job(const char *members)
{
    const char *key;
    json_t *value, *job = msgpack_to_jansson(buf_slice(&out)),
                   *wanted = json_loads(members, 0, NULL);
    assert_non_null(job);
    assert_non_null(wanted);
    json_object_foreach(wanted, key, value)
    {
        if (!json_equal(value, json_object_get(job, key)))
            fail_msg("%s is not as in %s", key, members);
    }
    json_decref(job);
    json_decref(wanted);
}

static struct job_view plain_view(void)
{
    return (struct job_view){
        .id = 256,
        .head = {.id = 256,
                 .created_ms = 1700000000000,
                 .due_ms = 1700000001000,
                 .priority = 5,
                 .state = JOB_READY},
        .spec = job_spec_default,
        .queue = slice_str("mail"),
        .kind = slice_str("email.send"),
        .args = slice_str("\x81\xA1k\x01"),
        .waits = WAITS_NO_WORKER,
    };
}

static void a_waiting_job(void **state)
{
    (void)state;
    char wanted[1024];
    struct job_view view = plain_view();
    reply_job(&out, &view);
    snprintf(wanted, sizeof wanted,
             "{\"id\":\"0000000000080\",\"kind\":\"email.send\",\"queue\":\"mail\","
             "\"state\":\"ready\",\"priority\":5,\"args\":{\"k\":1},"
             "\"created_at\":\"2023-11-14T22:13:20.000Z\",\"run_at\":\"2023-11-14T22:13:21.000Z\","
             "\"started_at\":null,\"finished_at\":null,\"schedule\":null,"
             "\"nominal_time\":null,\"max_attempts\":25,"
             "\"backoff\":\"exponential:15s:6h\",\"run_timeout\":\"30m\",\"meta\":null,"
             "\"expires_at\":null,\"set_by\":{},\"failures\":0,"
             "\"losses\":0,\"result\":null,\"error\":null,\"waits\":{\"reason\":\"%s\","
             "\"text\":\"%s\",\"job\":null},\"stopping\":false,\"worker\":null,\"attempts\":[]}",
             waits_name(WAITS_NO_WORKER), waits_text(WAITS_NO_WORKER));
    expect_job(wanted);
}

static void a_parked_job(void **state)
{
    (void)state;
    const struct attempt attempt = {.number = 1,
                                    .run = 1,
                                    .outcome = ATTEMPT_FAILED,
                                    .exit_status = 65,
                                    .started_ms = 1700000000000,
                                    .ended_ms = 1700000000500,
                                    .worker = slice_str("w-1"),
                                    .code = slice_str("exit_65"),
                                    .log = slice_str("bad \xFF byte")};
    struct job_view view = plain_view();
    view.head.state = JOB_PARKED;
    view.head.failures = 1;
    view.waits = WAITS_NONE;
    view.args = SLICE_EMPTY;
    view.code = slice_str("exit_65");
    view.message = slice_str("no such file");
    view.started_ms = 1700000000000;
    view.worker = slice_str("w-1");
    view.attempts = (struct attempt *)(uintptr_t)&attempt;
    view.attempt_count = 1;
    reply_job(&out, &view);
    expect_job(
        "{\"id\":\"0000000000080\",\"kind\":\"email.send\",\"queue\":\"mail\",\"state\":\"parked\","
        "\"priority\":5,\"args\":null,\"created_at\":\"2023-11-14T22:13:20.000Z\",\"run_at\":null,"
        "\"started_at\":\"2023-11-14T22:13:20.000Z\",\"finished_at\":\"2023-11-14T22:13:21.000Z\","
        "\"schedule\":null,\"nominal_time\":null,\"max_attempts\":25,"
        "\"backoff\":\"exponential:15s:6h\",\"run_timeout\":\"30m\",\"meta\":null,\"expires_at\":"
        "null,\"set_by\":{},\"failures\":1,\"losses\":0,"
        "\"result\":null,\"error\":{\"code\":"
        "\"exit_65\",\"message\":\"no such file\"},\"waits\":null,\"stopping\":false,\"worker\":"
        "\"w-1\",\"attempts\":[{\"attempt\":1,\"worker\":\"w-1\",\"started_at\":"
        "\"2023-11-14T22:13:20.000Z\",\"ended_at\":\"2023-11-14T22:13:20.500Z\",\"outcome\":"
        "\"failed\",\"code\":\"exit_65\",\"message\":null,\"exit_status\":65,\"signal\":null,"
        "\"log\":\"bad \xEF\xBF\xBD byte\",\"progress\":null}]}");
}

static void what_an_order_did(void **state)
{
    (void)state;
    static const enum order_effect effects[] = {ORDER_CHANGED, ORDER_UNCHANGED};
    for (int i = 0; i < 2; i++) {
        struct job_view view = plain_view();
        view.order = (uint8_t)effects[i];
        buf_reset(&out);
        reply_job(&out, &view);
        json_t *job = msgpack_to_jansson(buf_slice(&out));
        assert_int_equal(json_is_true(json_object_get(job, "changed")),
                         effects[i] == ORDER_CHANGED);
        assert_true(json_is_boolean(json_object_get(job, "changed")));
        json_decref(job);
    }
}

static void jobs_that_are_not_there(void **state)
{
    (void)state;
    const struct job_view views[] = {{.id = 256, .error = MUSTER_ENOTFOUND},
                                     {.id = 256, .error = MUSTER_EGONE}};
    reply_jobs(&out, views, 2);
    expect_json("[null,{\"id\":\"0000000000080\",\"error\":{\"code\":\"gone\",\"message\":\"it has "
                "finished and is no longer kept\"}}]");
}

static void a_job_that_was_just_deleted(void **state)
{
    (void)state;
    const struct job_view view = {.id = 256, .error = MUSTER_EGONE, .order = ORDER_CHANGED};
    reply_jobs(&out, &view, 1);
    expect_json("[{\"id\":\"0000000000080\",\"error\":{\"code\":\"gone\",\"message\":\"it has "
                "finished and is no longer kept\"},\"changed\":true}]");
}

static void a_running_job(void **state)
{
    (void)state;
    struct job_view view = plain_view();
    view.running = view.stopping = true;
    view.waits = WAITS_NONE;
    reply_job(&out, &view);
    json_t *job = msgpack_to_jansson(buf_slice(&out));
    assert_non_null(job);
    assert_string_equal(json_string_value(json_object_get(job, "state")), "running");
    assert_true(json_is_true(json_object_get(job, "stopping")));
    json_decref(job);
}

static void a_run_of_a_schedule(void **state)
{
    (void)state;
    struct job_view view = plain_view();
    view.spec.schedule = slice_str("daily");
    view.spec.nominal_ms = 1700000000000;
    reply_job(&out, &view);
    json_t *job = msgpack_to_jansson(buf_slice(&out));
    assert_non_null(job);
    assert_string_equal(json_string_value(json_object_get(job, "schedule")), "daily");
    assert_string_equal(json_string_value(json_object_get(job, "nominal_time")),
                        "2023-11-14T22:13:20.000Z");
    json_decref(job);
}

static void expect_member(const char *key, const char *text)
{
    json_t *job = msgpack_to_jansson(buf_slice(&out));
    assert_string_equal(json_string_value(json_object_get(job, key)), text);
    json_decref(job);
}

/* As a submit would say it. */
static void what_it_was_submitted_with(void **state)
{
    (void)state;
    struct job_view view = plain_view();
    view.spec.backoff = (struct backoff){BACKOFF_LINEAR, 250, 5000, 600000};
    view.spec.run_timeout_ms = 90000;
    view.spec.expires_ms = 1700000000000;
    view.spec.meta = slice_str("trace-1");
    reply_job(&out, &view);
    expect_member("backoff", "linear:5s:10m");
    expect_member("run_timeout", "1m30s");
    expect_member("expires_at", "2023-11-14T22:13:20.000Z");
    expect_member("meta", "trace-1");
    view.spec.backoff = (struct backoff){BACKOFF_FIXED, 250, 5000, 21600000};
    view.spec.meta = slice_of("\xff\0", 2); /* bytes come as base64 */
    buf_reset(&out);
    reply_job(&out, &view);
    expect_member("meta", "/wA=");
    expect_member("backoff", "fixed:5s");
}

static void queues(void **state)
{
    (void)state;
    const struct queue_view view = {.info = {.name = slice_str("mail"),
                                             .paused = true,
                                             .counters = {.ready = 1,
                                                          .scheduled = 3,
                                                          .blocked = 10,
                                                          .failing = 11,
                                                          .parked = 4,
                                                          .completed = 5,
                                                          .failed = 6,
                                                          .lost = 7,
                                                          .cancelled = 8,
                                                          .expired = 9}},
                                    .running = 2,
                                    .oldest_ready_ms = 1500,
                                    .oldest_waiting_ms = 500,
                                    .holds = 11,
                                    .figures = {.per_s = {10.5, 11.5, 12.5, 0.25},
                                                .per_s_1m = {13.5, 14.5, 15.5, 0.75},
                                                .latency = {[LATENCY_RUN] = {9, 1500, 2500, 1}}}};
    reply_queues(&out, &view, 1);
    expect_json("[{\"queue\":\"mail\",\"paused\":true,\"ready\":1,\"running\":2,\"scheduled\":3,"
                "\"blocked\":10,\"failing\":11,\"parked\":4,\"completed\":5,\"failed\":6,\"lost\":"
                "7,\"cancelled\":"
                "8,\"expired\":9,"
                "\"oldest_ready_s\":1.5,\"oldest_waiting_s\":0.5,\"holds\":11,\"submitted_per_s\":"
                "10.5,\"completed_per_s\":11.5,"
                "\"failed_per_s\":12.5,\"parked_per_s\":0.25,"
                "\"submitted_per_s_1m\":13.5,\"completed_per_s_1m\":14.5,"
                "\"failed_per_s_1m\":15.5,\"parked_per_s_1m\":0.75,\"wait_ms\":null,"
                "\"run_ms\":{\"p50\":1.5,\"p95\":2.5,\"p99\":0.001},\"total_ms\":null}]");
}

/* Cumulative, and the sum in seconds. */
static void metrics_of_a_queue(void **state)
{
    (void)state;
    const struct spans spans = {
        .latency = {[LATENCY_RUN] = {.counts = {2, 0, 3, [SPAN_BOUNDS] = 1}, .sum_us = 1500000}}};
    const struct queue_view view = {
        .info = {.name = slice_str("mail"),
                 .counters = {.submitted = 7, .parked_total = 8, .trimmed = 9}},
        .spans = &spans};
    reply_queues(&out, &view, 1);
    json_t *all = msgpack_to_jansson(buf_slice(&out)), *told = json_array_get(all, 0);
    const json_t *run = json_object_get(told, "run_histogram");
    assert_int_equal(json_integer_value(json_object_get(told, "submitted")), 7);
    assert_int_equal(json_integer_value(json_object_get(told, "parked_ever")), 8);
    assert_int_equal(json_integer_value(json_object_get(told, "trimmed")), 9);
    assert_int_equal(json_integer_value(json_object_get(run, "count")), 6);
    assert_true(json_real_value(json_object_get(run, "sum")) == 1.5);
    const json_t *buckets = json_object_get(run, "buckets");
    assert_int_equal(json_array_size(buckets), SPAN_BOUNDS);
    static const uint64_t counts[] = {2, 2, 5, 5};
    for (size_t i = 0; i < 4; i++)
        assert_int_equal(json_integer_value(json_array_get(json_array_get(buckets, i), 1)),
                         counts[i]);
    assert_true(json_real_value(json_array_get(json_array_get(buckets, 0), 0)) == 0.005);
    json_decref(all);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_waiting_job),
        TEST(a_parked_job),
        TEST(what_an_order_did),
        TEST(jobs_that_are_not_there),
        TEST(a_job_that_was_just_deleted),
        TEST(a_running_job),
        TEST(a_run_of_a_schedule),
        TEST(what_it_was_submitted_with),
        TEST(queues),
        TEST(metrics_of_a_queue),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
