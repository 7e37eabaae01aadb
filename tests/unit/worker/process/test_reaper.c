/* test_reaper.c: reapers whose system calls fail. The linker puts this file between them and libc
 * (--wrap). */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include "tests/unit/worker/exec_rig.h"

int __real_kill(pid_t pid, int sig);
int __wrap_kill(pid_t pid, int sig);
int __real_poll(struct pollfd *fds, nfds_t count, int timeout);
int __wrap_poll(struct pollfd *fds, nfds_t count, int timeout);

static const char *const commands[] = {"exec sleep 1000"};

static pid_t worker;
/* Which calls fail in reapers. A reaper inherits these flags when it is forked. */
static bool kill_fails, poll_fails;

/* The supervisor is the worker's child, a reaper the supervisor's. */
static bool is_reaper_process(void)
{
    return getpid() != worker && getppid() != worker;
}

int __wrap_kill(pid_t pid, int sig)
{
    if (!kill_fails || !is_reaper_process())
        return __real_kill(pid, sig);
    errno = EPERM;
    return -1;
}

int __wrap_poll(struct pollfd *fds, nfds_t count, int timeout)
{
    if (!poll_fails || timeout >= 0 || !is_reaper_process())
        return __real_poll(fds, count, timeout);
    errno = ENOMEM;
    return -1;
}

/* The reaper may not kill its command, as happens with `exec sudo sleep`. */
static void a_job_ends_though_its_command_became_another_user(void **state)
{
    struct exec_rig rig;
    struct job *job;

    (void)state;
    kill_fails = true;
    exec_rig_init(&rig, commands, 1);
    job = exec_rig_start(&rig, 0, slice_of("\x80", 1), 50);
    exec_rig_wait(&rig, job);
    assert_int_equal(job->outcome, OUTCOME_TIMEOUT);
    exec_rig_fini(&rig);
    kill_fails = false;
}

static void a_reaper_whose_poll_fails_fails_its_job(void **state)
{
    struct exec_rig rig;
    const struct job *job;

    (void)state;
    poll_fails = true;
    exec_rig_init(&rig, commands, 1);
    job = exec_rig_run(&rig, 0);
    assert_int_equal(job->outcome, OUTCOME_FAILED);
    assert_string_equal(job->note->code, "supervision_lost");
    exec_rig_fini(&rig);
    poll_fails = false;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_job_ends_though_its_command_became_another_user),
        cmocka_unit_test(a_reaper_whose_poll_fails_fails_its_job),
    };

    worker = getpid();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
