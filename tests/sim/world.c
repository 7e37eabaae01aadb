/* world.c: starts and stops the simulated processes, and runs their turns in the order of time. */
#include "tests/sim/world.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/sim/network.h"
#include "tests/sim/trace.h"

#define OVERDUE_MOST 1000

struct world world;

void fail_seed(const char *judge, const char *format, ...)
{
    va_list args;
    (void)fflush(stdout);
    fprintf(stderr, "seed %" PRIu64 ": %s: ", world.seed, judge);
    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fputc('\n', stderr);
    _exit(1);
}

void *calloc_or_fail(size_t bytes)
{
    void *memory = calloc(1, bytes);
    if (!memory)
        fail_seed("simulator", "out of memory");
    return memory;
}

struct process *world_add_process(struct process *p, const struct program *program,
                                  const char *name, unsigned index)
{
    *p = (struct process){.program = program, .wake_ms = NEVER};
    snprintf(p->name, sizeof p->name, index ? "%s%u" : "%s", name, index);
    for (size_t i = 0; i < COUNT_OF(p->inboxes); i++)
        list_init(&p->inboxes[i]);
    world.processes[world.process_count++] = p;
    return p;
}

uint64_t world_extend_fault_time(uint64_t ms)
{
    if (world.faults_until_ms < world.now_ms + ms)
        world.faults_until_ms = world.now_ms + ms;
    return world.now_ms + ms;
}

struct process *process_switch_to(struct process *p)
{
    struct process *before = world.running;
    world.running = p;
    return before;
}

void process_noop(struct process *p)
{
    (void)p;
}

void process_start_after(struct process *p, uint64_t after_ms)
{
    p->wake_ms = world_extend_fault_time(after_ms);
}

void process_stop(struct process *p)
{
    struct process *before = process_switch_to(p);
    if (p->number) {
        p->program->stop(p);
        network_disconnect(p);
    }
    p->number = p->paused_until_ms = 0;
    p->wake_ms = NEVER;
    process_switch_to(before);
}

void process_wake(struct process *p, uint64_t at_ms)
{
    if (p->number && at_ms < p->wake_ms)
        p->wake_ms = at_ms;
}

/* Sets the process's next turn. If its deadline has passed, it gets 1 ms, since a real process
 * would spin while its clock went on. */
static void schedule_next_turn(struct process *p, uint64_t deadline_ms)
{
    uint64_t now_ms = process_now_ms(p);
    p->overdue = deadline_ms > now_ms ? 0 : p->overdue + 1;
    if (p->overdue == OVERDUE_MOST)
        fail_seed("simulator", "%s asks again and again for a time that has passed", p->name);
    if (deadline_ms != NEVER)
        process_wake(p, world.now_ms + (p->overdue ? 1 : deadline_ms - now_ms));
    process_wake(p, network_next_event_ms(p));
}

static void run_turn(struct process *p)
{
    struct process *before = process_switch_to(p);
    p->wake_ms = NEVER;
    p->in_turn = true;
    if (!p->number) {
        p->number = ++world.started;
        TRACE(p, "starts as process %" PRIu64, p->number);
        p->program->start(p);
    }
    uint64_t deadline_ms = p->program->turn(p);
    p->in_turn = false;
    if (p->number)
        schedule_next_turn(p, deadline_ms);
    process_switch_to(before);
}

static struct process *find_next_process_to_wake(uint64_t until_ms)
{
    struct process *next = NULL;
    for (unsigned i = 0; i < world.process_count; i++) {
        struct process *p = world.processes[i];
        if (p->wake_ms <= until_ms && !p->in_turn && (!next || p->wake_ms < next->wake_ms))
            next = p;
    }
    return next;
}

static void advance_time(uint64_t to_ms)
{
    if (to_ms > world.now_ms)
        world.now_ms = to_ms;
    world.wall_ms = process_wall_ms(world.broker);
}

void world_run_until(uint64_t until_ms)
{
    for (struct process *p; (p = find_next_process_to_wake(until_ms));) {
        advance_time(p->wake_ms);
        if (process_is_paused(p))
            p->wake_ms = p->paused_until_ms;
        else
            run_turn(p);
    }
    advance_time(until_ms);
}
