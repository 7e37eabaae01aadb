/* reply_schedules.h: bodies of answers about schedules. Times are Unix ms. The buffer keeps the
 * first error. */
#ifndef BROKER_RUN_OUT_REPLY_SCHEDULES_H
#define BROKER_RUN_OUT_REPLY_SCHEDULES_H

#include "broker/core/action.h"
#include "proto/base/buf.h"

/* {put, changed} */
void reply_put(struct buf *out, uint32_t count, uint32_t changed);

struct schedule_page {
    uint64_t now_ms, epoch, revision, newest;
    bool reset, outdated;
    const struct schedule_view *views; /* by rising revision */
    uint32_t count;
};
/* {now, epoch, revision, newest, reset, outdated, schedules} */
void reply_schedules(struct buf *out, const struct schedule_page *page);

/* [{name, code}], one per name; the code is nil without an error. */
void reply_acts(struct buf *out, const struct slice *names, const int *errors, uint32_t count);

struct fire_answers {
    uint32_t count;
    const uint8_t *verdicts, *reasons;
    const uint64_t *through_ms, *jobs;
};
/* {now, verdicts, reasons, through, jobs}: columns */
void reply_fire(struct buf *out, uint64_t now_ms, const struct fire_answers *answers);

/* [{nominal, judged, verdict, reason, job, first, count}] */
void reply_ledger(struct buf *out, const struct ledger_row *rows, const char *const *job_states,
                  uint32_t count);
/* {forgotten_from, forgotten_through, rows} */
void reply_ledger_with_forgotten(struct buf *out, const struct ledger_row *rows,
                                 const char *const *job_states, uint32_t count,
                                 struct forgotten_times forgotten);

#endif
