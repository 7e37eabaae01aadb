/* schedule_def.h: the definition of a schedule. When it is due is up to the schedulers; which job
 * it creates is up to the core. */
#ifndef BROKER_MODEL_SCHEDULE_DEF_H
#define BROKER_MODEL_SCHEDULE_DEF_H

#include "broker/model/job.h"
#include "broker/model/job_request.h"
#include "proto/model/schedule.h"

/* A decoded SCHEDULE message. Slices are borrowed from `bytes`. */
struct schedule_def {
    struct slice name;
    struct slice bytes; /* the whole SCHEDULE as received, for schedulers */
    /* when it is due */
    struct slice cron, timezone;
    uint64_t every_s, offset_s, start_ms, end_ms;
    /* which job */
    struct slice queue, kind, args;
    struct slice group; /* empty: none */
    struct job_request asked;
    /* what happens to a nominal time */
    uint8_t overlap;  /* enum overlap */
    uint8_t catch_up; /* enum catch_up */
    uint64_t window_ms, jitter_ms;
    bool paused;         /* initially */
    bool ignore_started; /* for OVERLAP_SKIP, a run counts only until it starts */
};

/* How late a run may be. */
static inline uint64_t schedule_def_window_ms(const struct schedule_def *def)
{
    bool short_one = def->catch_up == CATCH_UP_NONE && def->window_ms > CATCH_UP_NONE_WINDOW_MS;
    return short_one ? CATCH_UP_NONE_WINDOW_MS : def->window_ms;
}

/* Returns the first nominal time after `after_ms` of a schedule with an interval, even if the
 * schedule ends before it. */
static inline uint64_t schedule_def_next_ms(const struct schedule_def *def, uint64_t after_ms)
{
    uint64_t every_ms = def->every_s * 1000;
    uint64_t from_ms = after_ms < def->start_ms ? def->start_ms : after_ms + 1;
    uint64_t next_ms = from_ms - from_ms % every_ms + def->offset_s * 1000;
    return next_ms < from_ms ? next_ms + every_ms : next_ms;
}

#endif
