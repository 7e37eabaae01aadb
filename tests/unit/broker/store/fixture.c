/* fixture.c: a store under test. */
#include "tests/unit/broker/store/fixture.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/store/backup/verify.h"
#include "broker/store/inner.h"
#include "broker/store/lmdb/lmdb_engine.h"

#include "tests/lib/store_mem.h"
#include "tests/lib/sweep_store.h"
#include "tests/unit/broker/store/pg_server.h"

#define START_MS       1700000000000ull
#define REHEARSALS     100
#define REHEARSED_JOBS 500

/* MUSTER_SKIP='*(postgresql)' leaves out the tests with such names. Without a server, the tests of
 * AND_PG and NEEDS_PG are also left out by name, since cmocka 1 cannot skip from a setup. */
__attribute__((constructor)) static void skip_tests(void)
{
    const char *pattern = getenv("MUSTER_SKIP");
    cmocka_set_skip_filter(pattern);
    if (!pattern && MUSTER_STORE_PG && !pg_server_is_installed()) {
        fputs("skipped: PostgreSQL is not installed\n", stderr);
        cmocka_set_skip_filter("*postgresql)");
    }
}

static void open_store(struct fixture *fx)
{
    int error = 0;
    if (fx->pg.address)
        error = engine_pg_open(&fx->engine, &fx->options, &fx->pg, fx->why, sizeof(fx->why));
    else if (fx->lmdb)
        error = engine_lmdb(&fx->engine, &fx->options, fx->why, sizeof(fx->why));
    else if (!fx->engine)
        error = engine_mem(&fx->engine, fx->options.map_bytes);
    if (!error)
        error = store_open_engine(&fx->store, fx->engine, &fx->options, fx->why, sizeof(fx->why));
    if (error)
        fail_msg("opening: %s", fx->why);
}

/* Nobody else serves a test's shard, but the server may need a while to forget who has. */
static void wait_for_it(void *user)
{
    struct fixture *fx = user;
    assert_true(++fx->waited < 1000);
}

static int up(void **state, bool lmdb, const char *address)
{
    static uint32_t shards;
    struct fixture *fx = calloc(1, sizeof(*fx));
    fx->lmdb = lmdb;
    fx->pg = (struct pg_options){.address = address,
                                 .shard = ++shards,
                                 .serving = &fx->serving,
                                 .standby = wait_for_it,
                                 .user = fx};
    fx->id = START_MS << 14;
    fx->wall_ms = START_MS;
    fx->options = STORE_OPTIONS_DEFAULT;
    fx->options.parked_age_ms = 180ull * 86400000; /* so that tests can let parked jobs age */
    fx->options.retain_age_ms = 3600000;           /* so that tests see finished jobs go */
    fx->options.now_ms = START_MS;
    fx->options.disk_reserve = 1u << 20;
    if (lmdb) {
        snprintf(fx->dir, sizeof(fx->dir), "/tmp/muster-store-XXXXXX");
        assert_non_null(mkdtemp(fx->dir));
        fx->options.directory = fx->dir;
        fx->options.map_bytes = 256u << 20;
        fx->options.copy = true; /* no syncs: only processes end here, not the machine */
    }
    fx->b = batch_new();
    open_store(fx);
    *state = fx;
    return 0;
}

int fixture_memory(void **state)
{
    return up(state, false, NULL);
}

int fixture_lmdb(void **state)
{
    return up(state, true, NULL);
}

int fixture_pg(void **state)
{
    return up(state, true, pg_server_start_once());
}

static void remove_directory(const char *path)
{
    DIR *dir = opendir(path);
    for (struct dirent *e; dir && (e = readdir(dir)) != NULL;) {
        char folder[512];
        snprintf(folder, sizeof(folder), "%s/%s", path, e->d_name);
        if (unlinkat(dirfd(dir), e->d_name, 0) != 0 && e->d_name[0] != '.')
            remove_directory(folder);
    }
    if (dir)
        closedir(dir);
    rmdir(path);
}

