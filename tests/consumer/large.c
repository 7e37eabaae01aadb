/* Submits the largest args that the broker accepts, and then serves that job by returning them. */
#include <muster/muster.h>

#include <stdlib.h>
#include <string.h>

#define HEADER_BYTES 5

/* Submits a string that has this size as msgpack. */
static int submit_text(muster_client_t *client, size_t bytes)
{
    struct muster_job job = MUSTER_JOB("echo");
    unsigned char *args = malloc(bytes);
    if (!args)
        return MUSTER_ENOMEM;
    memset(args, 'x', bytes);
    args[0] = 0xdb; /* str 32 */
    for (int i = 1; i < HEADER_BYTES; i++)
        args[i] = (unsigned char)((bytes - HEADER_BYTES) >> (32 - 8 * i));
    job.args = args;
    job.args_bytes = bytes;
    int error = muster_submit_wait(client, &job, 60000, NULL, NULL, 0);
    free(args);
    return error;
}

static void echo(muster_run_t *run, void *worker)
{
    size_t bytes;
    const void *args = muster_run_args(run, &bytes);
    (void)muster_run_complete(run, args, bytes);
    (void)muster_worker_drain(worker);
}

int main(int argc, char **argv)
{
    if (argc != 3)
        return 2;
    const char *frontend = argv[1], *backend = argv[2];
    const struct muster_client_options client_options = {.brokers = &frontend, .broker_count = 1};
    const struct muster_worker_options worker_options = {.brokers = &backend, .broker_count = 1};
    struct muster_broker_info broker;
    muster_client_t *client;
    muster_worker_t *worker;
    char why[200];
    if (muster_client_new(&client_options, &client, why, sizeof why) ||
        muster_client_ready(client, 60000, &broker) ||
        submit_text(client, (size_t)broker.max_payload + 1) != MUSTER_ETOOBIG ||
        submit_text(client, broker.max_payload) || muster_client_destroy(&client))
        return 3;
    return muster_worker_new(&worker_options, &worker, why, sizeof why) ||
           muster_worker_handle(worker, "echo", echo, worker) || muster_worker_run(worker) ||
           muster_worker_destroy(&worker);
}
