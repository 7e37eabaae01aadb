/* Nothing runs on when the worker, the supervisor or a reaper is killed with SIGKILL. Real
 * processes; this one is a child subreaper, so that it sees who is left. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>
#include <dirent.h>
#include <errno.h>
#include <linux/sockios.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/base/os/clock.h"
#include "tests/unit/worker/exec_rig.h"
#include "worker/process/tree.h"

#define DEADLINE_MS 20000u

enum { STAYS, STAYS_IN_GROUP, DAEMON, QUICK, WHO, COMMAND_COUNT };

static const char *const commands[COMMAND_COUNT] = {
    [STAYS] = "echo $$ > $RIG_DIR/stays; exec sleep 1000",
    [STAYS_IN_GROUP] = "sleep 1000 & echo $! > $RIG_DIR/group; trap '' TERM HUP INT; echo $PPID > "
                       "$RIG_DIR/reaper; sleep 1000",
    [DAEMON] = "setsid sh -c 'setsid sh -c \"trap : TERM; echo \\$\\$ > $RIG_DIR/daemon; while :; "
               "do sleep 1; "
               "done\" &' & sleep 1000",
    [QUICK] = "true",
    [WHO] = "echo $PPID > $RIG_DIR/reaper",
};

static char dir[] = "/tmp/muster-supervisor-XXXXXX";

static pid_t noted(const char *name)
{
    return noted_pid(dir, name);
}

static void wait_state(pid_t pid, char wanted)
{
    uint64_t until = clock_ms() + DEADLINE_MS;
    char path[64], state = 0;

    snprintf(path, sizeof path, "/proc/%ld/stat", (long)pid);
    while (state != wanted) {
        FILE *f = fopen(path, "r");
        assert_non_null(f);
        assert_int_equal(fscanf(f, "%*d (%*[^)]) %c", &state), 1);
        fclose(f);
        assert_true(clock_ms() < until);
    }
}

/* Waits for every child; returns how many there were. */
static int reap_all(void)
{
    int count = 0;

    while (waitpid(-1, NULL, 0) > 0)
        count++;
    assert_int_equal(errno, ECHILD);
    return count;
}

/* A worker with one slot a command, in a process of its own. */
static pid_t start_worker(size_t first, size_t last)
{
    pid_t pid = fork();

    if (pid != 0) {
        assert_true(pid > 0);
        return pid;
    }
    struct supervisor s;
    struct job_env job = {.job_id = "id"};
    struct reaper_ends reaper;

    if (supervisor_start(commands, COMMAND_COUNT, &s))
        _exit(1);
    for (size_t i = first; i <= last; i++)
        if (supervisor_spawn(&s, i, &job, (int[]){0, 1, 2}, &reaper))
            _exit(1);
    for (;;)
        pause();
}

static int setup(void **state)
{
    (void)state;
    assert_non_null(mkdtemp(dir));
    setenv("RIG_DIR", dir, 1);
    return prctl(PR_SET_CHILD_SUBREAPER, 1);
}

static int teardown(void **state)
{
    (void)state;
    tree_end();
    return rmdir(dir);
}

static void killing_the_worker_leaves_nothing(void **state)
{
    pid_t worker = start_worker(STAYS, DAEMON);
    pid_t stays = noted("stays"), group = noted("group"), daemon = noted("daemon");

    (void)state;
    noted("reaper");
    assert_int_equal(kill(daemon, 0), 0);
    kill(worker, SIGKILL);
    expect_gone(stays);
    expect_gone(group);
    expect_gone(daemon);
    assert_int_equal(reap_all(),
                     2); /* the worker, and its supervisor: all else was reaped by them */
}

/* What a killed reaper leaves goes to the supervisor, which ends it at once. */
static void killing_a_reaper_ends_its_command(void **state)
{
    pid_t worker = start_worker(STAYS_IN_GROUP, STAYS_IN_GROUP);
    pid_t group = noted("group"), reaper = noted("reaper");

    (void)state;
    kill(reaper, SIGKILL);
    expect_gone(group);
    kill(worker, SIGKILL);
    assert_int_equal(reap_all(), 2);
}

/* With the supervisor killed, reapers are on their own; they end with the worker all the same. */
static void killing_supervisor_and_worker_leaves_nothing(void **state)
{
    pid_t worker = start_worker(STAYS_IN_GROUP, DAEMON);
    pid_t group = noted("group"), reaper = noted("reaper"), daemon = noted("daemon");
    char path[64];
    long supervisor = 0;

    (void)state;
    snprintf(path, sizeof path, "/proc/%ld/stat", (long)reaper);
    FILE *f = fopen(path, "r");
    assert_non_null(f);
    assert_int_equal(fscanf(f, "%*d (%*[^)]) %*c %ld", &supervisor), 1);
    fclose(f);
    kill((pid_t)supervisor, SIGKILL);
    kill(worker, SIGKILL);
    expect_gone(group);
    expect_gone(daemon);
    reap_all();
}

/* Ctrl-C in a terminal reaches every process of the worker's group: the supervisor must not hear
 * it. */