int fixture_down(void **state)
{
    struct fixture *fx = *state;
    batch_free(fx->b);
    store_close(&fx->store);
    if (fx->lmdb)
        remove_directory(fx->dir);
    free(fx);
    return 0;
}

void fixture_again(void **state)
{
    const struct fixture *fx = *state;
    bool lmdb = fx->lmdb;
    const char *address = fx->pg.address;
    fixture_down(state);
    (void)up(state, lmdb, address);
}

void fx_reopen(struct fixture *fx)
{
    struct engine *engine = store_detach(&fx->store);
    if (fx->lmdb)
        engine_destroy(engine);
    open_store(fx);
}

void fx_reopen_with(struct fixture *fx, const struct store_options *options)
{
    const char *directory = fx->options.directory;
    fx->options = *options;
    fx->options.directory = directory;
    fx_reopen(fx);
}

struct op *fx_op(struct fixture *fx, enum op_type type)
{
    if (fx->b->number)
        batch_reset(fx->b);
    return batch_op(fx->b, type);
}

/* In memory, what a test asks of the store is first tried with failing calls. Long tests
 * would take too long, and reach nothing new. */
static void try_failures(struct fixture *fx, int (*work)(struct store *, void *), void *arg)
{
    bool small = fx->id - (START_MS << 14) < 256 * REHEARSED_JOBS;
    if (!fx->lmdb && !fx->store->dead && small && fx->rehearsals++ < REHEARSALS)
        rehearse_with_faults(fx->store, work, arg);
}

int fx_try_commit(struct fixture *fx)
{
    fx->b->wall_ms = fx->wall_ms;
    fx->b->id_high = fx->id;
    try_failures(fx, commit_and_restore_batch, fx->b);
    int error = store_commit(fx->store, &fx->b, 1, fx->why, sizeof(fx->why));
    fx->b->number = 1; /* the next operation begins anew */
    return error;
}

void fx_commit(struct fixture *fx)
{
    if (fx_try_commit(fx) != 0)
        fail_msg("commit: %s", fx->why);
    if (fx->b->miscount.len)
        fail_msg("commit: miscounted the %.*s", SLICE_FMT(fx->b->miscount));
}

uint64_t fx_draw(struct fixture *fx, uint32_t count)
{
    uint64_t first = fx->id + 256;
    fx->id += 256ull * count;
    return first;
}

void fx_checkpoint(struct fixture *fx, uint64_t id, uint32_t run, uint32_t number,
                   const char *value)
{
    struct op *op = fx_op(fx, OP_CHECKPOINT);
    struct checkpoint *row = batch_alloc(fx->b, sizeof *row);
    *row = (struct checkpoint){
        .id = id, .run = run, .number = number, .known = true, .value = slice_str(value)};
    op->checkpoint.rows = row;
    op->checkpoint.count = 1;
}

void fx_defaults(struct fixture *fx, const struct defaults *d)
{
    struct op *op = fx_op(fx, OP_DEFAULTS);
    struct defaults *row = batch_alloc(fx->b, sizeof *row);
    *row = *d;
    op->defaults.row = row;
}

void fx_lane(struct fixture *fx, uint32_t lane, const char *queue, const char *kind)
{
    struct op *op = fx_op(fx, OP_LANE);
    op->lane.lane = lane;
    op->lane.queue = slice_str(queue);
    op->lane.kind = slice_str(kind);
    fx_commit(fx);
}

/* A column of lengths and its bytes, in the batch's arena. */
static void add_column(struct fixture *fx, struct buf *lengths, struct buf *bytes,
                       struct slice *ret_lengths, struct slice *ret_bytes)
{
    *ret_lengths = batch_copy(fx->b, buf_slice(lengths));
    *ret_bytes = batch_copy(fx->b, buf_slice(bytes));
    buf_fini(lengths);
    buf_fini(bytes);
}

