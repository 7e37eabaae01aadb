/* When a process counts as unresponsive: a real socket, in virtual time. */

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sys/socket.h>
#include <unistd.h>

#include "worker/app/read_watch.h"

enum { WORKER, PROCESS };

static struct read_watch watch;
static int ends[2];
static uint64_t now_us;
static char line[100];

static int setup(void **unused)
{
    (void)unused;
    watch = (struct read_watch){0};
    return socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
}

static int teardown(void **unused)
{
    (void)unused;
    return close(ends[WORKER]) || close(ends[PROCESS]);
}

/* Returns false if the socket is full. */
static bool send_line(void)
{
    return read_watch_send(&watch, ends[WORKER], line, sizeof line) > 0;
}

static bool send_job(void)
{
    read_watch_on_job(&watch, sizeof line);
    return send_line();
}

static void read_line(void)
{
    assert_int_equal(recv(ends[PROCESS], line, sizeof line, MSG_DONTWAIT), sizeof line);
}

static bool is_unresponsive_after(unsigned seconds)
{
    bool unresponsive = false;
    for (unsigned i = 0; i < seconds; i++) {
        now_us += 1000000;
        unresponsive = read_watch_check(&watch, ends[WORKER], now_us);
    }
    return unresponsive;
}

static void a_process_is_unresponsive_until_it_reads_its_job(void **unused)
{
    (void)unused;
    for (int round = 0; round < 2; round++) {
        assert_true(send_job());
        assert_false(is_unresponsive_after(30));
        assert_true(is_unresponsive_after(1));
        read_line();
        assert_false(is_unresponsive_after(1));
    }
}

static void later_jobs_and_lines_do_not_delay_the_warning(void **unused)
{
    (void)unused;
    for (int i = 0; i < 6; i++) {
        assert_true(send_job());
        assert_true(send_line());
        assert_false(is_unresponsive_after(5));
    }
    assert_true(is_unresponsive_after(1));
}

static void lines_during_a_long_job_do_not_count(void **unused)
{
    (void)unused;
    assert_true(send_job());
    read_line();
    assert_true(send_line());
    assert_false(is_unresponsive_after(100));
}

static void lines_sent_before_a_long_job_began_do_not_count(void **unused)
{
    (void)unused;
    assert_true(send_job());
    assert_true(send_line());
    assert_true(send_line());
    read_line();
    assert_false(is_unresponsive_after(100));
}

static void a_process_that_is_always_one_job_behind_is_reading(void **unused)
{
    (void)unused;
    assert_true(send_job());
    for (int i = 0; i < 10; i++) {
        assert_false(is_unresponsive_after(20));
        read_line();
        assert_true(send_job());
        assert_false(is_unresponsive_after(20));
        assert_true(send_job());
        read_line();
    }
}

static void a_job_behind_a_full_socket_is_unread(void **unused)
{
    (void)unused;
    while (send_line())
        continue;
    assert_false(is_unresponsive_after(100));
    assert_false(send_job());
    assert_true(is_unresponsive_after(31));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_process_is_unresponsive_until_it_reads_its_job),
        TEST(later_jobs_and_lines_do_not_delay_the_warning),
        TEST(lines_during_a_long_job_do_not_count),
        TEST(lines_sent_before_a_long_job_began_do_not_count),
        TEST(a_process_that_is_always_one_job_behind_is_reading),
        TEST(a_job_behind_a_full_socket_is_unread),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
