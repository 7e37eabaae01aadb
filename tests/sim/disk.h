/* disk.h: the real store on the memory engine, which outlives the brokers. The store's thread is
 * simulated as a process of its own; disk.c implements store_thread.h for that. */
#ifndef TESTS_SIM_DISK_H
#define TESTS_SIM_DISK_H

#include "broker/store/store.h"
#include "tests/sim/world.h"

/* What happens to the broker at its next commit. */
enum mishap { MISHAP_NONE, MISHAP_CRASH, MISHAP_IO_ERROR, MISHAP_NO_SPACE };

#define DISK_BATCHES 8
#define FEW_JOBS     5 /* the retain_jobs of a plan that `forgets` */

struct disk {
    struct process process;
    struct store *store;
    struct batch *batches[DISK_BATCHES]; /* durable ones, those being committed, then the others */
    uint32_t count, durable, committing;
    uint64_t begun_ms, done_ms; /* when the current commit began, and when it will be done */
    int error;
    char why[256];
    /* faults */
    enum mishap mishap;
    uint64_t slow_until_ms, full_until_ms;
};

extern struct disk disk;

void disk_init(void);
void disk_fini(void);
/* Opens the store for a new broker. What the previous broker has not committed is lost. */
void disk_open(struct boot *ret);

#endif
