/* deadline.h: how long a caller waits for an answer, if progress may give it more time. */
#ifndef CLIENT_LIB_TIMEOUTS_DEADLINE_H
#define CLIENT_LIB_TIMEOUTS_DEADLINE_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/compare.h"

#define CLIENT_TIMEOUT_MS 5000 /* how long MUSTER_DEFAULT_TIMEOUT waits without progress */

struct deadline {
    uint64_t until_ms;
    uint64_t extend_until_ms; /* progress may move until_ms up to here; 0: it is fixed */
    bool ends_if_locked_out;  /* stop waiting if the broker does not accept the key */
};

/* Moves the deadline to CLIENT_TIMEOUT_MS after the last progress (0: none), as far as allowed.
 * Returns whether it has moved. */
static inline bool deadline_extend(struct deadline *d, uint64_t progress_ms)
{
    uint64_t until_ms = min_u64(progress_ms + CLIENT_TIMEOUT_MS, d->extend_until_ms);
    if (!progress_ms || until_ms <= d->until_ms)
        return false;
    d->until_ms = until_ms;
    return true;
}

#endif