static void the_supervisor_is_deaf_to_signals(void **state)
{
    struct exec_rig rig;

    (void)state;
    exec_rig_init(&rig, commands, COMMAND_COUNT);
    for (const int *sig = (const int[]){SIGINT, SIGTERM, SIGHUP, SIGQUIT, 0}; *sig; sig++)
        kill(rig.supervisor.pid, *sig);
    assert_int_equal(exec_rig_run(&rig, QUICK)->outcome, OUTCOME_COMPLETED);
    assert_int_not_equal(getsid(rig.supervisor.pid), getsid(0));
    exec_rig_fini(&rig);
    assert_int_equal(reap_all(), 0);
}

static void a_lost_supervisor_is_noticed(void **state)
{
    struct exec_rig rig;

    (void)state;
    exec_rig_init(&rig, commands, COMMAND_COUNT);
    assert_int_equal(exec_rig_run(&rig, QUICK)->outcome, OUTCOME_COMPLETED); /* a reaper is idle */
    kill(rig.supervisor.pid, SIGKILL);
    waitpid(rig.supervisor.pid, NULL, 0);
    assert_int_equal(exec_rig_run(&rig, QUICK)->outcome, OUTCOME_RELEASED);
    assert_int_equal(rig.orphaned, 1);
    exec_rig_fini(&rig);
    reap_all(); /* the idle reaper was left to us */
}

static void a_lost_reaper_fails_the_attempt(void **state)
{
    struct exec_rig rig;
    struct job *job;

    (void)state;
    exec_rig_init(&rig, commands, COMMAND_COUNT);
    job = exec_rig_start(&rig, STAYS_IN_GROUP, slice_of("\x80", 1), 60000);
    pid_t group = noted("group");
    kill(noted("reaper"), SIGKILL);
    exec_rig_wait(&rig, job);
    assert_int_equal(job->outcome, OUTCOME_FAILED);
    assert_string_equal(job->note->code, "supervision_lost");
    expect_gone(group);
    exec_rig_fini(&rig);
    assert_int_equal(reap_all(), 0);
}

/* ---- reapers that are used again ---- */

/* The reaper that a job had. */
static pid_t reaper_of_next(struct exec_rig *rig)
{
    assert_int_equal(exec_rig_run(rig, WHO)->outcome, OUTCOME_COMPLETED);
    return noted("reaper");
}

static void a_reaper_takes_command_after_command(void **state)
{
    struct exec_rig rig;
    pid_t reaper;

    (void)state;
    exec_rig_init(&rig, commands, COMMAND_COUNT);
    reaper = reaper_of_next(&rig);
    for (int i = 0; i < 3; i++)
        assert_int_equal(reaper_of_next(&rig), reaper);
    exec_rig_fini(&rig);
    expect_gone(reaper);
    assert_int_equal(reap_all(), 0);
}

/* An order that the worker sent while the command was ending must not reach the next one. */
static void a_late_order_is_discarded(void **state)
{
    static const int32_t orders[] = {SIGTERM, SIGKILL};
    struct exec_rig rig;
    struct reaper_ends ends;
    pid_t reaper;

    (void)state;
    exec_rig_init(&rig, commands, COMMAND_COUNT);
    reaper = reaper_of_next(&rig);
    assert_true(idle_reapers_pop(rig.supervisor.reapers, &ends));
    for (size_t i = 0; i < sizeof orders / sizeof *orders; i++)
        assert_int_equal(send(ends.control, &orders[i], sizeof orders[i], 0), sizeof orders[i]);
    supervisor_return(&rig.supervisor, ends);
    assert_int_equal(reaper_of_next(&rig), reaper);
    exec_rig_fini(&rig);
}

static void a_reaper_that_was_killed_while_idle_costs_nothing(void **state)
{
    struct exec_rig rig;
    pid_t reaper;

    (void)state;
    exec_rig_init(&rig, commands, COMMAND_COUNT);
    reaper = reaper_of_next(&rig);
    kill(reaper, SIGKILL);
    assert_int_not_equal(reaper_of_next(&rig), reaper);
    exec_rig_fini(&rig);
}

/* Waits until somebody has not read what was sent on this socket. */
static void wait_unread(int socket)
{
    uint64_t until = clock_ms() + DEADLINE_MS;
    int unread = 0;

    while (!unread) {
        assert_int_equal(ioctl(socket, SIOCOUTQ, &unread), 0);
        assert_true(clock_ms() < until);
    }
}

/* It had the request, but had not read it. */
static void a_reaper_that_was_killed_before_it_began_costs_nothing(void **state)
{
    struct exec_rig rig;
    struct job *job;
    struct reaper_ends ends;
    pid_t reaper;

    (void)state;
    exec_rig_init(&rig, commands, COMMAND_COUNT);
    reaper = reaper_of_next(&rig);
    assert_true(idle_reapers_pop(rig.supervisor.reapers, &ends));
    supervisor_return(&rig.supervisor, ends);
    kill(rig.supervisor.pid, SIGSTOP); /* it would wake the reaper */
    kill(reaper, SIGSTOP);
    wait_state(reaper, 'T');
    job = exec_rig_start(&rig, WHO, slice_of("\x80", 1), 60000);
    wait_unread(ends.control);
    kill(reaper, SIGKILL);
    kill(rig.supervisor.pid, SIGCONT);
    exec_rig_wait(&rig, job);
    assert_int_equal(job->outcome, OUTCOME_COMPLETED);
    assert_int_not_equal(noted("reaper"), reaper);
    exec_rig_fini(&rig);
}

