/* backfill.h: runs a schedule for the nominal times of a past period. It reads the ledger to find
 * the times that never ran, and builds FIRE requests until each has a verdict. The caller does all
 * I/O. */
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
    bool end;                         /* the plan has no more times in the period */
    struct occurrence open[FIRE_MAX]; /* times without a verdict yet, ascending */
    bool again[FIRE_MAX];             /* whether each open time was requested before */
    uint32_t count;                   /* number of open times */
    uint64_t verdicts[VERDICT_COUNT]; /* how often each final verdict occurred */
    /* Times that the broker reported as "known" after they were requested more than once, in
     * ascending order. Either an earlier request of this backfill fired them, or somebody else
     * did. */
    uint64_t unsure_ms[FIRE_MAX];
    uint32_t unsure_count;
};

/* What the reply to one FIRE has achieved. */
struct backfill_step {
    uint32_t judged; /* number of times that now have their verdict */
    bool stale;      /* the schedule has to be read again */
    bool full;       /* the broker had no room for more jobs */
};

/* Prepares a backfill of the plan's times from `from_ms` to `to_ms`, both included, in Unix ms. */
void backfill_init(struct backfill *b, const struct plan *plan, uint64_t from_ms, uint64_t to_ms);
/* Opens further times of the plan until they fill a FIRE message. Returns the number of open times,
 * which is 0 once all have their verdict. */
uint32_t backfill_refill_pending_times(struct backfill *b);
/* Counts the broker's verdicts, one byte for each open time. Times that the broker has not judged
 * stay open, in their order; those in its future are counted as early and closed. */
struct backfill_step backfill_apply_verdicts(struct backfill *b, struct slice verdicts);
/* Counts a time in `unsure_ms` under the verdict that the ledger has for it, and removes it from
 * that list. Does nothing for other times. */
void backfill_count_verdict_from_ledger(struct backfill *b, uint64_t nominal_ms,
                                        enum fire_verdict verdict);
/* Counts all times that are still in `unsure_ms` as "known", and empties that list. */
void backfill_count_unsure_as_known(struct backfill *b);
/* Writes the open times as a wire column of 64-bit Unix ms. */
void backfill_write_times_column(const struct backfill *b, uint8_t column[8 * FIRE_MAX]);
/* Returns the index of this time among the open ones, or FIRE_MAX if it is not open. */
uint32_t backfill_find_time_index(const struct backfill *b, uint64_t nominal_ms);

/* ---- asking the broker ---- */

/* Returns the time, in Unix ms, from which on the ledger keeps the schedule's verdicts. */
uint64_t backfill_ledger_retention_start_ms(const struct schedule_status *status);
/* Parses the overlap policy of a backfill; returns 0 or MUSTER_EINVAL. It refuses cancel_old, since
 * each run would cancel the previous one. */
int backfill_parse_overlap(const char *name, enum overlap *ret);
#define BACKFILL_OVERLAPS "skip, queue_one or allow"

/* A whole backfill. The caller sends what backfill_next_request() returns and passes each reply to
 * backfill_on_reply(). After a FIRE, `step` says whether to wait or to read the schedule again. */
struct backfill_run {
    /* Set by the caller. */
    const char *name; /* the schedule's name; borrowed */
    enum overlap overlap;
    bool dry_run;
    bool include_forgotten; /* also run times that may have run, though the ledger lacks them */
    /* In a dry run, this callback gets each time that would run, with its verdict in the ledger, or
     * "" if there is none. */
    void (*on_time)(void *user, const struct occurrence *o, const char *was);
    void *user;

    struct backfill work;
    uint64_t revision, epoch;  /* of the schedule when it was last read */
    uint64_t begun_ms;         /* on the broker's clock */
    uint64_t remembered_ms;    /* the ledger may lack verdicts on earlier times */
    struct backfill_step step; /* the result of the last FIRE */
    uint64_t would_fire;       /* in a dry run */
    uint64_t forgotten;        /* times that were left out because they may have run */

    bool paging; /* the ledger's rows in [from_ms, before_ms) are being read */
    uint64_t from_ms, before_ms;
    bool checking;          /* that reading decides which of the open times may run */
    char was[FIRE_MAX][16]; /* the ledger's verdict on each open time */
    uint8_t revisions[8 * FIRE_MAX], nominals_ms[8 * FIRE_MAX]; /* the columns of a FIRE */
};

/* Starts a backfill from `from_ms` to `to_ms` (Unix ms, both included), but not beyond the broker's
 * current time. */
void backfill_begin(struct backfill_run *run, const struct schedule_status *status,
                    uint64_t from_ms, uint64_t to_ms);
/* Sets *ret to the next FIRE or LEDGER request, which borrows from `run`. Returns false if the
 * backfill is complete. */
bool backfill_next_request(struct backfill_run *run, struct msg *ret);
/* Handles the reply to the last request; `more` is the reply's flag for further rows. Returns 0 or
 * MUSTER_EPROTO. */
int backfill_on_reply(struct backfill_run *run, struct slice body, bool more);

/* Returns a dry run's time as a new JSON object with "utc", "local", "dst" and "was" (its earlier
 * verdict), or NULL when out of memory. */
json_t *backfill_dry_run_time_json(const struct occurrence *o, const char *was);

#endif
