/* random.c: a broker's core, its store, workers and clients, driven by a seed through thousands of
 * steps: late and lost messages, crashes, lapses, clocks that step. After each step the core's
 * inside is checked, everything it says is judged by the model, and at the end all must have come
 * to rest. Two runs of a seed are alike.
 *
 *   random [FIRST_SEED [SEEDS [STEPS]]]        MUSTER_VERBOSE=1 shows each action */
#include <stdio.h>
#include <stdlib.h>

#include "broker/core/state.h"
#include "tests/core/check.h"
#include "tests/sim/model/model_batches.h"
#include "tests/sim/model/model_flow.h"
#include "tests/sim/peers.h"

#define STEPS_DEFAULT 2500
#define REST_ROUNDS   4000
#define ALL_TIMES_MS  15000 /* longer than any lease, rate or hold */
#define BATCH_KEPT_MS (24 * 3600000ull)

static bool verbose;

static unsigned long long ull(uint64_t value)
{
    return value;
}

/* ---- what happens ---- */

static void deliver_first(struct world *w, struct list *l)
{
    if (list_empty(l))
        return;
    struct message *m = CONTAINER_OF(l->next, struct message, link);
    list_remove(&m->link);
    deliver(w, m);
    free(m);
}

/* Some messages of some connections, then the end of the turn. */
static void do_turn(struct world *w)
{
    for (uint64_t n = rng_below(&w->rng, 4); n > 0; n--) {
        struct worker *k = &w->workers[rng_below(&w->rng, WORKERS)];
        struct client_peer *c = &w->clients[rng_below(&w->rng, CLIENTS)];
        if (!k->silent)
            deliver_first(w, &k->up);
        if (!c->silent)
            deliver_first(w, &c->up);
        if (chance(w, 20))
            deliver_first(w, &w->ghosts);
        if (chance(w, 60))
            scheduler_send(w, &w->schedulers[rng_below(&w->rng, SCHEDULERS)]);
    }
    if (chance(w, 90))
        harness_turn(&w->h);
}

static void do_read(struct world *w)
{
    for (int i = 0; i < WORKERS; i++)
        if (!w->workers[i].silent && chance(w, 60))
            worker_read(w, &w->workers[i]);
    for (int i = 0; i < CLIENTS; i++)
        if (!w->clients[i].silent && chance(w, 60))
            client_read(w, &w->clients[i]);
}

static void do_store(struct world *w)
{
    if (chance(w, 60))
        harness_commit(&w->h, 1 + (uint32_t)rng_below(&w->rng, 2));
    if (chance(w, 80))
        harness_deliver(&w->h);
}

static void beat(struct world *w)
{
    for (int i = 0; i < WORKERS; i++)
        worker_beat(w, &w->workers[i]);
    for (int i = 0; i < CLIENTS; i++)
        client_beat(w, &w->clients[i]);
    for (int i = 0; i < SCHEDULERS; i++)
        scheduler_beat(w, &w->schedulers[i]);
}

/* Time passes; the living say something, and are heard. */
static void pass(struct world *w, uint64_t ms)
{
    while (ms > 0) {
        uint64_t slice = ms < 500 ? ms : 500;
        ms -= slice;
        harness_advance(&w->h, slice, false);
        beat(w);
        for (int i = 0; i < WORKERS && slice == 500; i++)
            while (!w->workers[i].silent && !list_empty(&w->workers[i].up))
                deliver_first(w, &w->workers[i].up);
        harness_turn(&w->h);
        do_store(w);
    }
}

static void set_clock(struct world *w, int64_t by_ms)
{
    w->h.wall_offset += by_ms;
    w->model.clock_set = true;
}

static void do_time(struct world *w)
{
    unsigned dice = (unsigned)rng_below(&w->rng, 1000);
    if (dice < 800)
        pass(w, rng_below(&w->rng, 30));
    else if (dice < 970)
        pass(w, rng_below(&w->rng, 2500));
    else if (dice < 985)
        pass(w, 11000);
    else if (dice < 990)
        pass(w, 35000);
    else if (dice < 995)
        w->h.now_ms += rng_below(&w->rng, 20000); /* the broker does not serve */
    else if (dice < 996)
        harness_advance(&w->h, 7200000, true); /* nobody says anything for two hours */
    else if (!w->steady)
        set_clock(w, (int64_t)rng_below(&w->rng, 7200000) - 3600000);
    if (harness_wall_ms(&w->h) > w->wall_most)
        w->wall_most = harness_wall_ms(&w->h);
}

