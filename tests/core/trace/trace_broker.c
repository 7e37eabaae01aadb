/* trace_broker.c: the script commands that act on the broker itself (time, the store, crashes), and
 * the hooks that turn the core's output into lines. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/core/jobs/inner.h"
#include "tests/core/check.h"
#include "tests/core/trace/trace.h"
#include "tests/lib/say.h"
#include "tests/lib/sweep.h"

#define REFUSED 0x80 /* makes a SUBMIT's priority or a verdict invalid, so the store refuses it */

/* ---- the core's output ---- */

static void print_action_batch_or_ignored(struct trace *t, const struct action *a,
                                          const struct batch *b, const struct ignored *i)
{
    struct buf line;
    struct namer n = trace_namer(t);
    buf_init(&line, 1 << 20);
    if (a)
        say_action(&line, &n, a);
    else if (i)
        say_ignored(&line, &n, i);
    else
        say_batch(&line, &n, b);
    if (line.len)
        buf_printf(&t->out, "> %.*s\n", SLICE_FMT(buf_slice(&line)));
    buf_fini(&line);
}

static bool peer_accepts_frame(void *ctx, const struct action *a)
{
    struct trace *t = ctx;
    const struct peer *p = trace_peer_on_route(t, a->route);
    return p && !p->full;
}

static void record_run_numbers(struct trace *t, const struct action *a)
{
    for (uint32_t i = 0; i < a->jobs.count; i++)
        for (uint32_t n = 0; n < t->job_count; n++)
            if (t->jobs[n].id == a->jobs.jobs[i]->head.id)
                t->jobs[n].run = a->jobs.jobs[i]->head.run;
}

static void record_and_print_action(void *ctx, const struct action *a)
{
    struct trace *t = ctx;
    if (a->type == ACT_JOBS)
        record_run_numbers(t, a);
    if ((a->type == ACT_RESULTS_ACK || a->type == ACT_STOP_JOBS) && !peer_accepts_frame(t, a))
        core_worker_missed(t->h.core, a);
    print_action_batch_or_ignored(t, a, NULL, NULL);
    trace_on_schedule_reply(t, a);
}

static void print_ignored(void *ctx, const struct ignored *i)
{
    struct sweep *armed = sweep_arm(NULL); /* no injected failures in the test's own code */
    print_action_batch_or_ignored(ctx, NULL, NULL, i);
    sweep_arm(armed);
}

static void record_and_print_batch(void *ctx, struct batch *b)
{
    struct trace *t = ctx;
    trace_assign_ids(t, b);
    print_action_batch_or_ignored(t, NULL, b, NULL);
}

/* Returns the field of the operation that can carry the bit REFUSED, or NULL. */
static uint8_t *byte_for_refusal_mark(struct op *op)
{
    if (op->type == OP_SUBMIT)
        return &op->submit.priority;
    return op->type == OP_VERDICT ? (uint8_t *)&op->verdict.verdict->row.verdict : NULL;
}

static void invalidate_ops_to_refuse(void *ctx, struct batch *b)
{
    struct trace *t = ctx;
    for (uint32_t i = 0; t->refuse > 0 && i < b->op_count; i++) {
        uint8_t *flag = byte_for_refusal_mark(&b->ops[i]);
        if (flag) {
            *flag |= REFUSED;
            t->refuse--;
        }
    }
}

static void apply_refusals_and_confirm_ids(void *ctx, struct batch *b)
{
    for (uint32_t i = 0; i < b->op_count; i++) {
        struct op *op = &b->ops[i];
        uint8_t *flag = byte_for_refusal_mark(op);
        if (!flag || !(*flag & REFUSED))
            continue;
        *flag &= (uint8_t)~REFUSED;
        op->result = MUSTER_ENOSPACE;
    }
    const struct trace *t = ctx;
    b->refuse = t->refusing ? MUSTER_ENOSPACE : 0;
    trace_confirm_ids(ctx, b);
}

static void check_core_invariants(void *ctx, const struct event *e)
{
    struct trace *t = ctx;
    char why[256];
    if (!t->repeats && !core_check(t->h.core, why))
        trace_fail(t, "after event %d the core's inside does not agree: %s", (int)e->type, why);
}

