/* waiting_jobs.c: no event says that a job waits, so it lists the ready ones. */
#include "client/cli/up/waiting_jobs.h"

#include "client/lib/reply_fields.h"

#define PAGE_JOBS    1000
#define REPORT_ROUND 2 /* after the first, a reload may still bring the kind */

/* The worker connects only when its code has started. */
static bool has_worker(const struct cli *cli)
{
    muster_reply_t *reply = NULL;
    bool found =
        muster_workers(cli->client, CLI_TIMEOUT_MS, &reply) == 0 && field_list_of(reply).count > 0;
    muster_reply_destroy(&reply);
    return found;
}

/* Returns whether to report it. */
static bool count_job(struct waiting_jobs *w, struct slice job)
{
    char key[300];
    if (!slice_is(field_text(field_value(job, "waits"), "reason"), "no_worker"))
        return false;
    (void)snprintf(key, sizeof key, "%.*s %.*s", SLICE_FMT(field_text(job, "queue")),
                   SLICE_FMT(field_text(job, "kind")));
    if (json_object_get(w->current, key))
        return false;
    json_int_t rounds = json_integer_value(json_object_get(w->previous, key)) + 1;
    return json_object_set_new(w->current, key, json_integer(rounds)) == 0 &&
           rounds == REPORT_ROUND;
}

void waiting_jobs_look(struct waiting_jobs *w, const struct cli *cli, waiting_job_fn *report,
                       void *user)
{
    struct muster_filter filter = {.state = "ready", .after = w->after, .limit = PAGE_JOBS};
    muster_reply_t *reply = NULL;
    if (has_worker(cli) && muster_list(cli->client, &filter, CLI_TIMEOUT_MS, &reply) == 0) {
        struct field_list jobs = field_list_of(reply);
        w->current = w->current ? w->current : json_object();
        for (struct slice job; field_list_next(&jobs, &job);)
            if (count_job(w, job))
                report(user, job);
        if (!muster_reply_more(reply, &w->after)) {
            json_decref(w->previous);
            *w = (struct waiting_jobs){.previous = w->current};
        }
    }
    muster_reply_destroy(&reply);
}

void waiting_jobs_fini(struct waiting_jobs *w)
{
    json_decref(w->previous);
    json_decref(w->current);
}
