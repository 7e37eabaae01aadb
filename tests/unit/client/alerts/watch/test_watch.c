/* test_watch.c: a watch must send neither too many messages nor too few, amid random events,
 * outages, failed deliveries and crashes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "client/alerts/watch/saved.h"
#include "proto/base/rng.h"

#define SEEDS    40
#define STEPS    1500
#define CALM     600 /* further steps without faults or news */
#define BROKERS  2
#define THINGS   3 /* objects at each broker for which a condition can hold */
#define EVERY_MS 20000
#define FOR_MS   3000
#define START_MS 1000000000

static const char *const endpoints[BROKERS] = {"tcp://a:1", "tcp://b:1"};

struct world {
    struct rng rng;
    struct rule rule;
    struct watch watch;
    struct buf saved;
    uint64_t now_ms;
    bool calm, faults;
    const struct message *sending;
    uint64_t delivered_ms[2], failed_ms; /* when the last ones were */
    struct {
        size_t broker;
        uint64_t at_ms;
        unsigned deliveries;
    } events[STEPS];
    size_t event_count;
    struct thing {
        bool holds, believed; /* believed: the receiver thinks that the condition holds */
        uint64_t seen_ms;     /* since when scans have seen it hold; 0: the last scan did not */
        /* lasted: the condition has held for FOR_MS at some time. owed: the receiver has not got a
         * message about that yet. */
        bool lasted, owed;
    } things[BROKERS * THINGS];
};

static bool one_in_chance(struct world *x, uint64_t one_in)
{
    return rng_below(&x->rng, one_in) == 0;
}

static bool should_inject_fault(struct world *x, uint64_t one_in)
{
    return x->faults && !x->calm && one_in_chance(x, one_in);
}

static void save_watch(struct world *x)
{
    buf_reset(&x->saved);
    saved_encode_watches(&x->saved, (const struct watch *[]){&x->watch}, 1, endpoints);
    x->watch.unsaved = false;
}

static void restart_watch(struct world *x)
{
    watch_fini(&x->watch);
    assert_int_equal(watch_init(&x->watch, &x->rule, BROKERS, x->now_ms), 0);
    assert_true(!x->saved.len ||
                saved_restore_watch(buf_slice(&x->saved), &x->watch, endpoints, x->now_ms));
    save_watch(x);
    x->sending = NULL;
    x->failed_ms = 0;
    for (size_t i = 0; i < sizeof x->things / sizeof x->things[0]; i++)
        x->things[i].seen_ms = 0;
}

/* The name of a group is the index of its event or thing. */
static struct message_group make_group(char name[16], size_t index)
{
    (void)snprintf(name, 16, "%zu", index);
    return (struct message_group){.count = 1, .name = slice_str(name), .job = index + 1};
}

static void report_conditions(struct world *x, size_t broker)
{
    char name[16];
    for (size_t i = broker * THINGS; i < (broker + 1) * THINGS; i++) {
        struct thing *t = &x->things[i];
        const struct message_group g = make_group(name, i);
        if (t->holds)
            assert_non_null(watch_record_condition(&x->watch, broker, &g, x->now_ms));
        t->seen_ms = !t->holds ? 0 : t->seen_ms ? t->seen_ms : x->now_ms;
        bool lasts = t->holds && x->now_ms >= t->seen_ms + FOR_MS;
        t->lasted = t->lasted || lasts;
        t->owed = t->owed || (lasts && !t->believed && !x->watch.message.over);
    }
}

static void simulate_scan_if_due(struct world *x, size_t broker)
{
    char name[16];
    /* With faults, the counter may miss events. */
    watch_update_clock_and_counter(&x->watch, broker, x->now_ms,
                                   x->faults ? x->event_count / 4 : x->event_count);
    if (!watch_begin_scan_if_due(&x->watch, broker, x->now_ms))
        return;
    if (triggers[x->rule.on].condition)
        report_conditions(x, broker);
    for (size_t i = 0; i < x->event_count; i++) {
        if (x->events[i].broker != broker ||
            !watch_scan_covers_time(&x->watch, broker, x->events[i].at_ms))
            continue;
        if (should_inject_fault(x, 40))
            return;
        const struct message_group g = make_group(name, i);
        watch_add_event_if_covered(&x->watch, broker, &g, x->events[i].at_ms);
    }
    watch_end_scan(&x->watch, broker, x->now_ms);
}