static void set_parked_bytes_limit(void *ctx, struct store_options *options)
{
    const struct trace *t = ctx;
    if (t->parked_bytes)
        options->parked_bytes = t->parked_bytes;
}

const struct harness_hooks trace_hooks = {.store = set_parked_bytes_limit,
                                          .jobs = peer_accepts_frame,
                                          .action = record_and_print_action,
                                          .ignored = print_ignored,
                                          .sealed = record_and_print_batch,
                                          .committing = invalidate_ops_to_refuse,
                                          .committed = apply_refusals_and_confirm_ids,
                                          .stepped = check_core_invariants,
                                          .failed = trace_fail_unless_injected};

void trace_boot(struct trace *t, const struct core_options *options)
{
    harness_start(&t->h, options, &trace_hooks, t);
}

/* ---- commands ---- */

/* Restarts the core with other options and an empty store, so this must be a script's first
 * command. */
static void cmd_restart_with_options(struct trace *t, const struct command *c)
{
    struct core_options o = CORE_OPTIONS_DEFAULT;
    o.heartbeat_ms = command_duration_option(t, c, "heartbeat", o.heartbeat_ms);
    o.lease_ms = command_duration_option(t, c, "lease", o.lease_ms);
    o.restart_grace_ms = command_duration_option(t, c, "grace", o.restart_grace_ms);
    o.window_bytes = command_number_option(t, c, "window", o.window_bytes);
    o.out_max = (uint32_t)command_number_option(t, c, "out", o.out_max);
    o.uncommitted_max = command_number_option(t, c, "uncommitted", o.uncommitted_max);
    t->parked_bytes = command_number_option(t, c, "parked", 0);
    harness_stop(&t->h);
    buf_reset(&t->out);
    t->job_count = t->peer_count = t->through_count = 0;
    trace_boot(t, &o);
}

static void cmd_commit_and_deliver_all(struct trace *t, const struct command *c)
{
    (void)c;
    harness_turn(&t->h);
    harness_commit(&t->h, UINT32_MAX);
    while (harness_deliver(&t->h))
        ;
}

static void cmd_commit_without_delivery(struct trace *t, const struct command *c)
{
    uint32_t most = command_argument_count(c)
                        ? (uint32_t)trace_parse_number(t, command_argument(t, c, 0))
                        : UINT32_MAX;
    harness_turn(&t->h);
    harness_commit(&t->h, most);
}

static void cmd_deliver_committed_batch(struct trace *t, const struct command *c)
{
    (void)c;
    if (!harness_deliver(&t->h))
        trace_fail(t, "nothing is durable and not delivered");
}

static void cmd_settle(struct trace *t, const struct command *c)
{
    (void)c;
    harness_settle(&t->h);
}

static void cmd_auto_settle(struct trace *t, const struct command *c)
{
    t->settles = strcmp(command_argument(t, c, 0), "on") == 0;
}

static void send_heartbeats_of_named_peers(struct trace *t, char *text)
{
    char *names[TRACE_PEERS];
    uint32_t count = trace_split_list(text, names, TRACE_PEERS);
    for (uint32_t i = 0; i < count; i++) {
        const struct peer *p = trace_find_or_add_peer(t, names[i]);
        struct event e = {.type = p->name[0] == 'w' ? EV_WORKER_HEARTBEAT : EV_CLIENT_HEARTBEAT,
                          .route = p->route};
        harness_step(&t->h, &e);
    }
}

/* advance 10s [beat=w1,c1]: the named peers send a heartbeat each second. */
static void cmd_advance_time_with_heartbeats(struct trace *t, const struct command *c)
{
    uint64_t ms = trace_parse_duration(t, command_argument(t, c, 0));
    const char *who = command_option(c, "beat");
    while (ms > 0) {
        uint64_t slice = ms < 1000 ? ms : 1000;
        harness_advance(&t->h, slice, t->settles);
        ms -= slice;
        char names[256];
        snprintf(names, sizeof names, "%s", who ? who : "");
        send_heartbeats_of_named_peers(t, names);
    }
}

/* Lets time pass without any turn of the broker. */
static void cmd_skip_time(struct trace *t, const struct command *c)
{
    t->h.now_ms += trace_parse_duration(t, command_argument(t, c, 0));
}

