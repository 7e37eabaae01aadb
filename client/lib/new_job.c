/* new_job.c: creates jobs from a struct, or with options by name. */
#include "client/lib/new_job.h"

#include <stdio.h>
#include <stdlib.h>

#include "proto/base/text/nearest.h"
#include "proto/wire/wire.h"

/* ---- struct muster_job ---- */

static struct job_value option_value_from_text(const char *text)
{
    return (struct job_value){text, text ? strlen(text) : 0};
}

int new_job_from_public(const struct muster_job *job, struct new_job *ret)
{
    if (!job || (!job->args && job->args_bytes) || (!job->meta && job->meta_bytes))
        return MUSTER_EINVAL;
    if (job->args_bytes > UINT32_MAX || job->meta_bytes > META_MAX_BYTES)
        return MUSTER_ETOOBIG;
    /* The members are set one by one, because an initializer would first clear the large options,
     * for every job. */
    ret->kind = job->kind;
    ret->args = slice_of(job->args, job->args_bytes);
    ret->options = job_options_none;
    ret->source = (struct job_source){0};
    ret->within = NULL;
    ret->sequence = NULL;
    ret->temporary_key = ret->in_order = ret->awaited = ret->withdrawable = false;
    ret->nonblocking = job->nonblocking;
    ret->on_ack = job->on_ack;
    ret->on_end = job->on_end;
    ret->user = job->user;
    struct job_value *values = ret->options.values;
    if (job->queue)
        values[JOB_OPTION_queue] = option_value_from_text(job->queue);
    values[JOB_OPTION_priority].number = (uint64_t)job->priority;
    values[JOB_OPTION_delay].number = job->delay_ms;
    values[JOB_OPTION_at].number = job->at_ms;
    values[JOB_OPTION_max_attempts].number = job->max_attempts;
    values[JOB_OPTION_backoff] = option_value_from_text(job->backoff);
    values[JOB_OPTION_run_timeout].number = job->run_timeout_ms;
    values[JOB_OPTION_expires_in].number = job->expires_in_ms;
    values[JOB_OPTION_idempotency_key] = option_value_from_text(job->idempotency_key);
    if (job->meta_bytes)
        values[JOB_OPTION_meta] = (struct job_value){job->meta, job->meta_bytes};
    return 0;
}

/* ---- options by name ---- */

int muster_job_new(const char *kind, muster_job_t **ret_job)
{
    if (!ret_job)
        return MUSTER_EINVAL;
    *ret_job = NULL;
    if (!name_valid(slice_str(kind)))
        return MUSTER_EINVAL;
    struct muster_new_job *job = calloc(1, sizeof *job);
    if (!job)
        return MUSTER_ENOMEM;
    memcpy(job->kind, kind, strlen(kind) + 1);
    job->job = (struct new_job){.kind = job->kind, .options = job_options_none};
    *ret_job = job;
    return 0;
}

void muster_job_destroy(muster_job_t **job)
{
    if (!job || !*job)
        return;
    for (unsigned i = 0; i < JOB_OPTIONS; i++)
        free((*job)->texts[i]);
    free((*job)->args);
    free(*job);
    *job = NULL;
}

static int refuse_unknown_option(const char *name, char *why, size_t why_bytes)
{
    struct nearest best;
    char hint[NEAREST_HINT_SIZE];
    nearest_init(&best, slice_str(name));
    for (unsigned i = 0; i < JOB_OPTIONS; i++)
        nearest_offer(&best, job_option_rows[i].key);
    if (why_bytes)
        (void)snprintf(why, why_bytes, "unknown option \"%.100s\"%s", name,
                       nearest_hint(nearest_close(&best), hint));
    return MUSTER_EINVAL;
}

/* Sets an option from a copy of `text`. After an error, the option keeps its old value. */
static int set_option(muster_job_t *job, enum job_option option, const char *text,
                      char why[JOB_OPTION_WHY_SIZE])
{
    char *copy = strdup(text);
    if (!copy) {
        (void)snprintf(why, JOB_OPTION_WHY_SIZE, "%s", err_text(MUSTER_ENOMEM));
        return MUSTER_ENOMEM;
    }
    int error = job_option_set(&job->job.options, option, copy, why);
    if (error) {
        free(copy);
        return error;
    }
    free(job->texts[option]);
    job->texts[option] = copy;
    return 0;
}

int muster_job_set(muster_job_t *job, const char *name, const char *value, char *why,
                   size_t why_bytes)
{
    char reason[JOB_OPTION_WHY_SIZE];
    why_bytes = why ? why_bytes : 0;
    if (why_bytes)
        (void)snprintf(why, why_bytes, "the %s is NULL", !job ? "job" : !name ? "name" : "value");
    if (!job || !name || !value)
        return MUSTER_EINVAL;
    if (why_bytes)
        why[0] = '\0';
    enum job_option option = job_option_find(slice_str(name));
    if (option == JOB_OPTIONS)
        return refuse_unknown_option(name, why, why_bytes);
    int error = set_option(job, option, value, reason);
    if (error && why_bytes)
        (void)snprintf(why, why_bytes, "%s: %s", name, reason);
    return error;
}

int muster_job_set_args(muster_job_t *job, const void *args, size_t args_bytes)
{
    if (!job || !args || wire_value_check(slice_of(args, args_bytes)))
        return MUSTER_EINVAL;
    if (args_bytes > UINT32_MAX)
        return MUSTER_ETOOBIG;
    void *copy = malloc(args_bytes);
    if (!copy)
        return MUSTER_ENOMEM;
    free(job->args);
    job->args = memcpy(copy, args, args_bytes);
    job->job.args = slice_of(copy, args_bytes);
    return 0;
}

int muster_job_set_callbacks(muster_job_t *job, muster_ack_fn *on_ack, muster_end_fn *on_end,
                             void *user)
{
    if (!job)
        return MUSTER_EINVAL;
    job->job.on_ack = on_ack;
    job->job.on_end = on_end;
    job->job.user = user;
    return 0;
}
