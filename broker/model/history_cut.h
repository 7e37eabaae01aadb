/* history_cut.h: the store's report that a full history has cut a job's retain_for short. */
#ifndef BROKER_MODEL_HISTORY_CUT_H
#define BROKER_MODEL_HISTORY_CUT_H

#include <stdbool.h>
#include <stdint.h>

struct history_cut {
    uint64_t at_ms;         /* Unix ms: when it last happened; 0: not since the store was opened */
    uint64_t retain_for_ms; /* of that job */
    bool by_bytes;          /* the limit was retain_bytes; otherwise retain_jobs */
    uint64_t kept_since_ms; /* Unix ms: how far back the history reaches now */
};

#endif
