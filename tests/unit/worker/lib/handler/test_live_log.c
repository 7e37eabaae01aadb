/* test_live_log.c: a job's log that one thread writes while another reads it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>
#include <pthread.h>
#include <stdatomic.h>

#include "worker/job_io/capture.h"
#include "worker/lib/handler/job.h"
#include "worker/lib/handler/live_log.h"

#define LINES      200000u
#define LINE_BYTES 8u /* "1234567\n" */

static struct job job;
static atomic_uint news;

static void count_notification(void *ctx)
{
    (void)ctx;
    atomic_fetch_add(&news, 1);
}

static void expect_read(struct live_log *l, uint64_t offset, uint64_t first, const char *text)
{
    struct buf out;

    buf_init(&out, 100);
    live_log_read(l, &job, 4, &offset, &out);
    assert_int_equal(offset, first);
    assert_int_equal(out.len, strlen(text));
    assert_memory_equal(out.data ? out.data : (const uint8_t *)"", text, out.len);
    buf_fini(&out);
}

static void parts_are_read_by_their_offsets(void **state)
{
    struct live_log l;
    struct capture log;

    (void)state;
    atomic_store(&news, 0);
    live_log_init(&l, count_notification, NULL);
    capture_init(&log, 6, true);
    expect_read(&l, 0, 0, ""); /* it has not begun */
    live_log_attach(&l, &job, &log);
    capture_add(&log, "abcd", 4);
    assert_int_equal(atomic_load(&news), 1);
    expect_read(&l, 1, 1, "bcd");
    expect_read(&l, 4, 4, "");
    capture_add(&log, "efgh", 4); /* the last 6 are kept */
    capture_add(&log, "i", 1);
    assert_int_equal(atomic_load(&news), 2);
    expect_read(&l, 1, 3, "defg");
    expect_read(&l, 99, 3, "defg"); /* an offset beyond the end */
    assert_int_equal(live_log_detach(&log), 9);
    expect_read(&l, 0, 0, "");
    live_log_attach(&l, &job, &log);
    assert_int_equal(live_log_detach(&log), 0); /* nobody has read it */
    capture_fini(&log);
    live_log_fini(&l);
}

static void a_waiting_reader_is_woken_even_after_another_has_read(void **state)
{
    struct live_log l;
    struct capture log;

    (void)state;
    atomic_store(&news, 0);
    live_log_init(&l, count_notification, NULL);
    capture_init(&log, 6, true);
    live_log_attach(&l, &job, &log);
    capture_add(&log, "abc", 3);
    expect_read(&l, 3, 3, "");
    expect_read(&l, 0, 0, "abc");
    capture_add(&log, "d", 1);
    assert_int_equal(atomic_load(&news), 1);
    (void)live_log_detach(&log);
    capture_fini(&log);
    live_log_fini(&l);
}

static void *write_lines(void *arg)
{
    struct capture *log = arg;
    char line[LINE_BYTES + 1];

    for (unsigned i = 0; i < LINES; i++) {
        snprintf(line, sizeof line, "%07u\n", i);
        capture_add(log, line, LINE_BYTES);
    }
    return NULL;
}

/* Each byte that the reader gets must match its offset, however much the reader has missed. */
static void a_concurrent_reader_gets_the_bytes_of_its_offset(void **state)
{
    struct live_log l;
    struct capture log;
    struct buf out;
    pthread_t writer;
    uint64_t offset = 0;
    char line[LINE_BYTES + 1];

    (void)state;
    live_log_init(&l, count_notification, NULL);
    capture_init(&log, 4096, true);
    live_log_attach(&l, &job, &log);
    buf_init(&out, 4096);
    assert_int_equal(pthread_create(&writer, NULL, write_lines, &log), 0);
    while (offset < (uint64_t)LINES * LINE_BYTES) {
        buf_reset(&out);
        live_log_read(&l, &job, 1000, &offset, &out);
        for (size_t i = 0; i < out.len; i++) {
            uint64_t at = offset + i;
            snprintf(line, sizeof line, "%07u\n", (unsigned)(at / LINE_BYTES));
            assert_int_equal(out.data[i], line[at % LINE_BYTES]);
        }
        offset += out.len;
    }
    assert_int_equal(pthread_join(writer, NULL), 0);
    assert_int_equal(live_log_detach(&log), (uint64_t)LINES * LINE_BYTES);
    buf_fini(&out);
    capture_fini(&log);
    live_log_fini(&l);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(parts_are_read_by_their_offsets),
        cmocka_unit_test(a_waiting_reader_is_woken_even_after_another_has_read),
        cmocka_unit_test(a_concurrent_reader_gets_the_bytes_of_its_offset),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