static void check_and_record_message(struct world *x, const struct message *m)
{
    assert_int_equal(m->count, m->group_count);
    for (size_t i = 0; i < m->group_count; i++) {
        size_t index = strtoul((const char *)m->groups[i].name.data, NULL, 10);
        if (!triggers[x->rule.on].condition) {
            x->events[index].deliveries++;
            continue;
        }
        struct thing *t = &x->things[index];
        assert_true(t->lasted && (x->faults || t->believed == m->over));
        t->believed = !m->over;
        t->owed = t->owed && m->over;
    }
}

static void simulate_delivery_with_faults(struct world *x)
{
    bool arrives = !should_inject_fault(x, 4), over = x->sending->over;
    if (arrives)
        check_and_record_message(x, x->sending);
    if (should_inject_fault(x, 10)) {
        restart_watch(x);
        return;
    }
    bool success = arrives && !should_inject_fault(x, 10);
    if (success) {
        assert_true(x->now_ms >= x->delivered_ms[over] + EVERY_MS);
        x->delivered_ms[over] = x->now_ms;
    }
    x->failed_ms = success ? 0 : x->now_ms;
    x->sending = NULL;
    watch_on_delivery_end(&x->watch, &(struct delivery_result){.why = success ? NULL : "no"},
                          x->now_ms);
}

/* Perhaps adds an event or flips a condition. This runs both before and after a scan, in the same
 * millisecond. */
static void maybe_change_event_or_condition(struct world *x)
{
    if (x->calm || !one_in_chance(x, 16))
        return;
    if (triggers[x->rule.on].condition) {
        x->things[rng_below(&x->rng, sizeof x->things / sizeof x->things[0])].holds ^= true;
    } else {
        x->events[x->event_count].broker = rng_below(&x->rng, BROKERS);
        x->events[x->event_count++].at_ms = x->now_ms;
    }
}

static void simulate_step(struct world *x)
{
    x->now_ms += 1 + rng_below(&x->rng, 1000);
    if (should_inject_fault(x, 100))
        restart_watch(x);
    bool news = x->event_count && x->events[x->event_count - 1].deliveries == 0;
    bool at_once = !x->faults && news && !x->sending && x->now_ms >= x->delivered_ms[0] + EVERY_MS;
    maybe_change_event_or_condition(x);
    for (size_t broker = 0; broker < BROKERS; broker++)
        if (!should_inject_fault(x, 5))
            simulate_scan_if_due(x, broker);
    const struct message *m = watch_claim_due_message(&x->watch, x->now_ms);
    assert_true(m || !at_once);
    assert_true(!m || (!x->sending && x->now_ms >= x->failed_ms + WATCH_RETRY_MS));
    x->sending = m ? m : x->sending;
    if (x->watch.unsaved || one_in_chance(x, 4)) /* another rule may cause a save */
        save_watch(x);
    if (x->sending && one_in_chance(x, 2))
        simulate_delivery_with_faults(x);
    if (x->watch.unsaved)
        save_watch(x);
    maybe_change_event_or_condition(x);
}

static void simulate_seed(enum trigger on, uint64_t seed)
{
    static struct world x;
    static char name[] = "rule";
    x = (struct world){.rng = {seed},
                       .rule = {.name = name, .on = on, .every_ms = EVERY_MS, .for_ms = FOR_MS},
                       .now_ms = START_MS,
                       .faults = seed % 4 != 0};
    buf_init(&x.saved, SAVED_MAX);
    restart_watch(&x);
    for (int i = 0; i < STEPS + CALM; i++) {
        x.calm = i >= STEPS;
        simulate_step(&x);
    }
    for (size_t i = 0; i < x.event_count; i++)
        if (x.faults ? x.events[i].deliveries == 0 : x.events[i].deliveries != 1)
            fail_msg("seed %d: event %zu was told %u times", (int)seed, i, x.events[i].deliveries);
    for (size_t i = 0; i < sizeof x.things / sizeof x.things[0]; i++)
        if (x.things[i].believed != x.things[i].holds || x.things[i].owed)
            fail_msg("seed %d: the receiver is wrong about thing %zu", (int)seed, i);
    watch_fini(&x.watch);
    buf_fini(&x.saved);
}

static void every_event_is_delivered(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++)
        simulate_seed(ON_JOB_PARKED, seed);
}