struct op *fx_submit(struct fixture *fx, uint32_t lane, uint32_t count, const char *prefix)
{
    struct op *op = fx_op(fx, OP_SUBMIT);
    struct buf lengths, bytes;
    buf_init(&lengths, 1u << 20);
    buf_init(&bytes, 64u << 20);
    for (uint32_t i = 0; i < count; i++) {
        size_t before = bytes.len;
        assert_int_equal(buf_printf(&bytes, "%s%u", prefix, i), 0);
        buf_u32(&lengths, (uint32_t)(bytes.len - before));
    }
    op->submit.spec = batch_alloc(fx->b, sizeof(struct job_spec));
    *op->submit.spec = job_spec_default;
    op->submit.lane = lane;
    op->submit.count = count;
    op->submit.priority = PRIORITY_DEFAULT;
    op->submit.state = JOB_READY;
    op->submit.first_id = fx_draw(fx, count);
    op->submit.created_ms = op->submit.due_ms = fx->wall_ms;
    add_column(fx, &lengths, &bytes, &op->submit.arg_lengths, &op->submit.args);
    return op;
}

void fx_session(struct op *op, uint8_t session, uint64_t number, uint64_t confirmed)
{
    memset(op->submit.session, session, sizeof(op->submit.session));
    op->submit.number = number;
    op->submit.confirmed = confirmed;
}

void fx_keys(struct fixture *fx, struct op *op, const char *const *keys)
{
    struct buf lengths, bytes;
    buf_init(&lengths, 1u << 20);
    buf_init(&bytes, 1u << 20);
    for (uint32_t i = 0; i < op->submit.count; i++) {
        buf_u32(&lengths, (uint32_t)strlen(keys[i]));
        buf_append(&bytes, keys[i], strlen(keys[i]));
    }
    add_column(fx, &lengths, &bytes, &op->submit.key_lengths, &op->submit.keys);
}

struct end_row *fx_end(struct fixture *fx, uint64_t id, uint32_t lane, uint8_t state)
{
    struct op *op = fx_op(fx, OP_END);
    struct end_row *r = batch_alloc(fx->b, sizeof(*r));
    *r = (struct end_row){.id = id,
                          .seq = id,
                          .lane = lane,
                          .run = 1,
                          .created_ms = fx->wall_ms,
                          .started_ms = fx->wall_ms,
                          .finished_ms = fx->wall_ms,
                          .priority = PRIORITY_DEFAULT,
                          .state = state,
                          .worker = slice_str("worker-1")};
    op->end.rows = r;
    op->end.count = 1;
    return r;
}

static void add_verdict(struct fixture *fx, uint32_t schedule, uint64_t nominal_ms)
{
    struct verdict_op *v = batch_alloc(fx->b, sizeof(*v));
    v->schedule = schedule;
    v->row = (struct ledger_row){
        .nominal_ms = nominal_ms, .judged_ms = fx->wall_ms, .verdict = VERDICT_MISSED};
    fx_op(fx, OP_VERDICT)->verdict.verdict = v;
}

void fx_schedules(struct fixture *fx)
{
    static const char *const names[] = {"daily", "hourly"};
    for (uint32_t number = 1; number <= 2; number++) {
        struct op *op = fx_op(fx, OP_SCHEDULE);
        op->schedule.schedule = number;
        op->schedule.name = slice_str(names[number - 1]);
        op->schedule.source = slice_str("file");
        op->schedule.definition = slice_str("when");
        for (uint64_t n = 1; n <= 2500; n++)
            add_verdict(fx, number, START_MS + n * 1000);
    }
    fx_commit(fx);
    struct op *op = fx_op(fx, OP_SCHEDULE);
    op->schedule.schedule = 2;
    op->schedule.drop = true;
    fx_commit(fx);
}

