/* schedule.h: numbers for schedules, shared by the wire, the store and the core, and their names in
 * JSON, files and on the command line. */
#ifndef PROTO_MODEL_SCHEDULE_H
#define PROTO_MODEL_SCHEDULE_H

#include "proto/base/slice.h"
#include "proto/model/expiry.h"

/* What happens to a run if an earlier one has not ended. */
enum overlap {
    OVERLAP_SKIP,
    OVERLAP_QUEUE_ONE,  /* one waits until the others have ended; later ones are skipped */
    OVERLAP_ALLOW,      /* they run at the same time */
    OVERLAP_CANCEL_OLD, /* the old ones are cancelled */
    OVERLAP_COUNT
};

/* What happens to nominal times that passed while no scheduler was running. */
enum catch_up {
    CATCH_UP_LATEST, /* the newest runs */
    CATCH_UP_NONE,   /* the newest one runs if it is only a little late */
    CATCH_UP_ALL,    /* all run */
    CATCH_UP_COUNT
};

/* SCHEDULE_ACT.action */
enum schedule_action { SCHEDULE_PAUSE = 1, SCHEDULE_RESUME, SCHEDULE_DELETE };

/* What FIRE is for, in FIRE.mode. */
enum fire_mode { FIRE_DUE, FIRE_BACKFILL, FIRE_TRIGGER, FIRE_MODE_COUNT };

/* What FIRE requests for a nominal time, in FIRE.asks. */
enum fire_ask {
    FIRE_RUN,
    FIRE_MISSED, /* missed: a newer one is due */
    FIRE_GAP,    /* its local time fell into a gap of the clock */
    FIRE_ASK_COUNT
};

/* The decision about a nominal time. */
enum fire_verdict {
    /* stored in the ledger, so a number never changes its meaning */
    VERDICT_FIRED,
    VERDICT_SKIPPED,
    VERDICT_MISSED,
    VERDICT_WAITING, /* runs when the previous run has ended */
    VERDICT_STORED_COUNT,
    /* answers to FIRE */
    VERDICT_KNOWN = VERDICT_STORED_COUNT, /* judged before */
    VERDICT_LATER,                        /* not judged: ask again in a moment */
    VERDICT_EARLY,  /* not judged: by the broker's clock, it is in the future */
    VERDICT_BEHIND, /* not judged: the previous time is not the last judged one */
    VERDICT_STALE,  /* not judged: the schedule no longer exists, or has changed */
    VERDICT_FULL,   /* not judged: there is no room for its job */
    VERDICT_COUNT
};

/* The reason. Stored, so a number never changes its meaning. */
enum fire_reason {
    REASON_DUE,
    REASON_OVERLAP,    /* an earlier run had not ended */
    REASON_GAP,        /* dropped: its local time fell into a gap of 3 h or more */
    REASON_WINDOW,     /* too late for the catch-up window */
    REASON_SUPERSEDED, /* a newer one was due, too */
    REASON_BACKFILL,
    REASON_TRIGGER,
    REASON_QUEUE_FULL, /* its queue had reached max_waiting */
    REASON_COUNT
};

/* Nominal times are whole seconds. Other milliseconds mean other kinds of rows in the ledger. */
#define NOMINAL_SPAN_MS     1   /* after the last second of a row of missed times */
#define NOMINAL_TRIGGER_MIN 2   /* runs started by hand use these milliseconds, */
#define NOMINAL_TRIGGER_MAX 998 /* up to this one */
#define NOMINAL_GAP_MS      999 /* in the second before a gap ends: times that it dropped */

#define CATCH_UP_WINDOW_DEFAULT_MS 3600000ull
#define CATCH_UP_NONE_WINDOW_MS    60000ull    /* with catch_up none, a run may be this late */
#define LEDGER_BEYOND_WINDOW_MS    86400000ull /* the ledger keeps rows for the window plus this */

const char *overlap_name(enum overlap overlap);
const char *catch_up_name(enum catch_up catch_up);
const char *fire_verdict_name(enum fire_verdict verdict);
const char *fire_reason_name(enum fire_reason reason);
/* Returns MUSTER_EINVAL if there is no such policy. */
int overlap_parse(struct slice name, enum overlap *ret);
int catch_up_parse(struct slice name, enum catch_up *ret);

/* Applies expiry_check() to a run with the longest jitter. */
int schedule_check_expiry(uint64_t expires_in_ms, uint64_t delay_ms, uint64_t jitter_ms,
                          char why[EXPIRY_WHY_SIZE]) MUSTER_MUSTCHECK;
/* Comes before that sentence if a time may be a default. */
#define SCHEDULE_WITH_DEFAULTS "with the defaults for its kind and queue, "

#endif
