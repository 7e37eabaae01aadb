/* link_worker.c: the worker of `./run bench --links`. It prints the ID of each job that it starts.
 *
 *   link_worker BACKEND RESULT_BYTES JOB_MS */
#include <arpa/inet.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "muster/worker.h"

#define SLOTS              4
#define STR32              0xdb /* msgpack's marker for a string with a 32-bit length */
#define STR32_HEADER_BYTES 5

struct workload {
    uint8_t *result;
    size_t result_bytes;
    int job_ms;
};

/* Returns a msgpack string of `length` characters, or NULL when out of memory. */
static uint8_t *make_string(uint32_t length, size_t *ret_bytes)
{
    *ret_bytes = STR32_HEADER_BYTES + (size_t)length;
    uint8_t *string = malloc(*ret_bytes);
    if (!string)
        return NULL;
    uint32_t big_endian = htonl(length);
    string[0] = STR32;
    memcpy(string + 1, &big_endian, sizeof big_endian);
    memset(string + STR32_HEADER_BYTES, 'x', length);
    return string;
}

static void run_job(muster_run_t *run, void *user)
{
    const struct workload *workload = user;
    char id[MUSTER_RUN_ID_BYTES];
    puts(muster_run_id(run, id));
    (void)fflush(stdout);
    if (workload->job_ms)
        (void)poll(NULL, 0, workload->job_ms);
    int error = muster_run_complete(run, workload->result, workload->result_bytes);
    if (error)
        muster_run_park(run, "result_refused", muster_error_text(error));
}

static void on_log(void *user, bool trouble, const char *text)
{
    (void)user;
    (void)trouble;
    fprintf(stderr, "%s\n", text);
}

static int run_worker(const char *backend, struct workload *workload)
{
    muster_worker_t *worker;
    struct muster_worker_options options = {
        .brokers = &backend, .broker_count = 1, .slots = SLOTS, .on_log = on_log};
    int error = muster_worker_new(&options, &worker, NULL, 0);
    if (!error)
        error = muster_worker_handle(worker, "*", run_job, workload);
    if (!error)
        error = muster_worker_run(worker);
    muster_worker_destroy(&worker);
    return error;
}

int main(int argc, char **argv)
{
    if (argc != 4) {
        fprintf(stderr, "usage: link_worker BACKEND RESULT_BYTES JOB_MS\n");
        return 2;
    }
    struct workload workload = {.job_ms = (int)strtol(argv[3], NULL, 10)};
    workload.result = make_string((uint32_t)strtoul(argv[2], NULL, 10), &workload.result_bytes);
    int error = workload.result ? run_worker(argv[1], &workload) : MUSTER_ENOMEM;
    if (error)
        fprintf(stderr, "link_worker: %s\n", muster_error_text(error));
    free(workload.result);
    return error ? 1 : 0;
}
