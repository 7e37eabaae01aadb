/* job_batch_scope.h: keeps tokens that are limited to queues from joining or sealing the batches of
 * other queues. The broker checks that when it stores a job, by the `queues` of its SUBMIT. Older
 * brokers ignore these, so the batches are also looked up before. */
#ifndef CLIENT_WEB_REQUEST_JOB_BATCH_SCOPE_H
#define CLIENT_WEB_REQUEST_JOB_BATCH_SCOPE_H

#include "client/lib/new_job.h"
#include "client/lib/question.h"
#include "client/web/http/http.h"

/* Starts as zeros. It remembers the last job's batches, so that their members need one question. */
struct job_batch_scope {
    const struct request *request;
    struct question *question;
    char *names;        /* with commas */
    const char *unseen; /* the rest of them; NULL: none */
    bool missing;       /* one of them does not exist */
    int error;          /* of the last answer */
};

/* Sets job->within. Returns 0 if the job may be submitted. MUSTER_EFULL: the broker is being asked,
 * so wait as for room (submit_queue.h). MUSTER_EDENIED comes with `why`. */
int job_batch_scope_check(struct job_batch_scope *s, const struct request *r, struct new_job *job,
                          char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Call before the request ends. */
void job_batch_scope_fini(struct job_batch_scope *s);

#endif
