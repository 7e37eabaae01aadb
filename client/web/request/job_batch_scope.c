/* job_batch_scope.c: asks for the queue of each batch that a job names, one after the other. */
#include "client/web/request/job_batch_scope.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/lib/reply_fields.h"
#include "client/web/request/admission.h"
#include "client/web/web.h"
#include "proto/base/text/words.h"
#include "proto/model/job_batch_names.h"

#define NAMES_BYTES (NAME_MAX_BYTES + AFTER_MAX_BYTES + 2)

void job_batch_scope_fini(struct job_batch_scope *s)
{
    if (s->question)
        (void)client_stop_asking(s->request->web->client, s->question);
    free(s->names);
    *s = (struct job_batch_scope){0};
}

static void on_batch_reply(void *user, int error, muster_reply_t *reply)
{
    struct job_batch_scope *s = user;
    s->question = NULL;
    s->error = error == MUSTER_ENOTFOUND ? 0 : error;
    s->missing = s->missing || error == MUSTER_ENOTFOUND;
    if (!error &&
        !grant_reaches_queue(&s->request->grant, field_text(field_first_entry(reply), "queue")))
        s->error = MUSTER_EDENIED;
    muster_reply_destroy(&reply);
}

int job_batch_scope_check(struct job_batch_scope *s, const struct request *r, struct new_job *job,
                          char *why, size_t why_size)
{
    struct slice batch = job_option_text(&job->options, JOB_OPTION_batch);
    struct slice after = job_option_text(&job->options, JOB_OPTION_after);
    char names[NAMES_BYTES];
    if ((!batch.len && !after.len) || grant_is_unrestricted(&r->grant))
        return 0;
    job->within = &r->grant.token->queues;
    (void)snprintf(names, sizeof names, "%.*s,%.*s", SLICE_FMT(batch), SLICE_FMT(after));
    if (!s->names || strcmp(names, s->names) != 0) {
        job_batch_scope_fini(s);
        s->request = r;
        s->unseen = s->names = strdup(names);
        s->error = s->names ? 0 : MUSTER_ENOMEM;
    }
    for (struct slice name; !s->question && !s->error && item_take(&s->unseen, &name);) {
        struct ask a = ask_batches(&(struct msg_batches){.name = name});
        if (name.len)
            s->error = client_ask_async(r->web->client, &a, on_batch_reply, s, &s->question);
    }
    if (s->error == MUSTER_EDENIED) {
        (void)snprintf(why, why_size,
                       "the job refers to a batch in a queue that the token %s cannot access",
                       grant_token_name(&r->grant));
        admission_log_refusal(r, why);
    }
    int error = s->question ? MUSTER_EFULL : s->error;
    if (!error && s->missing) /* not cached: anybody may create that batch meanwhile */
        job_batch_scope_fini(s);
    return error;
}
