/* test_serve_pool.c: how the pool of --serve hands out its children, and what its keeper thread
 * does when descriptors run out. The linker puts this file between the pool and what it calls
 * (--wrap), so that the keeper is held up where a test wants it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>
#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <sys/resource.h>
#include <unistd.h>

#include "tests/unit/worker/exec_rig.h"
#include "worker/serve/serve_pool.h"

void __real_serve_child_tend(struct serve_child *c, const struct pollfd items[SERVE_FDS],
                             uint64_t now_ms);
void __wrap_serve_child_tend(struct serve_child *c, const struct pollfd items[SERVE_FDS],
                             uint64_t now_ms);
int __real_pthread_cond_wait(pthread_cond_t *condition, pthread_mutex_t *lock);
int __wrap_pthread_cond_wait(pthread_cond_t *condition, pthread_mutex_t *lock);
int __real_poll(struct pollfd *items, nfds_t count, int wait_ms);
int __wrap_poll(struct pollfd *items, nfds_t count, int wait_ms);

static const char *const commands[] = {"exec cat"};

static sem_t tending, somebody_waits, polled;
static pthread_t tester;
static atomic_int refused; /* how many calls of poll() failed with EINVAL */
static atomic_bool broken; /* poll() only works for a single descriptor, and no time passes */

/* Holds up the first call until the test's thread waits for a child. */
void __wrap_serve_child_tend(struct serve_child *c, const struct pollfd items[SERVE_FDS],
                             uint64_t now_ms)
{
    static bool before; /* only the keeper thread gets here */

    if (!before) {
        before = true;
        sem_post(&tending);
        sem_wait(&somebody_waits);
    }
    __real_serve_child_tend(c, items, now_ms);
}

/* Signals that the test's thread is about to wait. */
int __wrap_pthread_cond_wait(pthread_cond_t *condition, pthread_mutex_t *lock)
{
    if (pthread_equal(pthread_self(), tester))
        sem_post(&somebody_waits);
    return __real_pthread_cond_wait(condition, lock);
}

int __wrap_poll(struct pollfd *items, nfds_t count, int wait_ms)
{
    int result;

    if (broken && count > 1) {
        sem_post(&polled);
        errno = ENOMEM;
        return -1;
    }
    result = __real_poll(items, count, broken ? 0 : wait_ms);
    refused += result < 0 && errno == EINVAL;
    if (!broken)
        sem_post(&polled);
    return result;
}

static void a_child_that_is_tended_is_waited_for(void **state)
{
    struct exec_rig rig;
    struct serve_pool *pool;
    struct serve_child *child;

    (void)state;
    exec_rig_init(&rig, commands, 1);
    assert_int_equal(serve_pool_new((struct command *[]){&rig.commands[0]}, 1, 1, &pool), 0);
    sem_wait(&tending);
    child = serve_pool_take(serve_pool_program(pool, 0));
    assert_non_null(child);
    assert_true(child->up);
    serve_pool_give(child);
    serve_pool_free(pool, 10000);
    exec_rig_fini(&rig);
}

/* poll() refuses more entries than there can be descriptors, so children that could not be started
 * must not have any. */
static void children_that_are_down_need_no_descriptors(void **state)
{
    enum { CHILDREN = 64, LEFT = 30 };
    struct rlimit before, few;
    struct exec_rig rig;
    struct serve_pool *pool;
    int next;

    (void)state;
    sem_init(&polled, 0, 0);
    exec_rig_init(&rig, commands, 1);
    next = dup(0);
    assert_true(next >= 0);
    close(next); /* the lowest that is free */
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    few = before;
    few.rlim_cur = (rlim_t)next + LEFT;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &few), 0);
    assert_int_equal(serve_pool_new((struct command *[]){&rig.commands[0]}, 1, CHILDREN, &pool), 0);
    sem_wait(&polled);
    serve_pool_free(pool, 10000);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    assert_int_equal(refused, 0);
    exec_rig_fini(&rig);
}

static void a_failing_poll_is_logged_once(void **state)
{
    struct exec_rig rig;
    struct serve_pool *pool;
    const char *warning;

    (void)state;
    sem_init(&polled, 0, 0);
    exec_rig_init(&rig, commands, 1);
    broken = true; /* after the supervisor is forked, so that it is spared */
    assert_int_equal(serve_pool_new((struct command *[]){&rig.commands[0]}, 1, 1, &pool), 0);
    for (int i = 0; i < 3; i++)
        sem_wait(&polled);
    broken = false;
    serve_pool_free(pool, 10000);
    warning = strstr(rig.log, "cannot monitor idle --serve processes");
    assert_non_null(warning);
    assert_null(strstr(warning + 1, "cannot monitor"));
    exec_rig_fini(&rig);
}

int main(void)
{
    tester = pthread_self();
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_child_that_is_tended_is_waited_for),
        cmocka_unit_test(children_that_are_down_need_no_descriptors),
        cmocka_unit_test(a_failing_poll_is_logged_once),
    };

    sem_init(&tending, 0, 0);
    sem_init(&somebody_waits, 0, 0);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
