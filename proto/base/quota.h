/* quota.h: limits how often something happens per second. */
#ifndef PROTO_BASE_QUOTA_H
#define PROTO_BASE_QUOTA_H

#include <stdbool.h>
#include <stdint.h>

struct quota {
    uint64_t second_ms;     /* start of the current second */
    uint32_t used, refused; /* during that second */
};

/* Uses one of `most`; returns false if this second's are used up. 0: no limit. */
static inline bool quota_take(struct quota *q, uint64_t most, uint64_t now_ms)
{
    if (now_ms - q->second_ms >= 1000)
        *q = (struct quota){.second_ms = now_ms};
    if (most && q->used >= most) {
        q->refused++;
        return false;
    }
    q->used++;
    return true;
}

#endif