/* The process dies, and another takes its place. */
static void replace_worker(struct world *w, unsigned number)
{
    struct worker *k = &w->workers[number];
    messages_drop(&k->frames);
    messages_drop(&k->up);
    messages_drop(&k->down);
    worker_begin(w, k, number);
}

static void do_worker(struct world *w)
{
    unsigned number = (unsigned)rng_below(&w->rng, WORKERS);
    struct worker *k = &w->workers[number];
    unsigned dice = (unsigned)rng_below(&w->rng, 1000);
    if (k->gone || dice < 4) {
        replace_worker(w, number);
    } else if (dice < 20) {
        worker_connect(w, k);
    } else if (dice < 30) {
        k->silent = !k->silent;
    } else if (dice < 40) {
        worker_goodbye(w, k);
    } else if (dice < 60) {
        k->silent = false;
    } else {
        worker_act(w, k);
    }
}

static void do_client(struct world *w)
{
    struct client_peer *c = &w->clients[rng_below(&w->rng, CLIENTS)];
    unsigned dice = (unsigned)rng_below(&w->rng, 1000);
    if (w->mix && chance(w, 7))
        flow_change_limit(w, c);
    else if (dice < 350)
        client_submit(w, c);
    else if (dice < 700)
        client_send(w, c);
    else if (dice < 950)
        client_act(w, c);
    else if (dice < 965)
        client_connect(w, c);
    else if (dice < 970)
        client_goodbye(w, c);
    else if (dice < 985)
        c->silent = !c->silent;
    else
        c->silent = false;
}

/* The broker dies: what was on the wire is lost, and everybody connects again. */
static void crash(struct world *w)
{
    if (w->verbose)
        printf("%8llu --- crash ---\n", (unsigned long long)w->h.now_ms);
    w->epoch++;
    w->model.now_ms = w->h.now_ms;
    model_crashed(&w->model);
    messages_drop(&w->ghosts);
    for (int i = 0; i < WORKERS; i++) {
        messages_drop(&w->workers[i].up);
        messages_drop(&w->workers[i].down);
        if (!w->workers[i].gone)
            worker_connect(w, &w->workers[i]);
    }
    for (int i = 0; i < CLIENTS; i++) {
        messages_drop(&w->clients[i].up);
        messages_drop(&w->clients[i].down);
        client_connect(w, &w->clients[i]);
    }
    for (int i = 0; i < SCHEDULERS; i++)
        scheduler_connect(w, &w->schedulers[i]);
    if (w->mix && chance(w, 30))
        model_flow_verify(store_engine(w->h.store));
    harness_crash(&w->h);
}

static void step(struct world *w)
{
    unsigned dice = (unsigned)rng_below(&w->rng, 1000);
    if (dice < 3)
        crash(w);
    else if (dice < 300)
        do_turn(w);
    else if (dice < 500)
        do_read(w);
    else if (dice < 650)
        do_store(w);
    else if (dice < 750)
        do_time(w);
    else if (dice < (w->mix ? 910 : 840))
        do_worker(w);
    else if (dice < (mixes(w, MIX_BATCHES) ? 915 : 930))
        scheduler_act(w, &w->schedulers[rng_below(&w->rng, SCHEDULERS)]);
    else
        do_client(w);
}

/* ---- coming to rest ---- */

static void resume_all(struct world *w)
{
    struct client_peer *c = &w->clients[0];
    for (unsigned q = 0; q <= NAMES && c->welcomed; q++) { /* the queues, then the workers */
        struct message *m = message_new(q < NAMES ? EV_PAUSE : EV_DRAIN, c->route, 0);
        m->number = q;
        m->key = c->key;
        c->pending++;
        list_push_back(&c->up, &m->link);
    }
}

