/* job_log.h: reads a job's log for one reader. Only asks for more once the reader has taken the
 * last part. */
#ifndef CLIENT_WEB_EVENTS_JOB_LOG_H
#define CLIENT_WEB_EVENTS_JOB_LOG_H

#include "client/lib/question.h"
#include "client/web/web.h"

struct job_log {
    struct web *web;
    uint64_t job;
    uint32_t attempt; /* the attempt being read; 0: the newest */
    uint64_t offset;  /* number of bytes already read */
    struct buf text;  /* the next event for the reader, as JSON: {attempt, offset, missed, text} */
    uint32_t text_attempt; /* the position at the start of that text */
    uint64_t text_offset;
    bool waits;        /* this attempt has not started yet; see job_log_resume_polling() */
    bool over;         /* the job has ended, and the log is complete */
    uint64_t after_ms; /* do not ask before this time */
    struct question *question;
    void (*on_text)(void *user); /* there is a text, or the log is complete */
    void *user;
};

void job_log_init(struct job_log *l, struct web *w, uint64_t job);
void job_log_fini(struct job_log *l);
/* Asks the broker for more of the log, unless a question, an unsent text or a pause is pending. */
void job_log_tick(struct job_log *l, uint64_t now_ms);
/* Call when the job's state has changed, since there may be a new attempt. */
void job_log_resume_polling(struct job_log *l);

#endif
