/* trace_failures.c: plays a script again and again, while allocations and calls of the engine fail
 * (sweep.h). A broker that stops must have given a prefix of the expected output, and its store
 * must equal that of a round without failures after as many commits. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/store/backup/verify.h"
#include "broker/store/inner.h"
#include "broker/store/tables/meta.h"
#include "tests/core/trace/trace.h"
#include "tests/lib/sweep_store.h"

#define COMMITS_MAX 4096

static struct sweep *sweep;           /* NULL: nothing is to fail */
static uint32_t commits;              /* the number of commits in this round */
static uint64_t digests[COMMITS_MAX]; /* the store's hash after each commit, in the first round */

static uint64_t hash_all_rows(struct engine *e)
{
    uint64_t digest = 0;
    if (engine_begin(e) != 0)
        abort();
    for (enum table table = 0; table < TABLE_COUNT; table++) {
        struct cursor c;
        if (cursor_open(&c, e, table) != 0)
            abort();
        for (int error = cursor_seek(&c, SLICE_EMPTY); !error; error = cursor_next(&c))
            if (!slice_is(c.key, META_ID)) /* it is random */
                digest = digest * 31 + hash_bytes(c.key) * 7 + hash_bytes(c.value);
        cursor_close(&c);
    }
    engine_abort(e);
    return digest;
}

/* Call this after anything that may have committed. Even a start that fails may have stored its
 * epoch. */
static void count_commits_and_record_digest(struct store *s)
{
    uint32_t before = commits;
    commits += sweep_engine_take_commit_count();
    if (sweep && sweep->round == 1 && commits != before)
        digests[commits % COMMITS_MAX] = hash_all_rows(s->engine);
}

/* ---- calls fail only within the broker: the linker sends the harness through here ---- */

#define WRAP(type, name, parameters)                                                               \
    type __real_##name parameters;                                                                 \
    type __wrap_##name parameters;                                                                 \
    type __wrap_##name parameters

WRAP(struct core *, core_new, (const struct core_options *options))
{
    sweep_arm(sweep);
    struct core *core = __real_core_new(options);
    sweep_arm(NULL);
    return core;
}

WRAP(void, core_step, (struct core * core, const struct event *event))
{
    sweep_arm(sweep);
    __real_core_step(core, event);
    sweep_arm(NULL);
}

WRAP(void, core_sent, (struct core * core, const struct action *action, bool sent))
{
    sweep_arm(sweep);
    __real_core_sent(core, action, sent);
    sweep_arm(NULL);
}

WRAP(int, store_open_mem, (struct store * *ret, const struct store_options *options))
{
    int error = __real_store_open_mem(ret, options);
    if (!error) {
        sweep_wrap_engine((*ret)->engine);
        digests[++commits % COMMITS_MAX] = hash_all_rows((*ret)->engine);
    }
    return error;
}

WRAP(int, store_boot, (struct store * s, struct boot *ret, char *why, size_t why_size))
{
    sweep_arm(sweep);
    int error = __real_store_boot(s, ret, why, why_size);
    sweep_arm(NULL);
    count_commits_and_record_digest(s);
    return error;
}

WRAP(int, store_commit, (struct store * s, struct batch **all, size_t n, char *why, size_t size))
{
    sweep_arm(sweep);
    int error = __real_store_commit(s, all, n, why, size);
    sweep_arm(NULL);
    count_commits_and_record_digest(s);
    return error;
}

/* ---- judging ---- */

static void report_mismatch(struct trace *t, const char *what)
{
    fprintf(stderr, "%s:%u: call %u has failed%s, and %s\n", t->file, t->line, sweep->failing,
            sweep->lasting ? " with all later ones" : "", what);
    t->wrong++;
}

void trace_fail_unless_injected(void *ctx, int error, const char *why)
{
    if (!sweep || !sweep->failed || (error != MUSTER_ENOMEM && error != MUSTER_EIO) || !why[0])
        trace_fail(ctx, "the broker has failed: %s: %s", err_code(error), why);
}

/* A broker that has stopped may give less output than expected, but never different output. */
static bool check_output_despite_failure(struct trace *t, struct slice output,
                                         struct slice expected)
{
    bool begins =
        output.len <= expected.len && slice_eq(output, slice_of(expected.data, output.len));
    if (t->h.down ? begins : slice_eq(output, expected))
        return !t->h.down;
    report_mismatch(t, "the script expected");
    fprintf(stderr, "%.*sbut it said\n%.*s", SLICE_FMT(expected), SLICE_FMT(output));
    return false;
}

static bool store_verifies(struct engine *e)
{
    struct verify v = {.engine = e};
    int error = engine_begin(e);
    if (!error)
        error = verify_records(&v);
    engine_abort(e);
    return !error && !v.problems;
}

static void run_sweep_round(struct trace *t, FILE *file, struct sweep *s)
{
    struct core_options options = CORE_OPTIONS_DEFAULT;
    sweep = s;
    commits = 0;
    rewind(file);
    trace_boot(t, &options);
    buf_reset(&t->out);
    if (!t->h.down)
        trace_run_script(t, file, check_output_despite_failure);
    struct engine *engine = t->h.store->engine;
    if (!t->wrong && hash_all_rows(engine) != digests[commits % COMMITS_MAX])
        report_mismatch(t, "the store has other rows than without that");
    sweep = NULL;
    harness_crash(&t->h);
    sweep = s;
    if (!t->wrong && !store_verifies(engine))
        report_mismatch(t, "the store is damaged");
    harness_stop(&t->h);
}

unsigned trace_sweep_failures(struct trace *t, FILE *file)
{
    const char *name = t->file;
    struct buf out = t->out;
    unsigned wrong = 0;
    for (struct sweep s = {.new_stacks_only = true}; sweep_next(&s);) {
        memset(t, 0, sizeof *t);
        t->file = name;
        t->out = out;
        t->repeats = true;
        run_sweep_round(t, file, &s);
        out = t->out;
        wrong += t->wrong;
    }
    sweep = NULL;
    return wrong;
}
