/* find_bench.c: measures a search for words that no job has, among many finished or waiting jobs.
 * It prints how many jobs each call examines, and the mean and longest time of a call.
 *
 * Usage: find_bench DIRECTORY [jobs [bytes of args [waiting]]] */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "broker/store/store.h"
#include "proto/base/os/clock.h"

#define GROUP 500

struct bench {
    struct store *store;
    uint64_t next_id;
    struct slice args, lengths;
};

static void fail(const char *what)
{
    fprintf(stderr, "find_bench: %s\n", what);
    exit(1);
}

static void commit(struct bench *x, struct batch *b)
{
    char why[256];
    b->wall_ms = clock_wall_ms();
    b->id_high = x->next_id;
    if (store_commit(x->store, &b, 1, why, sizeof(why)) != 0)
        fail(why);
}

/* Fills the store as the broker would: jobs are submitted in one commit, and end in the next. */
static void fill_store(struct bench *x, struct batch *b, uint64_t jobs, bool waiting)
{
    struct job_spec spec = job_spec_default;
    struct op *op = batch_op(b, OP_LANE);
    op->lane.lane = 1;
    op->lane.queue = slice_str("default");
    op->lane.kind = slice_str("image.resize");
    commit(x, b);
    for (uint64_t done = 0; done < jobs; done += GROUP) {
        uint64_t first = x->next_id + 256, now = clock_wall_ms();
        x->next_id += GROUP * 256ull;
        batch_reset(b);
        op = batch_op(b, OP_SUBMIT);
        op->submit.spec = &spec;
        op->submit.lane = 1;
        op->submit.count = GROUP;
        op->submit.priority = PRIORITY_DEFAULT;
        op->submit.state = JOB_READY;
        op->submit.created_ms = op->submit.due_ms = now;
        op->submit.first_id = first;
        op->submit.args = x->args;
        op->submit.arg_lengths = x->lengths;
        commit(x, b);
        if (waiting)
            continue;
        batch_reset(b);
        op = batch_op(b, OP_END);
        op->end.rows = batch_alloc(b, GROUP * sizeof(*op->end.rows));
        op->end.count = GROUP;
        for (uint64_t i = 0; i < GROUP; i++)
            op->end.rows[i] = (struct end_row){.id = first + i * 256,
                                               .seq = first + i * 256,
                                               .lane = 1,
                                               .run = 1,
                                               .created_ms = now,
                                               .started_ms = now,
                                               .finished_ms = now,
                                               .priority = PRIORITY_DEFAULT,
                                               .state = JOB_COMPLETED,
                                               .worker = slice_str("worker-1")};
        commit(x, b);
    }
}

/* CPU time is used so that other programs on the machine do not affect the result. */
static uint64_t thread_cpu_us(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

static void measure_search(struct bench *x, struct batch *b, uint64_t jobs, const char *words,
                           const char *kind)
{
    uint64_t before = UINT64_MAX, calls = 0, total_us = 0, longest_us = 0;
    for (bool more = true; more; calls++) {
        batch_reset(b);
        struct op *op = batch_op(b, OP_LIST);
        op->list.state = LIST_ANY;
        op->list.before = before;
        op->list.limit = 100;
        op->list.kind = slice_str(kind);
        op->list.search.text = slice_str(words);
        uint64_t from = thread_cpu_us();
        commit(x, b);
        uint64_t took = thread_cpu_us() - from;
        total_us += took;
        longest_us = took > longest_us ? took : longest_us;
        before = op->list.last;
        more = op->list.more;
        if (op->list.count)
            fail("it has found some");
    }
    printf("\"%s\" %s: %llu calls of %llu jobs, %.1f ms each, the longest %.1f ms, all %.2f s\n",
           words, kind, (unsigned long long)calls, (unsigned long long)(jobs / calls),
           (double)total_us / 1e3 / (double)calls, (double)longest_us / 1e3,
           (double)total_us / 1e6);
}

int main(int argc, char **argv)
{
    if (argc < 2)
        fail("usage: find_bench DIRECTORY [jobs [bytes of args [waiting]]]");
    struct store_options options = STORE_OPTIONS_DEFAULT;
    uint64_t jobs = argc > 2 ? strtoull(argv[2], NULL, 10) : 1000000;
    uint32_t payload = argc > 3 ? (uint32_t)strtoul(argv[3], NULL, 10) : 100;
    struct bench x = {.next_id = clock_wall_ms() << 22};
    char why[256];
    options.directory = argv[1];
    options.now_ms = clock_wall_ms();
    options.retain_jobs = options.retain_bytes = UINT64_MAX / 2;
    options.retain_args = payload;
    uint8_t *args = malloc((size_t)GROUP * payload), *lengths = calloc(GROUP, 4);
    struct batch *b = batch_new();
    if (!args || !lengths || !b || payload < 3)
        fail("out of memory");
    memset(args, 'x', (size_t)GROUP * payload);
    for (uint32_t i = 0; i < GROUP; i++) { /* each job's args are one msgpack string */
        uint8_t *one = args + (size_t)i * payload;
        one[0] = 0xda;
        one[1] = (uint8_t)((payload - 3) >> 8);
        one[2] = (uint8_t)(payload - 3);
        column_put_u32(lengths, i, payload);
    }
    x.args = slice_of(args, (size_t)GROUP * payload);
    x.lengths = slice_of(lengths, GROUP * 4);
    if (store_open_lmdb(&x.store, &options, why, sizeof(why)) != 0)
        fail(why);
    fill_store(&x, b, jobs, argc > 4);
    measure_search(&x, b, jobs, "", "nothing");
    measure_search(&x, b, jobs, "refused", "");
    measure_search(&x, b, jobs, "connection refused 4711", "");
    batch_free(b);
    free(args);
    free(lengths);
    store_close(&x.store);
    return 0;
}
