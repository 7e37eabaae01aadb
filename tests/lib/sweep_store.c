/* sweep_store.c: injects failures into the store's calls of its engine, and into allocations from a
 * batch. */
#include "tests/lib/sweep_store.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/store/inner.h"
#include "broker/store/tables/page.h"

enum harm { HARM_ERROR, HARM_DAMAGE, HARM_CUT, HARM_LOSS, HARM_COUNT };

static const struct engine_type *real;
static struct engine_type swept;
static enum harm harm;
static uint32_t commits;
static const struct sweep *rehearsal;
static struct sweep *reading; /* while rows are damaged, the sweep that counts their reads */

_Noreturn static void print_failed_call_and_abort(const char *what)
{
    fprintf(stderr, "rehearsal: call %u has failed%s, and %s\n", rehearsal->failing,
            rehearsal->lasting ? " with all later ones" : "", what);
    abort();
}

/* The first half of the row, with a checksum that fits. Rows that were read before stay valid. */
static struct slice truncate_row(enum table table, struct slice key, struct slice value)
{
    static struct buf rows[64];
    static unsigned count;
    struct buf *row = &rows[count++ % 64];
    struct dec content;
    struct enc e;
    row->max = SIZE_MAX;
    if (!frame_open(table, key, value, &content) || frame_begin(row, value.len, &e) != 0)
        return value;
    enc_raw(&e, slice_of(content.at, (size_t)(content.end - content.at) / 2));
    frame_end(row, &e, table, key);
    return buf_slice(row);
}

/* If the sweep chooses this read, damages, shortens or hides the row that it has found. Returns the
 * read's new result. */
static int damage_row_if_chosen(int error, enum table table, const struct slice *key,
                                struct slice *value)
{
    if (error || !reading)
        return error;
    reading->kind = (unsigned)harm * TABLE_COUNT + table;
    sweep_arm(reading);
    bool hit = sweep_should_fail();
    sweep_arm(NULL);
    if (hit && harm == HARM_CUT)
        *value = truncate_row(table, *key, *value);
    if (hit && harm == HARM_DAMAGE && value->len)
        value->len--;
    return hit && harm == HARM_LOSS ? MUSTER_ENOTFOUND : 0;
}

static int swept_begin(struct engine *e)
{
    return sweep_should_fail() ? MUSTER_EIO : real->begin(e);
}

static int swept_commit(struct engine *e)
{
    if (rehearsal && rehearsal->failed && harm == HARM_ERROR)
        print_failed_call_and_abort("the store commits");
    bool fails = sweep_should_fail();
    if (fails || rehearsal) {
        real->abort(e);
        return fails ? MUSTER_EIO : 0;
    }
    commits++;
    return real->commit(e);
}

static int swept_get(struct engine *e, enum table table, struct slice key, struct slice *ret)
{
    return sweep_should_fail()
               ? MUSTER_EIO
               : damage_row_if_chosen(real->get(e, table, key, ret), table, &key, ret);
}

static int swept_pick(struct engine *e, enum table table, struct slice key, struct slice *ret)
{
    return sweep_should_fail()
               ? MUSTER_EIO
               : damage_row_if_chosen(real->pick(e, table, key, ret), table, &key, ret);
}

static int swept_seek(struct cursor *c, struct slice key)
{
    return sweep_should_fail()
               ? MUSTER_EIO
               : damage_row_if_chosen(real->seek(c, key), c->table, &c->key, &c->value);
}

static int swept_next(struct cursor *c)
{
    return sweep_should_fail() ? MUSTER_EIO
                               : damage_row_if_chosen(real->next(c), c->table, &c->key, &c->value);
}

static int swept_before(struct cursor *c, struct slice key)
{
    return sweep_should_fail()
               ? MUSTER_EIO
               : damage_row_if_chosen(real->before(c, key), c->table, &c->key, &c->value);
}

static int swept_drop(struct engine *e, enum table table)
{
    return sweep_should_fail() ? MUSTER_EIO : real->drop(e, table);
}

static void swept_destroy(struct engine *e)
{
    if (!rehearsal)
        real->destroy(e);
}

/* Putting a row and opening a cursor need no wrapper: they allocate, so the sweep can fail them
 * already. */
void sweep_wrap_engine(struct engine *engine)
{
    real = engine->type;
    swept = *real;
    swept.begin = swept_begin;
    swept.commit = swept_commit;
    swept.get = swept_get;
    swept.pick = swept_pick;
    swept.seek = swept_seek;
    swept.next = swept_next;
    swept.before = swept_before;
    swept.drop = swept_drop;
    swept.destroy = swept_destroy;
    engine->type = &swept;
}

uint32_t sweep_engine_take_commit_count(void)
{
    uint32_t taken = commits;
    commits = 0;
    return taken;
}

static int run_on_second_store(const struct store *like, int (*work)(struct store *, void *),
                               void *arg)
{
    struct store *second;
    char why[STORE_WHY_BYTES];
    int error = store_open_engine(&second, like->engine, &like->options, why, sizeof why);
    if (error)
        return error;
    second->epoch = like->epoch;
    error = work(second, arg);
    if (!store_detach(&second))
        print_failed_call_and_abort("the store crashes");
    return error;
}

static void rerun_work_harming_each_call(struct store *store, int (*work)(struct store *, void *),
                                         void *arg)
{
    struct sweep s = {.new_stacks_only = true};
    for (rehearsal = &s; sweep_next(&s);) {
        reading = harm == HARM_ERROR ? NULL : &s;
        sweep_arm(reading ? NULL : &s);
        int error = run_on_second_store(store, work, arg);
        sweep_arm(NULL);
        if (harm == HARM_ERROR && s.failed && !error)
            print_failed_call_and_abort("the store reports success");
    }
    rehearsal = reading = NULL;
}

void rehearse_with_faults(struct store *store, int (*work)(struct store *, void *arg), void *arg)
{
    struct engine *engine = store->engine, before = *engine;
    memset(engine->faults, 0, sizeof engine->faults);
    sweep_wrap_engine(engine);
    for (harm = HARM_ERROR; harm < HARM_COUNT; harm++)
        rerun_work_harming_each_call(store, work, arg);
    *engine = before;
}

int commit_and_restore_batch(struct store *store, void *batch)
{
    struct batch *b = batch;
    char why[STORE_WHY_BYTES] = "";
    struct sweep *armed = sweep_arm(NULL);
    struct slice ops = slice_copy(slice_of(b->ops, b->op_count * sizeof *b->ops));
    sweep_arm(armed);
    int error = store_commit(store, &b, 1, why, sizeof why);
    if (error && !why[0])
        print_failed_call_and_abort("the store does not say why");
    for (uint32_t i = 0; i < b->op_count; i++) {
        blob_unref(b->ops[i].memory);
        memcpy(&b->ops[i], ops.data + i * sizeof *b->ops, sizeof *b->ops);
    }
    b->flow = NULL;
    slice_free_copy(ops);
    return error;
}

SWEEP_WRAP(void *, batch_alloc, (struct batch * b, size_t size), (b, size), true, NULL)
SWEEP_WRAP(struct op *, batch_op, (struct batch * b, enum op_type type), (b, type), true, NULL)
SWEEP_WRAP(struct slice, batch_copy, (struct batch * b, struct slice bytes), (b, bytes), true,
           SLICE_EMPTY)
SWEEP_WRAP(int, batch_hold, (struct batch * b, struct blob *blob), (b, blob), true, MUSTER_ENOMEM)
SWEEP_WRAP(void *, page_alloc, (struct page * p, size_t size), (p, size), true, NULL)
