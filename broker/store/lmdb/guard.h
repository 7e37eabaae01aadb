/* guard.h: returns MUSTER_EDAMAGED when a damaged data file makes LMDB fail an assertion or raises
 * SIGSEGV or SIGBUS in the memory map. Nothing is cleaned up, and the store can no longer be
 * used. */
#ifndef BROKER_STORE_LMDB_GUARD_H
#define BROKER_STORE_LMDB_GUARD_H

#include <setjmp.h>

/* Where this thread continues after guard_trip() or a signal. */
struct guard {
    sigjmp_buf back;
    struct guard *outer;
};

/* Arms `g`. The caller then calls sigsetjmp(g->back, 0) itself, which returns 1 once the guard has
 * tripped and is disarmed. The same function must call guard_leave() before it returns. */
void guard_arm(struct guard *g);
void guard_leave(struct guard *g);
/* Call when a check of the data has failed. Does not return; aborts the process if no guard is
 * armed. */
_Noreturn void guard_trip(const char *text);
/* The reason for the last trip in this thread. */
const char *guard_text(void);

#endif
