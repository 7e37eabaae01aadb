/* Somebody's long work with the library: three steps, one an attempt. */
#include <muster/muster.h>

#include <stdio.h>

/* A value that is too long by four bytes. */
static const unsigned char large[65540] = {0xc6, 0, 0, 0xff, 0xff};

/* What the library refuses, and what stands nevertheless. */
static int accepts_invalid_reports(muster_run_t *run)
{
    return muster_run_progress(run, 1, 0, "of nothing") != MUSTER_EINVAL ||
           muster_run_checkpoint(run, "\xc1", 1) != MUSTER_EINVAL ||
           muster_run_checkpoint(run, large, sizeof large) != MUSTER_ETOOBIG;
}

/* In msgpack a small number is a byte. */
static void handle_next_checkpointed_step(muster_run_t *run, void *user)
{
    size_t bytes;
    const unsigned char *last = muster_run_last_checkpoint(run, &bytes);
    unsigned char step = (unsigned char)(bytes == 1 ? *last + 1 : 1);

    (void)user;
    if (muster_run_progress(run, step, 3, "steps") || muster_run_checkpoint(run, &step, 1) ||
        accepts_invalid_reports(run))
        (void)muster_run_park(run, "wrong", NULL);
    else if (step < 3)
        (void)muster_run_fail(run, "interrupted", NULL, 1);
    else
        (void)muster_run_complete(run, &step, 1);
}

int main(int argc, char **argv)
{
    struct muster_worker_options options = {0};
    muster_worker_t *worker;
    char why[200];

    options.brokers = (const char *const *)&argv[1];
    options.broker_count = (size_t)argc - 1;
    if (muster_worker_new(&options, &worker, why, sizeof why) ||
        muster_worker_handle(worker, "steps", handle_next_checkpointed_step, NULL) ||
        muster_worker_run(worker)) {
        fprintf(stderr, "%s\n", why);
        return 1;
    }
    return muster_worker_destroy(&worker) != 0;
}
