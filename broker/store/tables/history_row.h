/* history_row.h: the layout of packed history rows. */
#ifndef BROKER_STORE_TABLES_HISTORY_ROW_H
#define BROKER_STORE_TABLES_HISTORY_ROW_H

#define HISTORY_ROW_HEAD 24 /* u32 jobs, u32 bytes of names, u64 base time, u64 newest time */

/* Optional fields of a job. */
enum history_mask {
    HISTORY_STARTED = 1,
    HISTORY_RUN = 2,
    HISTORY_FAILURES = 4,
    HISTORY_LOSSES = 8,
    HISTORY_ATTEMPTS = 16,
    HISTORY_WORKER = 32,
    HISTORY_REASON = 64,
    HISTORY_RESULT = 128,
    HISTORY_SPEC = 256,
    HISTORY_LAST = 512,
    HISTORY_EARLIER = 1024,
    HISTORY_STEPS = 2048,
    HISTORY_MASK_MAX = 4095,
};

#endif
