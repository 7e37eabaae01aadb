/* test_start.c: a broker that is started with too few descriptors says so, and does not crash. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "broker/run/broker.h"
#include "broker/run/config/options.h"
#include "broker/run/start.h"

#define MOST 200

/* Returns the exit status of a broker that is stopped as soon as it serves. */
static int run_broker_with_descriptor_limit(const struct config *config, rlim_t descriptors)
{
    pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        const struct signalfd_siginfo end = {.ssi_signo = SIGTERM};
        const struct rlimit limit = {descriptors, descriptors};
        int fds[2];
        if (pipe2(fds, O_CLOEXEC | O_NONBLOCK) ||
            write(fds[1], &end, sizeof end) != (ssize_t)sizeof end ||
            setrlimit(RLIMIT_NOFILE, &limit))
            _exit(EXIT_USAGE);
        _exit(start_broker(config, fds[0], false));
    }
    int status;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    if (!WIFEXITED(status))
        fail_msg("with %lu descriptors: signal %d", (unsigned long)descriptors, WTERMSIG(status));
    return WEXITSTATUS(status);
}

static void too_few_descriptors_fail_the_start_without_a_crash(void **state)
{
    char dir[] = "/tmp/muster-test-start-XXXXXX", sockets[3][64], command[64];
    (void)state;
    assert_non_null(mkdtemp(dir));
    for (int i = 0; i < 3; i++)
        snprintf(sockets[i], sizeof sockets[i], "ipc://%s/%d", dir, i);
    char *argv[] = {"musterd",   "--data",   dir,      "--frontend", sockets[0],
                    "--backend", sockets[1], "--feed", sockets[2],   NULL};
    struct config config;
    assert_int_equal(options_read(&config, 9, argv), OPTIONS_RUN);
    rlim_t descriptors = 8;
    while (run_broker_with_descriptor_limit(&config, descriptors) != 0)
        assert_true(++descriptors < MOST);
    config_fini(&config);
    snprintf(command, sizeof command, "rm -r %s", dir);
    assert_int_equal(system(command), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(too_few_descriptors_fail_the_start_without_a_crash),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
