/* environment.h: the environment of a command: the worker's own variables, and those about the
 * job. */
#ifndef WORKER_PROCESS_ENVIRONMENT_H
#define WORKER_PROCESS_ENVIRONMENT_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/base/limits.h"
#include "proto/base/text/text.h"
#include "proto/model/job_batch_names.h"

#define PROC_PATH_BYTES   40    /* /proc/PID/fd/N */
#define SOCKET_NAME_BYTES 108   /* as in struct sockaddr_un */
#define JOB_ENV_VALUE_MAX 32768 /* bytes of a checkpoint or an argument */

/* Variables for a command. Empty ones are left out. */
struct job_env {
    char serve[4];                  /* with --serve: version of the line format */
    char channel[4];                /* with --app: the descriptor of the channel */
    char socket[SOCKET_NAME_BYTES]; /* where to connect if a launcher has closed the channel */
    char extra_process[4];          /* "1" if the process only reruns jobs after a crash */
    char job_id[JOB_ID_TEXT_BYTES]; /* this and all later fields are for --exec */
    char kind[NAME_MAX_BYTES + 1];
    char queue[NAME_MAX_BYTES + 1];
    char group[KEY_MAX_BYTES + 1];
    char batch[NAME_MAX_BYTES + 1];
    char after[AFTER_MAX_BYTES + 1];
    char attempt[12];
    char max_attempts[12];
    char run_timeout_ms[12];
    char token[32];
    char schedule[NAME_MAX_BYTES + 1]; /* with nominal_time, if a schedule created the job */
    char nominal_time[TIME_TEXT_BYTES];
    char meta[META_MAX_BYTES + 1]; /* as it was submitted */
    char traceparent[TRACEPARENT_BYTES + 1];
    char control[PROC_PATH_BYTES]; /* where to report progress; filled in by the reaper */
    /* The checkpoint of an earlier run, as JSON. One that is longer than JOB_ENV_VALUE_MAX is
     * passed in a file instead. */
    char checkpoint_file[PROC_PATH_BYTES];
    /* These come last, because only their used parts are sent (spawn_request.c). */
    char checkpoint[JOB_ENV_VALUE_MAX + 1];
    char arg[JOB_ENV_VALUE_MAX + 1]; /* the args, if they are one plain value */
};

#define JOB_ENV_MIN_BYTES (offsetof(struct job_env, checkpoint) + 1)

/* Whether the process runs many jobs, as with --serve and --app. */
static inline bool job_env_is_long_lived(const struct job_env *job)
{
    return *job->serve || *job->channel;
}

struct environment {
    char **variables; /* the inherited ones, with room for those of a command */
    size_t inherited;
    char *token; /* the inherited MUSTER_TOKEN, with which an application submits jobs; or NULL */
    char text[sizeof(struct job_env) + 370]; /* the job's variables as NAME=VALUE */
};

/* Copies this process's environment. Returns 0 or MUSTER_ENOMEM. */
int environment_init(struct environment *e);
/* Returns the environment for one command, valid until the next call. */
char **environment_for_job(struct environment *e, const struct job_env *job);

#endif
