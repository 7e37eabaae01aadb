/* schedules.h: schedules, the judged nominal times, and unfinished runs. Only the schedulers know
 * when a schedule is due. */
#ifndef BROKER_CORE_SCHEDULES_SCHEDULES_H
#define BROKER_CORE_SCHEDULES_SCHEDULES_H

#include "broker/core/action.h"
#include "broker/model/schedule_def.h"
#include "proto/base/blob.h"
#include "proto/base/list.h"
#include "proto/base/map.h"

struct core;
struct op;

/* A nominal time to be judged. */
struct fire_item {
    uint64_t nominal_ms, previous_ms, first_ms;
    uint32_t count;
    uint8_t ask;           /* enum fire_ask */
    uint8_t overlap;       /* enum overlap */
    uint8_t reason;        /* enum fire_reason of a run */
    uint8_t over;          /* bits of enum fire_verdict: rows that it may replace */
    bool chained;          /* it is the next time; otherwise a backfill or trigger */
    bool replaces;         /* earlier runs were ended for it */
    const struct op *runs; /* the OP_JOBS that has just read those runs, or NULL */
};

struct schedule {
    uint32_t number;           /* in the store */
    uint64_t revision;         /* higher with every change; valid within this epoch */
    struct list link;          /* in core->schedules, by revision */
    struct list deleted_link;  /* deleted schedules, also by revision */
    struct slice name, source; /* own memory */
    struct slice queue_was;    /* the same, once it is deleted: who may hear of it */
    struct blob *blob;         /* the definition as received */
    struct schedule_def def;   /* slices lie in blob */
    bool deleted;              /* kept for a while, to be reported */
    bool paused;
    bool warned_of_offset;
    uint64_t through_ms; /* nominal times up to this one are judged or not owed */
    uint64_t kept_ms;    /* what may be reported of that when `batch` is stored */
    uint64_t owed_ms;    /* since it was put, changed or resumed */
    uint32_t chain;      /* higher when through_ms went back or jumped */
    uint32_t unstored;   /* runs, and times that wait, which are being stored */
    struct list notes;   /* verdicts of the chain that are being stored, oldest first */
    struct ledger_row last;
    struct ledger_row missed; /* the latest unwanted miss that no backfill has replaced */
    uint64_t trigger_ms;      /* nominal time of the last run by hand */
    uint64_t batch;           /* the last batch that changed it */

    /* runs, as far as overlap needs them */
    uint64_t *runs; /* ids; also in core->schedule_runs */
    uint32_t run_count, run_cap;
    bool may_expire;          /* some of them may be expired */
    bool has_delayed_run;     /* one of them was delayed, and so may wait for a retry */
    bool has_unreported;      /* a cancelled one may go on at a worker that has not reported yet */
    uint64_t waiting_ms;      /* a nominal time that waits for them to end; 0: none */
    uint8_t waiting_reason;   /* its enum fire_reason */
    struct list waiting_link; /* in core->schedules.waiting */
    bool waiting_sent;        /* its job is being stored */
    bool reading;             /* its runs are being read; then `held` is judged, if it has a time */
    struct fire_item held;
    uint64_t looked_ms;  /* to replace runs: the time searched for in the ledger, */
    bool looked_has_row; /* whether it was found, */
    bool looked_full;    /* and whether the queue accepts no jobs */
    uint64_t known_ms;   /* a backfill judged while nobody waited; whoever asks next is told */
};

struct schedule_set {
    struct strmap by_name;
    struct idmap by_number, by_revision;
    struct list all;     /* by revision, deleted ones too */
    struct list deleted; /* by revision */
    struct list waiting; /* those that fire_waiting() is to try again */
    struct list polls;   /* SCHEDULES that wait for changes */
    struct idmap runs;   /* job id -> struct schedule */
    uint64_t revision;   /* the highest */
    uint64_t forgotten;  /* deleted schedules up to this revision are no longer reported */
    uint32_t poll_count, deleted_count;
    uint64_t polls_due; /* no poll times out before this */
    uint64_t bytes;     /* of definitions */
    uint32_t high;      /* highest number ever used */

    /* files that schedulers put: schedule_files.c */
    struct strmap sources;
    struct list sources_used; /* by last use */
    struct strmap readers;    /* schedulers with a file, by session */
    struct list readers_waiting;
    uint64_t files_from; /* serving clock: until then, earlier schedulers may come back */
};

void schedules_init(struct core *core);
void schedules_fini(struct core *core);
void schedules_boot(struct core *core, const struct boot *boot);
void schedules_tick(struct core *core);
/* As if all had changed, for schedulers whose keys now reach others. */
void schedules_tell_again(struct core *core);
/* Returns when schedules_tick() has something to do; monotonic ms, UINT64_MAX: never. */
uint64_t schedules_deadline(const struct core *core);
/* Nominal times up to this one are judged or not owed when the schedule's last batch is stored,
 * even if the store refuses something else in it. */
static inline uint64_t schedule_certain_ms(const struct schedule *s)
{
    return s->kept_ms > s->owed_ms ? s->kept_ms : s->owed_ms;
}
/* Updates the rows that are reported with the schedule, after the store has written a verdict. */
static inline void schedule_note_stored_row(struct schedule *s, const struct verdict_op *v)
{
    if (v->chained || s->last.nominal_ms == v->row.nominal_ms)
        s->last = v->row;
    s->missed = v->missed;
}
/* Stores whether it is paused and what is not owed. Its runs stay as they are, unless they are
 * added to the operation. */
struct op *schedule_store_state(struct core *core, struct schedule *s);
/* Tells the feed, once batch `after` is stored; `row` may be NULL. */
void publish_schedule(struct core *core, enum topic topic, uint64_t after, const struct schedule *s,
                      const struct ledger_row *row, struct slice code);

#endif
