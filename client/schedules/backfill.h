/* backfill.h: splits the nominal times of a period into FIREs until each has its verdict, and
 * handles what the ledger says about them. Pure: it uses neither a connection nor the clock. */
#ifndef CLIENT_SCHEDULES_BACKFILL_H
#define CLIENT_SCHEDULES_BACKFILL_H

#include "client/schedules/status.h"
#include "proto/base/limits.h"
#include "proto/base/slice.h"
#include "proto/model/schedule.h"
#include "proto/wire/msg.h"

struct backfill {
    struct plan plan;
    int64_t at, to;                   /* Unix seconds: done up to `at`, wanted up to `to` */
    bool end;                         /* there are no more to take */
    struct occurrence open[FIRE_MAX]; /* taken, but without a verdict, by rising time */
    bool again[FIRE_MAX];             /* for each: it was requested before */
    uint32_t count;                   /* of those */
    uint64_t verdicts[VERDICT_COUNT]; /* how often each final verdict occurred */
    /* Times with the verdict "known" that were requested more than once, so that it is unclear who
     * judged them. By rising time. */
    uint64_t unsure_ms[FIRE_MAX];
    uint32_t unsure_count;
};

/* The effect of an answer. */
struct backfill_step {
    uint32_t judged; /* number of times that now have their verdict */
    bool stale;      /* the schedule has to be read again */
    bool full;       /* there was no room */
};

/* For the times in [from, to], Unix ms. */
void backfill_init(struct backfill *b, const struct plan *plan, uint64_t from_ms, uint64_t to_ms);
/* Takes times until a message is full, and returns how many are open; 0: all have their verdict. */
uint32_t backfill_fill(struct backfill *b);
/* Handles the verdicts (COL8) of all open times. Those that were not judged stay open, in their
 * order, except for times in the broker's future. */
struct backfill_step backfill_take(struct backfill *b, struct slice verdicts);
/* Settles an unsure time with the ledger's verdict; ignores others. */
void backfill_settle(struct backfill *b, uint64_t nominal_ms, enum fire_verdict verdict);
/* The remaining unsure times were known. */
void backfill_settle_rest(struct backfill *b);
/* The open times, as a COL64 of Unix ms. */
void backfill_column(const struct backfill *b, uint8_t column[8 * FIRE_MAX]);
/* Returns the index of an open time, or FIRE_MAX. */
uint32_t backfill_find(const struct backfill *b, uint64_t nominal_ms);

/* ---- asking the broker ---- */

/* Runs from before this time, Unix ms, might be repeated, because the ledger no longer has their
 * verdicts. */
uint64_t backfill_remembered(const struct schedule_status *seen);
/* Reads a policy for a backfill. cancel_old is not one, since each run would cancel the previous
 * one. */
int backfill_overlap(const char *name, enum overlap *ret);
#define BACKFILL_OVERLAPS "skip, queue_one or allow"

/* Creates a FIRE for all open times of the schedule; borrows `columns`. */
struct backfill_columns {
    uint8_t revisions[8 * FIRE_MAX], nominals_ms[8 * FIRE_MAX];
};
struct msg backfill_fire(const struct backfill *b, uint64_t revision, uint64_t epoch,
                         enum overlap overlap, struct backfill_columns *columns);

/* Uses a row of the ledger to settle an unsure time: verdicts on times requested since `begun_ms`
 * may be from answers that were lost. */
void backfill_settle_row(struct backfill *b, const json_t *row, uint64_t begun_ms);

/* What the ledger says about the open times: "" for nothing. */
struct backfill_past {
    char was[FIRE_MAX][16];
};
void backfill_past_row(const struct backfill *b, const json_t *row, struct backfill_past *past);
/* Whether a time with this entry in the ledger would run. */
bool backfill_would_fire(const char *was);
/* {"utc", "local", "dst", "was"}; NULL: out of memory. */
json_t *backfill_time_json(const struct occurrence *o, const char *was);

#endif
