/* test_submit_queue.c: which of the waiting submits are tried again when there may be room. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/web/request/submit_queue.h"
#include "client/web/web.h"

#define COUNT 3

struct job {
    struct queued_submit queued;
    bool fits;
    unsigned tries;
};

static bool fake_retry(struct queued_submit *r)
{
    struct job *j = CONTAINER_OF(r, struct job, queued);
    j->tries++;
    if (j->fits)
        list_remove(&r->link);
    return j->fits;
}

/* The brokers are away: nobody listens in this new folder. */
static void make_web_with_queued_submits(struct web *w, size_t brokers, struct job jobs[COUNT])
{
    char folder[] = "/tmp/test_room.XXXXXX", endpoints[2][64];
    const char *const texts[] = {endpoints[0], endpoints[1]};
    struct muster_client_options options = {
        .brokers = texts, .broker_count = brokers, .own_loop = true};
    assert_non_null(mkdtemp(folder));
    for (size_t i = 0; i < 2; i++)
        (void)snprintf(endpoints[i], sizeof endpoints[i], "ipc://%s/%zu", folder, i);
    *w = (struct web){0};
    assert_int_equal(muster_client_new(&options, &w->client, NULL, 0), 0);
    assert_int_equal(rmdir(folder), 0);
    list_init(&w->queued);
    for (int i = 0; i < COUNT; i++) {
        jobs[i] = (struct job){.queued.again = fake_retry, .fits = i > 0};
        list_init(&jobs[i].queued.link);
        submit_queue_add(w, &jobs[i].queued);
    }
}

/* With several brokers, later submits are tried even if the first does not fit, since only its
 * broker may be away. */
static void test_with_several_brokers_submits_pass_a_stuck_one(void **state)
{
    struct web w;
    struct job jobs[COUNT];
    (void)state;
    make_web_with_queued_submits(&w, 2, jobs);
    submit_queue_retry(&w);
    submit_queue_retry(&w);
    assert_int_equal(jobs[0].tries, 2);
    assert_int_equal(jobs[1].tries, 1);
    assert_int_equal(jobs[2].tries, 1);
    assert_ptr_equal(w.queued.next, &jobs[0].queued.link);
    muster_client_destroy(&w.client);
}

static void test_with_one_broker_submits_wait_behind_a_stuck_one(void **state)
{
    struct web w;
    struct job jobs[COUNT];
    (void)state;
    make_web_with_queued_submits(&w, 1, jobs);
    submit_queue_retry(&w);
    assert_int_equal(jobs[1].tries, 0);
    jobs[0].fits = true;
    submit_queue_retry(&w);
    assert_int_equal(jobs[0].tries, 2);
    assert_int_equal(jobs[2].tries, 1);
    assert_true(list_empty(&w.queued));
    muster_client_destroy(&w.client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_with_several_brokers_submits_pass_a_stuck_one),
        cmocka_unit_test(test_with_one_broker_submits_wait_behind_a_stuck_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