static void cmd_shift_wall_clock(struct trace *t, const struct command *c)
{
    const char *by = command_argument(t, c, 0);
    int64_t ms = (int64_t)trace_parse_duration(t, by + 1);
    t->h.wall_offset += by[0] == '-' ? -ms : ms;
}

static void cmd_crash(struct trace *t, const struct command *c)
{
    (void)c;
    for (uint32_t i = 0; i < t->peer_count; i++)
        t->peers[i].route = 0;
    t->through_count = 0; /* schedulers ask anew */
    trace_drop_unstored_ids(t);
    harness_crash(&t->h);
}

/* Imitates a restored backup: writes the row that a restore adds, and restarts the broker. See
 * session_is_unknown(). */
static void cmd_simulate_restore(struct trace *t, const struct command *c)
{
    core_op(t->h.core, OP_WORKER)->worker.lapsed = true;
    harness_settle(&t->h);
    if (!t->h.down)
        cmd_crash(t, c);
}

static void cmd_set_peer_full(struct trace *t, const struct command *c)
{
    trace_find_or_add_peer(t, command_argument(t, c, 0))->full = c->words[0][0] == 'f';
}

static void cmd_refuse_writes(struct trace *t, const struct command *c)
{
    t->refusing = command_has_word(c, "always");
    t->refuse =
        t->refusing ? UINT32_MAX : (uint32_t)trace_parse_number(t, command_argument(t, c, 0));
}

static void cmd_watch_topics(struct trace *t, const struct command *c)
{
    struct event e = {.type = EV_WATCH};
    for (uint32_t i = 0; i < TOPIC_COUNT; i++)
        if (command_has_word(c, "all") || command_has_word(c, topic_name((enum topic)i)))
            e.watch.topics |= 1u << i;
    harness_step(&t->h, &e);
}

static void cmd_tick(struct trace *t, const struct command *c)
{
    (void)c;
    harness_plain(&t->h, EV_TICK);
}

static void cmd_do_nothing(struct trace *t, const struct command *c)
{
    (void)t;
    (void)c;
}

/* Prints the core's counters, such as the jobs that are out, in doubt, and in memory. */
static void cmd_print_core_stats(struct trace *t, const struct command *c)
{
    struct core_stats s;
    (void)c;
    core_get_stats(t->h.core, &s);
    buf_printf(&t->out,
               "> out=%llu doubt=%llu resident=%llu stale=%llu duplicates=%llu lapses=%llu\n",
               (unsigned long long)s.out, (unsigned long long)s.doubt,
               (unsigned long long)s.resident_jobs, (unsigned long long)s.stale_results,
               (unsigned long long)s.duplicate_submits, (unsigned long long)s.lapses);
}

static void cmd_assert_empty(struct trace *t, const struct command *c)
{
    char why[256];
    (void)c;
    if (!core_check_empty(t->h.core, why))
        trace_fail(t, "the core is not empty: %s", why);
}

bool trace_run_broker_command(struct trace *t, const struct command *c)
{
    static const struct {
        const char *name;
        void (*run)(struct trace *, const struct command *);
    } table[] = {
        {"options", cmd_restart_with_options},
        {"store", cmd_commit_and_deliver_all},
        {"commit", cmd_commit_without_delivery},
        {"deliver", cmd_deliver_committed_batch},
        {"settle", cmd_settle},
        {"auto", cmd_auto_settle},
        {"advance", cmd_advance_time_with_heartbeats},
        {"stall", cmd_skip_time},
        {"wall", cmd_shift_wall_clock},
        {"crash", cmd_crash},
        {"full", cmd_set_peer_full},
        {"room", cmd_set_peer_full},
        {"refuse", cmd_refuse_writes},
        {"watch", cmd_watch_topics},
        {"tick", cmd_tick},
        {"turn", cmd_do_nothing},
        {"counts", cmd_print_core_stats},
        {"empty", cmd_assert_empty},
        {"restored", cmd_simulate_restore},
    };
    for (size_t i = 0; i < sizeof table / sizeof table[0]; i++)
        if (strcmp(c->words[0], table[i].name) == 0) {
            table[i].run(t, c);
            return true;
        }
    return false;
}
