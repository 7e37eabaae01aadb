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
struct backfill_step backfill_apply_verdicts(struct backfill *b, struct slice verdicts);
/* Settles an unsure time with the ledger's verdict; ignores others. */
void backfill_settle(struct backfill *b, uint64_t nominal_ms, enum fire_verdict verdict);
/* The remaining unsure times were known. */
void backfill_settle_rest(struct backfill *b);
/* The open times, as a COL64 of Unix ms. */
void backfill_write_column(const struct backfill *b, uint8_t column[8 * FIRE_MAX]);
/* Returns the index of an open time, or FIRE_MAX. */
uint32_t backfill_find(const struct backfill *b, uint64_t nominal_ms);

/* ---- asking the broker ---- */

/* Runs from before this time, Unix ms, might be repeated, because the ledger no longer has their
 * verdicts. */
uint64_t backfill_ledger_start_ms(const struct schedule_status *seen);
/* Reads a policy for a backfill. cancel_old is not one, since each run would cancel the previous
 * one. */
int backfill_parse_overlap(const char *name, enum overlap *ret);
#define BACKFILL_OVERLAPS "skip, queue_one or allow"

/* A whole backfill. The caller sends what backfill_next_request() returns and passes each reply to
 * backfill_on_reply(). Unless `paging` is set then, `step` says whether to wait or to read the
 * schedule again. */
struct backfill_run {
    /* Set by the caller. */
    const char *name; /* of the schedule; borrowed */
    enum overlap overlap;
    bool dry_run;
    /* In a dry run, gets each time that would run, and its verdict in the ledger: "" for none. */
    void (*on_time)(void *user, const struct occurrence *o, const char *was);
    void *user;
    unsigned pages_max; /* of the ledger, for each set of open times; 0: no limit */

    struct backfill work;
    uint64_t revision, epoch;    /* of the schedule when it was last read */
    uint64_t begun_ms;           /* on the broker's clock */
    uint64_t remembered_ms;      /* the ledger may lack verdicts on earlier times */
    struct backfill_step step;   /* of the last FIRE */
    uint64_t would_fire, judged; /* counts of a dry run */

    bool paging; /* it reads the ledger's rows in [from, before) */
    uint64_t from_ms, before_ms;
    unsigned pages;
    char was[FIRE_MAX][16]; /* dry run: the ledger's verdict on each open time */
    uint8_t revisions[8 * FIRE_MAX], nominals_ms[8 * FIRE_MAX]; /* the columns of a FIRE */
};

/* For the times in [from, to], Unix ms, but not after the broker's current time. */
void backfill_begin(struct backfill_run *run, const struct schedule_status *seen, uint64_t from_ms,
                    uint64_t to_ms);
/* Returns the next FIRE or LEDGER, which borrows from `run`; false: the backfill is complete. */
bool backfill_next_request(struct backfill_run *run, struct msg *ret);
/* Takes the reply to it; `more`: it says that there are further rows. Returns 0 or MUSTER_EPROTO.
 */
int backfill_on_reply(struct backfill_run *run, struct slice body, bool more);

/* {"utc", "local", "dst", "was"}; NULL: out of memory. */
json_t *backfill_time_json(const struct occurrence *o, const char *was);

#endif
