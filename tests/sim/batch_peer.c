/* batch_peer.c: what peers do with batches of jobs. They work on the few newest names, and so meet
 * each other: in batches that are open, running, ended or unknown. */
#include <stdio.h>

#include "proto/base/compare.h"
#include "tests/sim/model/model_batches.h"
#include "tests/sim/peers.h"

#define RECENT 4

static int recent(struct world *w)
{
    return w->newest_batch -
           (int)rng_below(&w->rng, min_u64(RECENT, (uint64_t)w->newest_batch + 1));
}

static int fresh(struct world *w)
{
    w->newest_batch += w->newest_batch + 1 < JOB_BATCHES;
    return w->newest_batch;
}

/* Mostly one that has members. */
static int begun(struct world *w)
{
    int n = recent(w);
    while (n > 0 && !w->model.batches[n].members && chance(w, 90))
        n--;
    return n;
}

/* That of a running member, as its handler would name it. */
static int running(struct world *w)
{
    for (uint64_t first = rng_below(&w->rng, WORKERS), i = 0; i < WORKERS; i++) {
        const struct worker *k = &w->workers[(first + i) % WORKERS];
        const struct known_job *j = k->held_count ? model_job(&w->model, k->held[0].id) : NULL;
        if (j && j->batch != NO_NAME)
            return j->batch;
    }
    return begun(w);
}

static void join(struct world *w, struct submission *s, int batch)
{
    snprintf(s->batch, sizeof s->batch, "b%02u", (unsigned)batch % JOB_BATCHES);
    s->spec.keep_result = chance(w, 30);
}

/* Not for its own batch, and for none twice: the core never gets such a message. */
static void await(struct world *w, struct submission *s, int batch)
{
    char name[sizeof s->batch];
    size_t used = strlen(s->after);
    snprintf(name, sizeof name, "b%02u", (unsigned)batch % JOB_BATCHES);
    if (strcmp(name, s->batch) == 0 || strstr(s->after, name))
        return;
    snprintf(s->after + used, sizeof s->after - used, "%s%s", used ? "," : "", name);
    s->spec.run_if = (uint32_t)rng_below(&w->rng, RUN_IF_FAILED + 1);
    s->terms.expect = chance(w, 80) ? 1 : rng_below(&w->rng, 5);
}

/* Some slices of a file, or its last job: those that are next, or again, or too early. */
static void import(struct world *w, struct submission *s)
{
    int batch = w->import_batch && chance(w, 80) ? w->import_batch : fresh(w);
    uint64_t slices = 2 + (uint64_t)batch % 4, had = w->model.batches[batch].position;
    w->import_batch = batch;
    s->terms.source = chance(w, 95) ? 7 : 8;
    s->terms.position = chance(w, 70) && had <= slices ? had : rng_below(&w->rng, slices + 1);
    s->count =
        (uint32_t)min_u64(s->count, s->terms.position < slices ? slices - s->terms.position : 1);
    s->terms.seal = s->terms.position + s->count == slices;
    memset(s->keys, 0, sizeof s->keys);
    if (s->terms.position < slices) {
        join(w, s, batch);
        return;
    }
    await(w, s, batch);
    s->terms.expect = slices;
}

void batch_choose_options(struct world *w, struct submission *s)
{
    unsigned dice = (unsigned)rng_below(&w->rng, 100);
    if (!mixes(w, MIX_BATCHES) || s->uniques[0] || dice < 10)
        return;
    s->count = chance(w, 70) ? 1 + s->count % 2 : s->count;
    if (dice < 25) {
        import(w, s);
    } else if (dice < 45) {
        join(w, s, chance(w, 60) ? fresh(w) : recent(w));
    } else if (dice < 55) { /* it grows */
        join(w, s, running(w));
    } else if (dice < 65) { /* it nests */
        join(w, s, running(w));
        await(w, s, begun(w));
    } else { /* a callback, or a step of a graph */
        if (chance(w, 50))
            join(w, s, chance(w, 70) ? fresh(w) : recent(w));
        for (uint64_t n = chance(w, 60) ? 1 : 1 + rng_below(&w->rng, AFTER_MOST); n > 0; n--)
            await(w, s, begun(w));
    }
}

struct slice batch_choose_filter(struct world *w)
{
    static char name[4];
    if (!mixes(w, MIX_BATCHES) || w->calm || chance(w, 30))
        return SLICE_EMPTY;
    snprintf(name, sizeof name, "b%02u", (unsigned)begun(w) % JOB_BATCHES);
    if (chance(w, 10))
        name[2] = '*';
    return slice_str(name);
}