/* ---- what cannot be had ---- */

/* Lets the process open `count` more files. */
static void limit_files(pid_t pid, size_t count)
{
    struct rlimit limit = {0, RLIM_INFINITY};
    char path[64];

    wait_state(pid, 'S'); /* it has done all that it was asked: it sleeps nowhere but in poll() */
    assert_int_equal(prlimit(pid, RLIMIT_NOFILE, NULL, &limit), 0);
    for (limit.rlim_cur = 0;; limit.rlim_cur++) {
        snprintf(path, sizeof path, "/proc/%ld/fd/%lu", (long)pid, (unsigned long)limit.rlim_cur);
        if (access(path, F_OK) && count-- == 0)
            break;
    }
    assert_int_equal(prlimit(pid, RLIMIT_NOFILE, &limit, NULL), 0);
}

static void expect_unstarted(struct exec_rig *rig, int system_error)
{
    const struct job *job = exec_rig_run(rig, QUICK);

    assert_int_equal(job->outcome, OUTCOME_FAILED);
    assert_string_equal(job->note->code, "cannot_start");
    assert_non_null(strstr(job->note->message, strerror(system_error)));
}

/* Of the descriptors of a command some arrive. */
static void a_supervisor_without_descriptors_says_so(void **state)
{
    struct exec_rig rig;

    (void)state;
    exec_rig_init(&rig, commands, COMMAND_COUNT);
    assert_int_equal(exec_rig_run(&rig, QUICK)->outcome, OUTCOME_COMPLETED);
    exec_rig_end_idle(&rig);
    for (size_t count = 1; count < SPAWN_REQUEST_STREAMS + LAUNCH_STREAMS; count++) {
        limit_files(rig.supervisor.pid, count);
        expect_unstarted(&rig, EMFILE);
    }
    limit_files(rig.supervisor.pid,
                SPAWN_REQUEST_STREAMS + LAUNCH_STREAMS); /* those that came are closed again */
    assert_int_equal(exec_rig_run(&rig, QUICK)->outcome, OUTCOME_COMPLETED);
    exec_rig_fini(&rig);
}

static void a_reaper_without_descriptors_says_so(void **state)
{
    struct exec_rig rig;
    pid_t reaper;

    (void)state;
    exec_rig_init(&rig, commands, COMMAND_COUNT);
    reaper = reaper_of_next(&rig);
    for (size_t count = 0; count < LAUNCH_STREAMS; count++) {
        limit_files(reaper, count);
        expect_unstarted(&rig, EMFILE);
    }
    limit_files(reaper, LAUNCH_STREAMS); /* those that came are closed again */
    assert_int_equal(exec_rig_run(&rig, QUICK)->outcome, OUTCOME_COMPLETED);
    assert_int_equal(kill(reaper, 0), 0);
    exec_rig_fini(&rig);
}

/* In a process of its own, which is not root: for root there is no such limit. */
static void without_processes_they_say_so(void **state)
{
    static const struct rlimit none = {0, 0};
    struct exec_rig rig;
    pid_t pid;
    int status;

    (void)state;
    assert_int_equal(chmod(dir, 0777), 0);
    pid = fork();
    if (pid == 0) {
        if (geteuid() == 0 && setresuid(65534, 65534, 65534))
            _exit(1);
        exec_rig_init(&rig, commands, COMMAND_COUNT);
        if (prlimit(reaper_of_next(&rig), RLIMIT_NPROC, &none, NULL))
            _exit(2);
        expect_unstarted(&rig, EAGAIN);
        exec_rig_end_idle(&rig);
        if (prlimit(rig.supervisor.pid, RLIMIT_NPROC, &none, NULL))
            _exit(3);
        expect_unstarted(&rig, EAGAIN);
        _exit(0);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
    reap_all();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(killing_the_worker_leaves_nothing),
        cmocka_unit_test(killing_a_reaper_ends_its_command),
        cmocka_unit_test(killing_supervisor_and_worker_leaves_nothing),
        cmocka_unit_test(the_supervisor_is_deaf_to_signals),
        cmocka_unit_test(a_lost_supervisor_is_noticed),
        cmocka_unit_test(a_lost_reaper_fails_the_attempt),
        cmocka_unit_test(a_reaper_takes_command_after_command),
        cmocka_unit_test(a_late_order_is_discarded),
        cmocka_unit_test(a_reaper_that_was_killed_while_idle_costs_nothing),
        cmocka_unit_test(a_reaper_that_was_killed_before_it_began_costs_nothing),
        cmocka_unit_test(a_supervisor_without_descriptors_says_so),
        cmocka_unit_test(a_reaper_without_descriptors_says_so),
        cmocka_unit_test(without_processes_they_say_so),
    };

    return cmocka_run_group_tests(tests, setup, teardown);
}