static bool quiet(struct world *w)
{
    bool rest = model_alive(&w->model) == 0 && w->h.queued_count == 0 && w->h.durable_count == 0;
    rest = rest && w->h.core->out == 0; /* a dead worker keeps a cancelled run for its lease */
    for (int i = 0; i < WORKERS; i++)
        rest = rest && list_empty(&w->workers[i].frames) && w->workers[i].held_count == 0 &&
               list_empty(&w->workers[i].up) && list_empty(&w->workers[i].down);
    for (int i = 0; i < CLIENTS; i++)
        rest = rest && w->clients[i].submit_count == 0 && w->clients[i].pending == 0 &&
               list_empty(&w->clients[i].up) && list_empty(&w->clients[i].down);
    for (int i = 0; i < SCHEDULERS; i++)
        rest = rest && list_empty(&w->schedulers[i].up) && list_empty(&w->schedulers[i].asked);
    return rest && schedules_rest(w);
}

static void rest_round(struct world *w)
{
    for (int i = 0; i < WORKERS; i++) {
        while (!list_empty(&w->workers[i].up))
            deliver_first(w, &w->workers[i].up);
        while (!list_empty(&w->workers[i].down))
            worker_read(w, &w->workers[i]);
        worker_act(w, &w->workers[i]);
    }
    for (int i = 0; i < CLIENTS; i++) {
        while (!list_empty(&w->clients[i].down))
            client_read(w, &w->clients[i]);
        client_send(w, &w->clients[i]);
        while (!list_empty(&w->clients[i].up))
            deliver_first(w, &w->clients[i].up);
    }
    for (int i = 0; i < SCHEDULERS; i++) {
        scheduler_rest(w, &w->schedulers[i]);
        for (unsigned n = 0; n < 8; n++)
            scheduler_send(w, &w->schedulers[i]);
    }
    harness_settle(&w->h);
}

static void come_to_rest(struct world *w)
{
    w->calm = true;
    if (harness_wall_ms(&w->h) < w->wall_most) /* jobs that follow the wall clock come due */
        w->h.wall_offset += (int64_t)(w->wall_most - harness_wall_ms(&w->h));
    if (!w->steady)
        set_clock(w, 4 * 3600000ll);
    messages_drop(&w->ghosts);
    for (int i = 0; i < WORKERS; i++) {
        struct worker *k = &w->workers[i];
        k->silent = false;
        if (k->gone)
            replace_worker(w, (unsigned)i);
    }
    for (int i = 0; i < CLIENTS; i++)
        w->clients[i].silent = false;
    if (w->mix && !w->steady) /* so that holds and rates from before the clock was set are over */
        crash(w);
    for (int round = 0; round < REST_ROUNDS; round++) {
        snprintf(model_where + strcspn(model_where, ","), 32, ", at rest");
        rest_round(w);
        if (round % 8 == 2)
            resume_all(w);
        else if (round % 8 == 4)
            flow_rest(w, &w->clients[0]);
        else if (round > 30 && quiet(w))
            break;
        beat(w);
        harness_advance(&w->h, 200, true);
    }
    model_at_rest(&w->model);
    if (!quiet(w))
        model_broken("it does not come to rest");
    char why[256];
    harness_advance(&w->h, 2000, true);
    if (!core_check_empty(w->h.core, why))
        model_broken("at rest: %s", why);
    if (!w->mix)
        return;
    harness_advance(&w->h, ALL_TIMES_MS, true);
    model_flow_at_rest(&w->model, store_engine(w->h.store));
    model_flow_verify(store_engine(w->h.store));
    if (!w->model.batches_begun)
        return;
    w->model.batches_may_go = true;
    w->h.now_ms += BATCH_KEPT_MS; /* at once: a tick for each second would double a seed's time */
    harness_advance(&w->h, 0, true);
    model_batches_gone(store_engine(w->h.store));
}

/* ---- a seed ---- */

static void options_for(struct world *w, struct core_options *o)
{
    *o = CORE_OPTIONS_DEFAULT;
    o->seed = rng_u64(&w->rng);
    o->restart_grace_ms = 5000;
    if (chance(w, 50))
        o->window_bytes = 1000; /* all bands live on their floor: pages all the time */
    w->names = NAMES;
    if (chance(w, 30)) { /* a backlog in one lane, a few jobs a page */
        w->names = 1;
        w->padding = PADDING_MOST;
        o->window_bytes = 20000;
    }
    if (chance(w, 20))
        o->out_max = 3;
    if (chance(w, 20))
        o->uncommitted_max = 500;
}

