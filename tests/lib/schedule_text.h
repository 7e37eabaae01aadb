/* schedule_text.h: definitions of schedules as tests write them. To the core and the store they are
 * opaque bytes; here they are a struct, byte for byte. */
#ifndef TESTS_LIB_SCHEDULE_TEXT_H
#define TESTS_LIB_SCHEDULE_TEXT_H

#include "broker/model/schedule_def.h"

struct schedule_text {
    char name[32], cron[32], queue[16], kind[16], args[32], group[16], on_failure[16];
    uint64_t every_s, offset_s, delay_ms, expires_in_ms, window_ms, jitter_ms;
    uint8_t priority, overlap, catch_up;
    bool paused, ignore_started, discard_failed;
    uint32_t salt; /* makes the definition different without changing when it is due */
};

/* Queue q, kind a, overlap skip, a window of an hour. */
void schedule_text_default(struct schedule_text *ret, const char *name);
/* The slices refer to `bytes`, which may be longer than the struct. Returns false if it is not a
 * definition. */
bool schedule_text_read(struct slice bytes, struct schedule_def *ret);

#endif
