/* A job that the outbox refuses for lack of memory must not damage the batch that it was to join.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "client/lib/outbox.h"
#include "proto/base/err.h"
#include "tests/lib/sweep.h"

/* Enough that the empty keys of these jobs need several allocations. */
#define JOBS_WITHOUT_KEY 500

static int add_job(struct outbox *box, const char *key)
{
    struct muster_job job = MUSTER_JOB("kind");
    job.idempotency_key = key;
    struct new_job own;
    assert_int_equal(new_job_from_public(&job, &own), 0);
    return outbox_add(box, &own);
}

static void test_a_column_has_a_length_for_each_job_or_none(void **state)
{
    (void)state;
    for (struct sweep s = {0}; sweep_next(&s);) {
        struct outbox box;
        outbox_init(&box);
        for (int i = 0; i < JOBS_WITHOUT_KEY; i++)
            assert_int_equal(add_job(&box, NULL), 0);
        sweep_arm(&s);
        int error = add_job(&box, "the first key");
        sweep_arm(NULL);
        assert_int_equal(error, s.failed ? MUSTER_ENOMEM : 0);

        const struct outbox_batch *b = outbox_peek(&box);
        assert_int_equal(b->count, error ? JOBS_WITHOUT_KEY : JOBS_WITHOUT_KEY + 1);
        for (size_t i = 0; i < OUTBOX_COLUMNS; i++)
            if (b->columns[i].lengths.len > 0)
                assert_int_equal(b->columns[i].lengths.len, b->count * sizeof(uint32_t));
        outbox_fini(&box);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_column_has_a_length_for_each_job_or_none),
    };
    return cmocka_run_group_tests_name("outbox_memory", tests, NULL, NULL);
}
