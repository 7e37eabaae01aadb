/* sampler.c: runs the samplers of the histories. Each has at most one question to a broker in
 * progress. */
#include "client/web/history/sampler.h"

#include <stdlib.h>

#include "proto/base/os/clock.h"

static const struct sampler_type *const types[SAMPLERS] = {
    [SAMPLER_WORKERS] = &worker_sampler_type,
    [SAMPLER_CALENDAR] = &calendar_sampler_type,
    [SAMPLER_QUEUES] = &queue_sampler_type,
    [SAMPLER_KINDS] = &kind_sampler_type,
};

static void on_reply(void *user, int error, muster_reply_t *reply)
{
    struct sampler *s = user;
    s->question = NULL;
    s->then(s, error, reply);
    muster_reply_destroy(&reply);
}

void sampler_ask(struct sampler *s, struct ask question, sampler_reply_fn *then)
{
    s->then = then;
    s->until_ms = clock_ms() + s->web->options.timeout_ms;
    int error = client_ask_async(s->web->client, &question, on_reply, s, &s->question);
    if (error)
        on_reply(s, error, NULL);
}

int samplers_init(struct web *w)
{
    int error = 0;
    for (size_t i = 0; i < SAMPLERS && !error; i++) {
        struct sampler *s = w->samplers[i] = calloc(1, types[i]->size);
        if (!s)
            return MUSTER_ENOMEM;
        s->web = w;
        subscriber_init(&s->subscriber, types[i]->topics);
        s->subscriber.on_event_json = types[i]->on_event;
        s->subscriber.on_missed = types[i]->on_missed;
        error = types[i]->init(s);
    }
    return error;
}

void samplers_tick(struct web *w, uint64_t now_ms)
{
    for (size_t i = 0; i < SAMPLERS; i++) {
        struct sampler *s = w->samplers[i];
        if (w->ticks * WEB_TICK_MS % types[i]->every_ms)
            continue;
        if (types[i]->topics)
            subscriber_listen_unless_refused(&s->subscriber, w);
        if (s->question && now_ms >= s->until_ms)
            on_reply(s, client_stop_asking(w->client, s->question), NULL);
        if (!s->question)
            types[i]->poll(s);
    }
}

void samplers_fini(struct web *w)
{
    for (size_t i = 0; i < SAMPLERS && w->samplers[i]; i++) {
        struct sampler *s = w->samplers[i];
        if (s->question)
            (void)client_stop_asking(w->client, s->question);
        subscriber_unlisten(&s->subscriber);
        types[i]->fini(s);
        free(s);
        w->samplers[i] = NULL;
    }
}