struct job_head fx_failed_head(const struct fixture *fx, uint64_t id, uint8_t state)
{
    return (struct job_head){.id = id,
                             .seq = id,
                             .created_ms = fx->wall_ms,
                             .due_ms = fx->wall_ms,
                             .lane = 1,
                             .run = 2,
                             .failures = 1,
                             .priority = PRIORITY_DEFAULT,
                             .state = state};
}

struct op *fx_update(struct fixture *fx, const struct job_head *head)
{
    struct op *op = fx_op(fx, OP_UPDATE);
    op->update.head = *head;
    op->update.old_seq = head->id;
    return op;
}

struct op *fx_step(struct fixture *fx, const struct step_request *request)
{
    struct op *op = fx_op(fx, OP_STEP);
    struct step_request *copy = batch_alloc(fx->b, sizeof *copy);
    *copy = *request;
    copy->name = batch_copy(fx->b, request->name);
    copy->value = batch_copy(fx->b, request->value);
    copy->max_bytes = STEPS_MAX_BYTES;
    op->step.request = copy;
    op->step.known = true;
    op->step.lane = 1;
    op->step.priority = PRIORITY_DEFAULT;
    return op;
}

struct op *fx_step_done(struct fixture *fx, uint64_t id, uint32_t run, const char *name,
                        const char *value)
{
    return fx_step(fx, &(struct step_request){.id = id,
                                              .run = run,
                                              .name = slice_str(name),
                                              .value = slice_str(value),
                                              .type = run ? STEP_RUN : STEP_WAIT,
                                              .state = STEP_DONE,
                                              .timeout_ms = STEP_NO_TIMEOUT});
}

struct op *fx_step_wait(struct fixture *fx, uint64_t id, uint32_t run, const char *name,
                        uint64_t timeout_ms)
{
    return fx_step(fx, &(struct step_request){.id = id,
                                              .run = run,
                                              .name = slice_str(name),
                                              .type = STEP_WAIT,
                                              .timeout_ms = timeout_ms});
}

struct op *fx_step_wait_any(struct fixture *fx, uint64_t id, const char *name, const char *signals,
                            uint64_t timeout_ms)
{
    return fx_step(fx, &(struct step_request){.id = id,
                                              .run = 1,
                                              .name = slice_str(name),
                                              .type = STEP_WAIT,
                                              .timeout_ms = timeout_ms,
                                              .signals = slice_str(signals)});
}

struct op *fx_signal(struct fixture *fx, uint64_t id, const char *name, const char *value)
{
    return fx_step_done(fx, id, 0, name, value);
}

void fx_snooze(struct fixture *fx, uint64_t id, uint32_t run, uint64_t delay_ms)
{
    struct job_head head = fx_failed_head(fx, id, JOB_SCHEDULED);
    head.failures = 0;
    head.run = run + 1;
    head.attempts = run;
    head.due_ms += delay_ms;
    head.delay_ms = delay_ms;
    struct op *op = fx_update(fx, &head);
    struct attempt *attempt = batch_alloc(fx->b, sizeof *attempt);
    *attempt = (struct attempt){.number = run, .run = run, .outcome = ATTEMPT_SNOOZED};
    op->update.attempt = attempt;
}

struct op fx_take(struct op *op)
{
    struct op taken = *op;
    op->memory = NULL;
    return taken;
}

struct op fx_page(struct fixture *fx, uint32_t lane, uint8_t priority, uint64_t after,
                  uint32_t max_rows)
{
    struct op *op = fx_op(fx, OP_PAGE);
    op->page.lane = lane;
    op->page.priority = priority;
    op->page.after = after;
    op->page.max_rows = max_rows;
    op->page.max_bytes = UINT32_MAX;
    fx_commit(fx);
    size_t size = op->page.count * sizeof *op->page.records; /* they lie in the batch */
    if (size > 0)
        op->page.records = memcpy(page_alloc((void *)op->memory, size), op->page.records, size);
    return fx_take(op);
}

