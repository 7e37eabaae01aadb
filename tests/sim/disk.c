/* disk.c: the simulated store thread, whose commits take time, fail, or find the disk full. */
#include "tests/sim/disk.h"

#include <stdio.h>

#include "broker/run/store_thread.h"
#include "broker/store/inner.h"
#include "tests/lib/store_mem.h"
#include "tests/sim/broker.h"
#include "tests/sim/cases.h"
#include "tests/sim/model/model_history.h"
#include "tests/sim/system.h"
#include "tests/sim/trace.h"

#define PUTS_MOST 6 /* the latest write of a commit that a fault may hit */

struct disk disk;

static struct engine *engine;
static const struct engine_type *memory_type;

static int get_simulated_room(struct engine *e, uint64_t need, struct room *ret)
{
    int error = memory_type->room(e, need, ret);
    ret->free = world.now_ms < disk.full_until_ms ? 0 : ret->free;
    return error;
}

int REAL(history_move_row)(struct store *s, uint64_t from, uint64_t to);
int INSTEAD_OF(history_move_row)(struct store *s, uint64_t from, uint64_t to)
{
    world.tally.features[FEATURE_compaction]++;
    return REAL(history_move_row)(s, from, to);
}

/* ---- commits ---- */

static void arm_engine_fault(enum mishap mishap)
{
    uint32_t after = 1 + random_index(PUTS_MOST);
    if (mishap == MISHAP_NO_SPACE)
        engine_fault(engine, FAULT_PUT, after, 1, MUSTER_ENOSPACE);
    else if (mishap == MISHAP_IO_ERROR && chance(50))
        engine_fault(engine, FAULT_PUT, after, 1, MUSTER_EIO);
    else if (mishap == MISHAP_IO_ERROR)
        engine_fault(engine, FAULT_COMMIT, 1, 1, MUSTER_EIO);
}

/* Decides whether the broker crashes right after a commit in which a signal woke a job. Random
 * crashes would seldom hit the moment before the core learns of the wake-up. */
static bool should_crash_after_signal(struct batch *const *batches, uint32_t count)
{
    bool wakes = false;
    for (uint32_t i = 0; i < count; i++)
        for (const struct op *op = batches[i]->ops; op < batches[i]->ops + batches[i]->op_count;
             op++)
            wakes |= op->type == OP_STEP && op->step.woken;
    return wakes && !world.calm && world.plan.faults >> FAULT_broker_crash & 1 && chance(20);
}

/* Random faults would seldom hit a commit between its transactions. */
static bool should_fail_midway(void)
{
    return world.plan.transaction_bytes && !world.calm &&
           world.plan.faults >> FAULT_broker_crash & 1 && chance(5);
}

/* A commit of several transactions has failed. The model learns of those that were stored. */
static void report_partial_commit(struct batch *const *batches)
{
    struct batch parts[DISK_BATCHES], *pointers[DISK_BATCHES];
    uint32_t count = 0;
    for (; count < disk.committing && batches[count]->ops_committed > 0; count++) {
        parts[count] = *batches[count];
        parts[count].op_count = parts[count].ops_committed;
        parts[count].refuse = disk.store->refuse;
        pointers[count] = &parts[count];
        trace_batch(&disk.process, &parts[count]);
    }
    if (count > 0)
        MODEL(apply_and_check_commit, pointers, count, engine, broker_time());
}

static void commit_batches_maybe_failing(void)
{
    struct batch **batches = disk.batches + disk.durable;
    enum mishap mishap = world.calm ? MISHAP_NONE : disk.mishap;
    disk.mishap = MISHAP_NONE;
    arm_engine_fault(mishap);
    if (mishap == MISHAP_NONE && should_fail_midway()) {
        engine_fault(engine, FAULT_COMMIT, 2 + random_index(2), 1, MUSTER_EIO);
        mishap = MISHAP_IO_ERROR;
    }
    disk.error = store_commit(disk.store, batches, disk.committing, disk.why, sizeof disk.why);
    memset(engine->faults, 0, sizeof engine->faults);
    if (disk.error && mishap != MISHAP_IO_ERROR && mishap != MISHAP_NO_SPACE)
        fail_seed("broker", "%s", disk.why);
    if (disk.error) {
        report_partial_commit(batches);
    } else {
        if (should_crash_after_signal(batches, disk.committing))
            mishap = MISHAP_CRASH;
        for (uint32_t i = 0; i < disk.committing; i++)
            batches[i]->commit_us = (world.now_ms - disk.begun_ms) * 1000;
        MODEL(apply_and_check_commit, batches, disk.committing, engine, broker_time());
        MODEL(history_check_index, disk.store);
        for (uint32_t i = 0; i < disk.committing; i++) {
            trace_batch(&disk.process, batches[i]);
            tally_expired_jobs_in_batch(batches[i]);
            cases_count_batch(batches[i], mishap == MISHAP_CRASH);
        }
        disk.durable += disk.committing;
        world.tally.commits++;
    }
    disk.committing = 0;
    if (mishap == MISHAP_CRASH)
        broker_crash();
    process_wake(world.broker, world.now_ms);
}

