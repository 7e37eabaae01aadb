/* handle.h: handles of the public interface: numbers that look like pointers. A number consists of
 * a slot in a table, the slot's generation, the kind of object, and how often the process had been
 * forked when it was created. So a handle that was destroyed, has another kind, belongs to the
 * parent process or never existed is recognized, and nothing behind it is touched.
 *
 * Slots are never freed, so reading one is always safe. */
#ifndef PROTO_BASE_OS_HANDLE_H
#define PROTO_BASE_OS_HANDLE_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum handle_kind { HANDLE_CLIENT = 1, HANDLE_WORKER, HANDLE_RUN };

struct handle {
    _Atomic uintptr_t value;  /* what callers hold; 0: unused */
    _Atomic uintptr_t raised; /* the last value for which handle_raise() was called */
    _Atomic uint32_t holds;   /* calls of handle_hold() without handle_drop() */
    pthread_mutex_t lock;     /* this and the next may be used by the object's owner */
    pthread_cond_t changed;   /* on CLOCK_MONOTONIC */
    void *object;             /* read it with the lock, or while held */
    uintptr_t generation;
    uint32_t place;
    enum handle_kind kind;
    struct handle *next; /* next free slot */
};

/* Creates a handle for the object. Returns 0; MUSTER_ENOMEM; MUSTER_EFULL above 65536 handles per
 * process. */
int handle_new(enum handle_kind kind, void *object, struct handle **ret);
/* Gives the slot another value, which makes all earlier ones stale. Only for its owner. */
uintptr_t handle_renew(struct handle *h);
/* Makes the value stale, so that nobody can get in any more, and waits for the last handle_drop().
 * Call without the lock. */
void handle_retire(struct handle *h);
/* Frees the slot after handle_retire(). */
void handle_free(struct handle *h);

/* Finds a handle and locks it. Returns 0; MUSTER_EINVAL: NULL, or not a handle of this kind;
 * MUSTER_ECLOSED: destroyed; MUSTER_ESTATE: it belongs to the parent process. */
int handle_lock(const void *value, enum handle_kind kind, struct handle **ret);
/* Like handle_lock(), but without locking. The object stays valid until handle_drop(), which must
 * follow soon. Safe in signal handlers. */
int handle_hold(const void *value, enum handle_kind kind, struct handle **ret);
void handle_drop(struct handle *h);
/* Does the checks of handle_lock() that only need the number. */
int handle_check(const void *value, enum handle_kind kind);
/* Sets and reads a flag that belongs to this value. A stale value counts as raised. */
void handle_raise(struct handle *h, uintptr_t value);
bool handle_raised(const void *value, enum handle_kind kind);

#endif