struct op fx_jobs(struct fixture *fx, uint64_t id)
{
    struct op *op = fx_op(fx, OP_JOBS);
    uint64_t *ids = batch_alloc(fx->b, sizeof(*ids));
    *ids = id;
    op->jobs.ids = ids;
    op->jobs.count = 1;
    op->jobs.lane_probe = true;
    fx_commit(fx);
    return fx_take(op);
}

struct op fx_list(struct fixture *fx, int state, const char *queue, const char *kind,
                  uint64_t after, uint32_t limit)
{
    return fx_newest(fx, state, queue, kind, after, 0, limit);
}

struct op fx_newest(struct fixture *fx, int state, const char *queue, const char *kind,
                    uint64_t after, uint64_t before, uint32_t limit)
{
    struct op *op = fx_op(fx, OP_LIST);
    op->list.state = state;
    op->list.queue = slice_str(queue);
    op->list.kind = slice_str(kind);
    op->list.after = after;
    op->list.before = before;
    op->list.limit = limit;
    fx_commit(fx);
    return fx_take(op);
}

struct queue_counters fx_counters(struct fixture *fx, const char *queue)
{
    struct queue_counters found = {0};
    struct op *op = fx_op(fx, OP_QUEUES);
    fx_commit(fx);
    for (uint32_t i = 0; i < op->queues.count; i++)
        if (slice_is(op->queues.infos[i].name, queue))
            found = op->queues.infos[i].counters;
    return found;
}

uint64_t fx_rows(struct fixture *fx, enum table table)
{
    struct cursor c;
    uint64_t rows = 0;
    assert_int_equal(engine_begin(fx->engine), 0);
    assert_int_equal(cursor_open(&c, fx->engine, table), 0);
    for (int error = cursor_seek(&c, SLICE_EMPTY); !error; error = cursor_next(&c))
        rows++;
    cursor_close(&c);
    engine_abort(fx->engine);
    return rows;
}

static int boot_and_free(struct store *s, void *arg)
{
    struct boot boot;
    char why[STORE_WHY_BYTES];
    (void)arg;
    int error = store_boot(s, &boot, why, sizeof why);
    boot_free(&boot);
    return error;
}

struct boot fx_boot(struct fixture *fx)
{
    struct boot boot;
    try_failures(fx, boot_and_free, NULL);
    if (store_boot(fx->store, &boot, fx->why, sizeof(fx->why)) != 0)
        fail_msg("boot: %s", fx->why);
    return boot;
}

static int verify(struct store *s, void *arg)
{
    struct verify *v = arg;
    *v = (struct verify){.engine = s->engine};
    int error = engine_begin(s->engine);
    if (error)
        return error;
    error = verify_records(v);
    engine_abort(s->engine);
    return error;
}

int fx_try_verify(struct fixture *fx)
{
    struct verify v = {0};
    try_failures(fx, verify, &v);
    int error = store_guarded(fx->store, verify, &v);
    snprintf(fx->why, sizeof(fx->why), "%s", error ? err_text(error) : v.first);
    return error ? error : v.problems ? MUSTER_EDAMAGED : 0;
}

void fx_verify(struct fixture *fx)
{
    if (fx_try_verify(fx) != 0)
        fail_msg("verify: %s", fx->why);
}

/* ---- files ---- */

uint8_t *fx_read_file(const char *path, size_t *ret_size)
{
    int fd = open(path, O_RDONLY);
    struct stat st;
    assert_int_equal(fstat(fd, &st), 0);
    uint8_t *bytes = malloc((size_t)st.st_size + 1);
    assert_int_equal(read(fd, bytes, (size_t)st.st_size), st.st_size);
    *ret_size = (size_t)st.st_size;
    close(fd);
    return bytes;
}

void fx_write_file(const char *path, const uint8_t *bytes, size_t size)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    assert_int_equal(write(fd, bytes, size), size);
    close(fd);
}

bool text_is(struct slice s, const char *text)
{
    return slice_is(s, text);
}
