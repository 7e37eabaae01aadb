/* jobs_frame.h: the columns of a JOBS message, filled in job by job without allocating memory. */
#ifndef BROKER_RUN_OUT_JOBS_FRAME_H
#define BROKER_RUN_OUT_JOBS_FRAME_H

#include "broker/core/core.h"
#include "proto/base/buf.h"
#include "proto/base/err.h"
#include "proto/wire/msg.h"

struct jobs_frame {
    uint32_t count, lane_count;
    uint64_t first_id, last_id;
    bool consecutive; /* ids are first_id, first_id + 256, ... */
    bool has_runs, has_attempts, has_timeouts, has_stalls, has_metas, has_interrupted;
    uint32_t schedule_count; /* 0: no job was created by a schedule, and these columns are empty */
    struct slice args_run;   /* args that need no copy yet: they are adjacent */
    uint32_t lane_ids[BATCH_JOBS_MAX];
    struct slice queues[BATCH_JOBS_MAX], kinds[BATCH_JOBS_MAX];
    uint8_t ids[BATCH_JOBS_MAX * 8];
    uint8_t runs[BATCH_JOBS_MAX * 4], lanes[BATCH_JOBS_MAX * 4], attempts[BATCH_JOBS_MAX * 4];
    uint8_t timeouts[BATCH_JOBS_MAX * 4], stalls[BATCH_JOBS_MAX * 4];
    uint8_t arg_lengths[BATCH_JOBS_MAX * 4], meta_lengths[BATCH_JOBS_MAX * 4];
    uint8_t checkpoint_lengths[BATCH_JOBS_MAX * 4], traceparent_lengths[BATCH_JOBS_MAX * 4];
    uint8_t group_lengths[BATCH_JOBS_MAX * 4], batch_lengths[BATCH_JOBS_MAX * 4];
    uint8_t after_lengths[BATCH_JOBS_MAX * 4], max_attempts[BATCH_JOBS_MAX * 4];
    uint8_t interrupted[BATCH_JOBS_MAX];
    struct slice schedules[BATCH_JOBS_MAX];
    uint8_t schedule_of[BATCH_JOBS_MAX * 4], nominals[BATCH_JOBS_MAX * 8];
    struct buf args, metas, checkpoints, traceparents, group_keys, batches, afters;
};

void jobs_frame_init(struct jobs_frame *f, size_t max_bytes);
void jobs_frame_fini(struct jobs_frame *f);
/* Fills in `ret` from the jobs; it is borrowed from the frame and the jobs. Returns 0 or the
 * buffers' error. */
int jobs_frame_fill(struct jobs_frame *f, const struct core *core, struct job *const *jobs,
                    uint32_t count, struct msg_jobs *ret) MUSTER_MUSTCHECK;

#endif
