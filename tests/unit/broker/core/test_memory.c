/* When there is no memory, the core says so, and nothing more that the store may never know. */

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/core/state.h"
#include "tests/unit/broker/core/crowd.h"

static bool none_left;

void *__real_calloc(size_t count, size_t size);
void *__wrap_calloc(size_t count, size_t size);
void *__wrap_calloc(size_t count, size_t size)
{
    return none_left ? NULL : __real_calloc(count, size);
}

void *__real_realloc(void *old, size_t size);
void *__wrap_realloc(void *old, size_t size);
void *__wrap_realloc(void *old, size_t size)
{
    return none_left ? NULL : __real_realloc(old, size);
}

static bool no_copies;

struct slice __real_batch_copy(struct batch *b, struct slice bytes);
struct slice __wrap_batch_copy(struct batch *b, struct slice bytes);
struct slice __wrap_batch_copy(struct batch *b, struct slice bytes)
{
    return no_copies ? SLICE_EMPTY : __real_batch_copy(b, bytes);
}

static struct crowd crowd;

static void start(void)
{
    struct core_options options = CORE_OPTIONS_DEFAULT;
    crowd_start(&crowd, &options);
    crowd_submit(&crowd, "k", 2, 10, 0);
    harness_settle(&crowd.h);
}

/* A step without memory: its only action is ACT_FATAL. */
static void expect_only_fatal(struct event *e)
{
    uint32_t count;
    e->now_ms = crowd.h.now_ms;
    e->wall_ms = harness_wall_ms(&crowd.h);
    none_left = !no_copies;
    core_step(crowd.h.core, e);
    none_left = false;
    const struct action *actions = core_actions(crowd.h.core, &count);
    assert_int_equal(count, 1);
    assert_int_equal(actions[0].type, ACT_FATAL);
    assert_int_equal(actions[0].failure.error, MUSTER_ENOMEM);
}

static void test_no_room_for_actions(void **state)
{
    struct event e = {.type = EV_GET, .route = 99, .request = 1};
    (void)state;
    start();
    crowd.h.core->actions.cap = 0; /* as if the step had filled it */
    expect_only_fatal(&e);
    crowd_stop(&crowd);
}

/* The answer would say that the queue is paused, which nobody has stored. */
static void test_no_room_for_a_batch(void **state)
{
    struct event e = {.type = EV_PAUSE, .route = 1, .request = 1};
    (void)state;
    start();
    struct batch *spare = crowd.h.core->spare;
    crowd.h.core->spare = NULL;
    e.pause.queue = slice_str("q");
    e.pause.paused = true;
    expect_only_fatal(&e);
    crowd.h.core->spare = spare;
    crowd_stop(&crowd);
}

/* Without the name of the queue, the jobs of all queues would be cancelled. */
static void test_no_room_for_a_filter(void **state)
{
    struct event e = {.type = EV_CANCEL_ALL, .route = 1, .request = 1};
    (void)state;
    start();
    e.cancel_all.queue = slice_str("another");
    e.cancel_all.state = JOB_READY;
    no_copies = true;
    expect_only_fatal(&e);
    no_copies = false;
    crowd_stop(&crowd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_room_for_actions),
        cmocka_unit_test(test_no_room_for_a_batch),
        cmocka_unit_test(test_no_room_for_a_filter),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
