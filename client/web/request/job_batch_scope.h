/* job_batch_scope.h: keeps tokens that are limited to queues from joining or sealing the batches of
 * other queues. The broker checks that when it stores a job, by the `queues` of its SUBMIT. Older
 * brokers ignore these, so the batches are also looked up before. */
#ifndef CLIENT_WEB_REQUEST_JOB_BATCH_SCOPE_H
#define CLIENT_WEB_REQUEST_JOB_BATCH_SCOPE_H

#include "client/lib/new_job.h"
#include "client/lib/question.h"
#include "client/web/http/http.h"

/* The state of the check, which starts zeroed. It remembers the last job's batches, so that further
 * jobs with the same ones need no question to the broker. */
struct job_batch_scope {
    const struct request *request;
    struct question *question;
    char *names;        /* the batches that the last job names, separated by commas */
    const char *unseen; /* those not looked up yet; NULL: none */
    bool missing;       /* one of them does not exist */
    int error;          /* of the last answer */
};

/* Checks the batches that a job names, and sets job->within for the broker's own check. Returns 0
 * if the job may be submitted, MUSTER_EDENIED with `why`, or MUSTER_EFULL while the broker is being
 * asked: then wait in submit_queue.h, and call again. */
int job_batch_scope_check(struct job_batch_scope *s, const struct request *r, struct new_job *job,
                          char *why, size_t why_size) MUSTER_MUSTCHECK;
/* Call before the request ends. */
void job_batch_scope_fini(struct job_batch_scope *s);

#endif
