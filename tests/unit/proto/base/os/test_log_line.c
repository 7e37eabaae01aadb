/* test_log_line.c: what muster web and muster scheduler write to standard error. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "proto/base/os/log_line.h"
#include "tests/lib/full_pipe.h"

#define TIMEOUT_S 20

/* Logs with this descriptor as standard error. */
static void log_warning_to_fd(int fd, const char *text)
{
    int before = dup(STDERR_FILENO);
    assert_true(before >= 0 && dup2(fd, STDERR_FILENO) >= 0);
    log_line("warn", "%s", text);
    assert_true(dup2(before, STDERR_FILENO) >= 0);
    assert_int_equal(close(before), 0);
}

static void test_logging_to_a_full_pipe_does_not_block(void **state)
{
    (void)state;
    int fds[2];
    assert_true(open_full_pipe(fds));
    alarm(TIMEOUT_S); /* ends the test if it waits */
    log_warning_to_fd(fds[1], "lost");
    alarm(0);
    assert_int_equal(close(fds[0]) | close(fds[1]), 0);
}

static void test_control_characters_are_masked(void **state)
{
    (void)state;
    char line[200] = "";
    int fds[2];
    assert_int_equal(pipe2(fds, O_CLOEXEC), 0);
    log_warning_to_fd(fds[1], "a\x1b[31m \xC2\x9B"
                              "31m\n\xC3\xA9");
    assert_true(read(fds[0], line, sizeof line - 1) > 0);
    assert_non_null(strstr(line, " warn  a?[31m ?31m?\xC3\xA9\n"));
    assert_int_equal(close(fds[0]) | close(fds[1]), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_logging_to_a_full_pipe_does_not_block),
        cmocka_unit_test(test_control_characters_are_masked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
