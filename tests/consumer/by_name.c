/* by_name.c: submits one job by the names of its options, and prints its id.
 *
 *     by_name BROKER KIND [OPTION VALUE]... */
#include <muster/muster.h>

#include <stdio.h>

static int submit_and_print_id(muster_client_t *client, const char *kind, char **options, char *why,
                               size_t size)
{
    muster_job_t *job;
    struct muster_ack ack;
    char id[MUSTER_ID_TEXT_BYTES];
    int error = muster_job_new(kind, &job);

    for (; !error && options[0] && options[1]; options += 2)
        error = muster_job_set(job, options[0], options[1], why, size);
    if (!error)
        error = muster_job_submit_wait(client, job, 20000, &ack, why, size);
    muster_job_destroy(&job);
    if (!error) {
        muster_id_format(ack.id, id);
        printf("%s\n", id);
    }
    return error;
}

int main(int argc, char **argv)
{
    struct muster_client_options options = {0};
    muster_client_t *client;
    char why[500] = "";

    if (argc < 3)
        return 2;
    options.brokers = (const char *const *)&argv[1];
    options.broker_count = 1;
    int error = muster_client_new(&options, &client, why, sizeof why);
    if (!error) {
        error = submit_and_print_id(client, argv[2], argv + 3, why, sizeof why);
        (void)muster_client_destroy(&client);
    }
    if (error)
        fprintf(stderr, "%s: %s\n", muster_error_code(error), why);
    return error ? 1 : 0;
}
