/* sweep.h: repeats a piece of work, and makes another one of its calls fail in each round.
 *
 *     for (struct sweep s = {0}; sweep_next(&s);) {
 *         sweep_arm(&s);
 *         int error = work();
 *         sweep_arm(NULL);
 *         ... s.failed says whether a call has failed
 *     }
 *
 * Nothing fails in the first round, which finds the calls. Each then fails twice: alone, and with
 * all calls after it. The calls are our code's allocations, which the linker sends here, and
 * whatever else asks sweep_should_fail(). Allocations within shared libraries are not among them.
 */
#ifndef TESTS_LIB_SWEEP_H
#define TESTS_LIB_SWEEP_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct sweep {
    /* set by the caller */
    /* For long work in one thread: skips calls with a stack that this program has tried before,
     * unless MUSTER_EVERY_CALL is set. */
    bool new_stacks_only;
    unsigned kind;       /* the kind of failure; a stack is tried once for each kind */
    pthread_t spared[2]; /* the calls of these threads do not count */

    /* this round */
    uint32_t round;     /* 1: the first */
    uint32_t failing;   /* the number of the call that fails, from 1; 0: none */
    bool lasting;       /* all later calls fail, too */
    atomic_bool failed; /* a call has failed in this round */

    /* internal */
    atomic_uint calls;
    uint32_t *chosen, chosen_count;
};

/* Begins the next round; false after the last. */
bool sweep_next(struct sweep *s);
/* From now on, calls count for `s`, or with NULL for none. Returns the sweep that was armed. */
struct sweep *sweep_arm(struct sweep *s);
/* Counts a call, and says whether it has to fail. */
bool sweep_should_fail(void);

/* Defines the function that the linker's --wrap calls instead of `name`. It returns `failure` if
 * `can_fail` holds and the sweep has chosen this call. */
#define SWEEP_WRAP(type, name, parameters, arguments, can_fail, failure)                           \
    type __real_##name parameters;                                                                 \
    type __wrap_##name parameters;                                                                 \
    type __wrap_##name parameters                                                                  \
    {                                                                                              \
        return (can_fail) && sweep_should_fail() ? (failure) : __real_##name arguments;            \
    }

#endif