static void the_receiver_ends_up_knowing_each_condition(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++)
        simulate_seed(ON_QUEUE_NO_WORKER, seed);
}

static void a_digest_is_bounded_and_identified_by_its_events(void **state)
{
    (void)state;
    static struct digest forward, backward;
    char name[16];
    for (size_t i = 0; i < 1000; i++) {
        struct message_group g = make_group(name, i);
        digest_add(&forward, &g, START_MS + i);
        g = make_group(name, 999 - i);
        digest_add(&backward, &g, START_MS + 999 - i);
    }
    assert_int_equal(forward.count, 1000);
    assert_int_equal(forward.group_count, DIGEST_GROUPS);
    assert_int_equal(backward.first_ms, START_MS);
    assert_int_equal(forward.identity, backward.identity);
    digest_add(&forward, &forward.groups[0], START_MS + 1); /* the same job, parked again */
    assert_int_not_equal(forward.identity, backward.identity);
    digest_clear(&forward);
    digest_clear(&backward);
}

/* Errors of 300 and of 50 jobs, among thousands that happen once. */
static void frequent_errors_come_first_in_any_order(void **state)
{
    (void)state;
    static struct digest d;
    static const struct {
        size_t first, step;
    } orders[] = {{0, 1}, {110, 1}, {19000, 1}, {5000, 2}, {5000, 40}};
    char name[16];
    for (size_t o = 0; o < sizeof orders / sizeof orders[0]; o++) {
        for (size_t i = 0; i < 500; i++) {
            const struct message_group g = make_group(name, 1 + i % 10);
            digest_add(&d, &g, START_MS);
        }
        for (size_t i = 0, left = 300; i < 20000; i++) {
            bool frequent = left && i >= orders[o].first && i % orders[o].step == 0;
            const struct message_group g = make_group(name, frequent ? 0 : 100 + i);
            left -= frequent;
            digest_add(&d, &g, START_MS);
        }
        assert_int_equal(d.count, 20500);
        assert_true(slice_is(d.groups[0].name, "0"));
        for (size_t i = 0; i < 12; i++)
            assert_int_equal(d.groups[i].count, i == 0 ? 300 : i <= 10 ? 50 : 1);
        digest_clear(&d);
    }
}

static void a_refused_message_is_shortened_and_whole_again_after_an_outage(void **state)
{
    (void)state;
    static struct watch w;
    static const struct {
        struct delivery_result result;
        uint64_t wait_ms;
        size_t max_bytes;
    } steps[] = {
        {{"500", REFUSED_MAYBE, 900, 0}, 1000, 0},
        {{"500", REFUSED_MAYBE, 900, 0}, 2000, 0},
        {{"500", REFUSED_MAYBE, 900, 0}, 0, 900},
        {{"429", REFUSED_NOT, 400, 30000}, 30000, 900},
        {{"500", REFUSED_MAYBE, 400, 0}, 0, 400},
        {{"500", REFUSED_MAYBE, 0, 0}, 8000, 0},
        {{"no route", REFUSED_NOT, 900, 0}, 16000, 0},
        {{"413", REFUSED_SIZE, 900, 5000}, 5000, 900},
        {{"413", REFUSED_SIZE, 0, 1000}, 32000, 0},
    };
    char name[16] = "rule";
    const struct rule rule = {.name = name};
    uint64_t now_ms = START_MS;
    assert_int_equal(watch_init(&w, &rule, 1, now_ms), 0);
    digest_add(&w.digest, &(struct message_group){.count = 1}, now_ms);
    assert_non_null(watch_claim_due_message(&w, now_ms));
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        watch_on_delivery_end(&w, &steps[i].result, now_ms);
        now_ms += steps[i].wait_ms;
        assert_null(watch_claim_due_message(&w, now_ms - 1));
        assert_non_null(watch_claim_due_message(&w, now_ms));
        assert_int_equal(w.message.max_bytes, steps[i].max_bytes);
    }
    watch_fini(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_event_is_delivered),
        cmocka_unit_test(the_receiver_ends_up_knowing_each_condition),
        cmocka_unit_test(a_digest_is_bounded_and_identified_by_its_events),
        cmocka_unit_test(frequent_errors_come_first_in_any_order),
        cmocka_unit_test(a_refused_message_is_shortened_and_whole_again_after_an_outage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
