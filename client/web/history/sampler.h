/* sampler.h: asks the brokers regularly and listens to the feed, whether or not anybody is
 * watching, so that pages opened later can show the past. */
#ifndef CLIENT_WEB_HISTORY_SAMPLER_H
#define CLIENT_WEB_HISTORY_SAMPLER_H

#include "client/lib/question.h"
#include "client/web/events/subscriber.h"
#include "client/web/web.h"

/* Receives the reply to a sampler's question; `state` is the sampler's own struct. The reply may be
 * NULL after an error, and is destroyed when this function returns. */
typedef void sampler_reply_fn(void *state, int error, muster_reply_t *reply);

struct sampler_type {
    size_t size;        /* of its state: a zeroed struct that begins with a struct sampler */
    unsigned every_ms;  /* between calls of poll(); a multiple of WEB_TICK_MS */
    const char *topics; /* prefix of the events for on_event(); NULL: none */
    void (*on_event)(struct subscriber *s, const json_t *event);
    void (*on_missed)(struct subscriber *s); /* may be NULL */
    int (*init)(void *state);
    void (*poll)(void *state); /* asks if a sample is due; not called during a question */
    void (*fini)(void *state); /* also after init() failed */
};
extern const struct sampler_type worker_sampler_type, calendar_sampler_type, queue_sampler_type,
    kind_sampler_type;

struct sampler {
    struct web *web;
    struct subscriber subscriber;
    struct question *question; /* NULL: none in progress */
    uint64_t until_ms;         /* deadline for its answer */
    sampler_reply_fn *then;
};

/* Calls `then` with the answer, or with an error after --timeout at the latest. */
void sampler_ask(struct sampler *s, struct ask question, sampler_reply_fn *then);

/* These three functions create, run and free w->samplers. */
int samplers_init(struct web *w) MUSTER_MUSTCHECK;
void samplers_tick(struct web *w, uint64_t now_ms);
void samplers_fini(struct web *w);

#endif
