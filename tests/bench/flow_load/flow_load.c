/* flow_load.c: the client of flow.py, for a broker that is already running.
 *
 *   flow_load FRONTEND submit JOBS PAYLOAD [KEY=COUNT] [OPTION=VALUE]
 *       The option KEY (group_key, batch, ...) gets COUNT different values in turn; the first is
 *       16 zeros.
 *   flow_load FRONTEND completed|ready JOBS
 *       Waits until this many of the first queue are in that state; more are an error. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "client/cli/bench/bench.h"
#include "client/lib/reply_fields.h"

#define POLL_NS 5000000

static void exit_on_error(int error, const char *what)
{
    if (!error)
        return;
    fprintf(stderr, "flow_load: %s: %s\n", what, err_text(error));
    exit(1);
}

static void on_ack(void *user, const struct muster_ack *ack)
{
    (void)user;
    exit_on_error(ack->error, "a job was refused");
}

/* Ends the word at its equals sign, and returns the rest. */
static const char *split_at_equals_sign(char *word)
{
    char *equals = strchr(word, '=');
    exit_on_error(equals ? 0 : MUSTER_EINVAL, word);
    *equals = '\0';
    return equals + 1;
}

static void submit_jobs(muster_client_t *client, uint64_t jobs, char **words, int count)
{
    muster_job_t *job;
    size_t payload = strtoul(words[0], NULL, 10);
    uint8_t *args = bench_args(payload);
    uint64_t keys = count > 1 ? strtoull(split_at_equals_sign(words[1]), NULL, 10) : 0;
    exit_on_error(muster_job_new(BENCH_KIND, &job), "kind");
    exit_on_error(muster_job_set_args(job, args, payload), "args");
    exit_on_error(muster_job_set_callbacks(job, on_ack, NULL, NULL), "callbacks");
    if (count > 2)
        exit_on_error(muster_job_set(job, words[2], split_at_equals_sign(words[2]), NULL, 0),
                      words[2]);
    for (uint64_t i = 0; i < jobs; i++) {
        char key[24];
        if (keys > 1 || i < keys) { /* scattered, as the names of users are */
            snprintf(key, sizeof key, "%016" PRIx64, i % keys * UINT64_C(0x9E3779B97F4A7C15));
            exit_on_error(muster_job_set(job, words[1], key, NULL, 0), words[1]);
        }
        exit_on_error(muster_job_submit(client, job, false), "submit");
    }
    exit_on_error(muster_client_flush(client, BENCH_PATIENCE_MS, NULL), "flush");
    muster_job_destroy(&job);
    free(args);
}

static void wait_for_jobs_in_state(muster_client_t *client, const char *state, uint64_t jobs)
{
    for (uint64_t count = 0; count != jobs;) {
        muster_reply_t *reply;
        struct slice queue;
        (void)nanosleep(&(struct timespec){0, POLL_NS}, NULL);
        exit_on_error(muster_queues(client, BENCH_PATIENCE_MS, &reply), "queues");
        struct field_list queues = field_list_of(reply);
        count = field_list_next(&queues, &queue) ? field_number(queue, state) : 0;
        muster_reply_destroy(&reply);
        exit_on_error(count > jobs ? MUSTER_EDAMAGED : 0,
                      "there are more jobs than were submitted");
    }
}

int main(int argc, char **argv)
{
    muster_client_t *client;
    bool submits = argc > 4 && strcmp(argv[2], "submit") == 0;
    exit_on_error(submits || argc == 4 ? 0 : MUSTER_EINVAL, "usage");
    const char *broker = argv[1];
    struct muster_client_options options = {.brokers = &broker, .broker_count = 1};
    exit_on_error(muster_client_new(&options, &client, NULL, 0), broker);
    exit_on_error(muster_client_ready(client, BENCH_PATIENCE_MS, NULL), broker);
    if (submits)
        submit_jobs(client, strtoull(argv[3], NULL, 10), argv + 4, argc - 4);
    else
        wait_for_jobs_in_state(client, argv[2], strtoull(argv[3], NULL, 10));
    muster_client_destroy(&client);
    return 0;
}