static uint64_t random_commit_ms(void)
{
    bool slow = world.now_ms < disk.slow_until_ms;
    return slow ? random_ms(disk.slow_until_ms - world.now_ms)
                : random_below(world.plan.commit_ms + 1);
}

static uint64_t run_turn(struct process *p)
{
    (void)p;
    if (!world.broker->number || disk.error)
        return NEVER;
    if (world.now_ms < broker_unavailable_until_ms())
        return broker_unavailable_until_ms();
    if (disk.committing && world.now_ms >= disk.done_ms)
        commit_batches_maybe_failing();
    if (!disk.committing && disk.count > disk.durable) {
        disk.committing = disk.count - disk.durable;
        disk.begun_ms = world.now_ms;
        disk.done_ms = world.now_ms + 1 + random_commit_ms();
    }
    return disk.committing ? disk.done_ms : NEVER;
}

/* ---- opening ---- */

void disk_init(void)
{
    static const struct program program = {process_noop, run_turn, process_noop};
    static struct engine_type fillable;
    disk = (struct disk){0};
    process_start_after(world_add_process(&disk.process, &program, "store", 0), 0);
    if (engine_mem(&engine, 0) != 0)
        fail_seed("simulator", "out of memory");
    memory_type = engine->type;
    fillable = *memory_type;
    fillable.room = get_simulated_room;
    engine->type = &fillable;
}

void disk_fini(void)
{
    store_close(&disk.store);
}

void disk_open(struct boot *ret)
{
    struct store_options options = STORE_OPTIONS_DEFAULT;
    options.now_ms = process_wall_ms(world.broker);
    options.retain_jobs = world.plan.forgets ? FEW_JOBS : options.retain_jobs;
    options.transaction_bytes = world.plan.transaction_bytes;
    options.census_rows = world.plan.census_rows;
    if (disk.store)
        (void)store_detach(&disk.store);
    disk.count = disk.durable = disk.committing = 0;
    disk.error = 0;
    if (store_open_engine(&disk.store, engine, &options, disk.why, sizeof disk.why) != 0 ||
        store_boot(disk.store, ret, disk.why, sizeof disk.why) != 0)
        fail_seed("simulator", "the store cannot be opened: %s", disk.why);
}

/* ---- store_thread.h. The database takes nothing from a broker that has been replaced. ---- */

void store_thread_give(struct store_thread *t, struct batch *batch)
{
    (void)t;
    if (world.running != world.broker)
        return;
    if (disk.count == DISK_BATCHES)
        fail_seed("simulator", "the broker has too many batches on their way");
    disk.batches[disk.count++] = batch;
    process_wake(&disk.process, world.now_ms);
}

struct batch *store_thread_take(struct store_thread *t)
{
    struct batch *first = disk.batches[0];
    (void)t;
    if (world.running != world.broker || !disk.durable)
        return NULL;
    for (uint32_t i = 0; i < disk.durable; i++)
        disk.batches[i]->next = i + 1 < disk.durable ? disk.batches[i + 1] : NULL;
    disk.count -= disk.durable;
    memmove(disk.batches, disk.batches + disk.durable, disk.count * sizeof(struct batch *));
    disk.durable = 0;
    return first;
}

int store_thread_error(struct store_thread *t, char *why, size_t why_size)
{
    (void)t;
    if (world.running != world.broker || !disk.error)
        return 0;
    snprintf(why, why_size, "%s", disk.why);
    return disk.error;
}

int store_thread_fd(const struct store_thread *t)
{
    (void)t;
    return -1;
}

/* The simulated disk has no write-ahead log, so there is nothing to flush. */
int store_thread_flush(struct store_thread *t, char *why, size_t why_size)
{
    return store_thread_error(t, why, why_size);
}