/* A quarter of the seeds have only plain jobs. Limits bind more often with fewer names. */
static void choose_mix(struct world *w, uint64_t seed)
{
    const char *only = getenv("MUSTER_MIX");
    if (seed % 4 == 1)
        return;
    w->mix = (unsigned)rng_u64(&w->rng) & (only ? (unsigned)strtoul(only, NULL, 10) : MIX_ALL);
    w->steady = chance(w, 80);
    if (w->names == NAMES)
        w->names = 1 + (unsigned)rng_below(&w->rng, NAMES);
    if (verbose)
        printf("mix %u\n", w->mix);
}

static void watch_all(struct world *w)
{
    struct event e = {.type = EV_WATCH, .watch = {.topics = (1u << TOPIC_COUNT) - 1}};
    harness_step(&w->h, &e);
}

static uint64_t run_seed(uint64_t seed, unsigned steps)
{
    struct world *w = calloc(1, sizeof *w);
    struct core_options options;
    uint64_t digest = seed;
    if (!w)
        model_broken("out of memory");
    w->rng.state = seed;
    w->verbose = verbose;
    w->epoch = 1;
    list_init(&w->ghosts);
    model_init(&w->model);
    options_for(w, &options);
    choose_mix(w, seed);
    harness_start(&w->h, &options, &world_hooks, w);
    bool watched = chance(w, 50);
    for (unsigned i = 0; i < WORKERS; i++)
        worker_begin(w, &w->workers[i], i);
    for (int i = 0; i < CLIENTS; i++)
        client_begin(w, &w->clients[i]);
    for (unsigned i = 0; i < SCHEDULERS; i++)
        scheduler_begin(w, &w->schedulers[i], i);
    for (unsigned i = 0; i < steps; i++) {
        snprintf(model_where, sizeof model_where, "seed %llu, step %u", (unsigned long long)seed,
                 i);
        if (watched && i % 64 == 0)
            watch_all(w);
        step(w);
        digest = digest * 31 + core_digest(w->h.core);
    }
    come_to_rest(w);
    digest = digest * 31 + core_digest(w->h.core);
    if (verbose)
        printf(
            "seed %llu: %llu jobs; schedules: %llu fired, %llu skipped, %llu missed, %llu waited, "
            "%llu of them started, %llu known, %llu behind, %llu full\n",
            ull(seed), ull(w->model.submitted), ull(w->model.verdicts[VERDICT_FIRED]),
            ull(w->model.verdicts[VERDICT_SKIPPED]), ull(w->model.verdicts[VERDICT_MISSED]),
            ull(w->model.verdicts[VERDICT_WAITING]), ull(w->model.started),
            ull(w->model.verdicts[VERDICT_KNOWN]), ull(w->model.verdicts[VERDICT_BEHIND]),
            ull(w->model.verdicts[VERDICT_FULL]));
    harness_stop(&w->h);
    model_fini(&w->model);
    messages_drop(&w->ghosts);
    for (int i = 0; i < WORKERS; i++) {
        messages_drop(&w->workers[i].frames);
        messages_drop(&w->workers[i].up);
        messages_drop(&w->workers[i].down);
    }
    for (int i = 0; i < CLIENTS; i++) {
        messages_drop(&w->clients[i].up);
        messages_drop(&w->clients[i].down);
    }
    for (int i = 0; i < SCHEDULERS; i++)
        scheduler_end(&w->schedulers[i]);
    free(w);
    return digest;
}

int main(int argc, char **argv)
{
    uint64_t first = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    uint64_t seeds = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;
    unsigned steps = argc > 3 ? (unsigned)strtoul(argv[3], NULL, 10) : STEPS_DEFAULT;
    verbose = getenv("MUSTER_VERBOSE") != NULL;
    setvbuf(stdout, NULL, _IOLBF, 0);
    for (uint64_t seed = first; seed < first + seeds; seed++) {
        uint64_t digest = run_seed(seed, steps);
        if (seed % 16 == 0 && digest != run_seed(seed, steps))
            model_broken("the second run differs from the first");
    }
    printf("%llu seeds of %u steps: all well\n", (unsigned long long)seeds, steps);
    return 0;
}
