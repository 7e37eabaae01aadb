/* calendar.h: how often schedules were fired, skipped and missed in the last two weeks, since the
 * broker's ledger has a shorter memory. Limited in size, without I/O.
 *
 * Counts are kept per quarter of an hour in UTC, which can be summed up to days in any time
 * zone. */
#ifndef CLIENT_WEB_HISTORY_CALENDAR_H
#define CLIENT_WEB_HISTORY_CALENDAR_H

#include "client/cron/plan.h"
#include "proto/base/err.h"
#include "proto/base/map.h"
#include "proto/base/text/text.h"
#include "proto/json/json.h"
#include "proto/model/schedule.h"

#define CALENDAR_SLOT_S    900
#define CALENDAR_DAYS      15
#define CALENDAR_AHEAD     7    /* days after today */
#define CALENDAR_SCHEDULES 1000 /* further ones are not counted */

struct calendar_cell {
    uint32_t slot; /* counted from 1970 */
    uint16_t counts[VERDICT_STORED_COUNT];
    uint16_t together;  /* missed times from rows that stand for several */
    uint16_t completed; /* completed runs; never falls, though the broker forgets jobs */
};

struct calendar_entry {
    char name[NAME_MAX_BYTES + 1], queue[NAME_MAX_BYTES + 1];
    struct plan plan;
    bool planned, paused;
    uint64_t since_ms;           /* the counts are complete from this time on; 0: never read */
    struct calendar_cell *cells; /* in ascending order; cells without any count are left out */
    uint32_t count, room;
    uint32_t slot, completed; /* the cell whose completed runs are being counted, and how many */

    /* For the code that reads ledgers: */
    uint64_t status_hash; /* a hash of the broker's latest information about it */
    uint64_t listed;      /* the latest listing that contained it */
    uint64_t read_ms;     /* the ledger was read up to this time of the broker's clock */
    uint64_t whole_ms;    /* when the whole ledger was last read */
    uint64_t changed_ms;  /* the earliest time that was judged since then; UINT64_MAX: none */
    uint64_t begin_ms;    /* where to start reading; UINT64_MAX: nothing to read */
};

struct calendar {
    struct strmap entries;
};

void calendar_init(struct calendar *c);
void calendar_fini(struct calendar *c);
/* Finds the entry of a schedule; with `make`, creates a missing one. Returns NULL if there is none,
 * or no room for it. */
struct calendar_entry *calendar_find_or_add(struct calendar *c, struct slice name, bool make);
void calendar_remove_entry(struct calendar *c, struct calendar_entry *e);

/* Replaces the entry's cells with a copy of saved ones. Returns 0 or MUSTER_ENOMEM. */
int calendar_load_cells(struct calendar_entry *e, const void *cells,
                        uint32_t count) MUSTER_MUSTCHECK;
/* Clears the counts from this time on, which must be the start of a slot, to count them again.
 * 0: forgets everything. */
void calendar_clear_verdicts_from(struct calendar_entry *e, uint64_t from_ms);
/* Drops everything older than CALENDAR_DAYS. */
void calendar_drop_old_cells(struct calendar_entry *e, uint64_t now_ms);
/* Counts a row of the ledger, which was read from `begin_ms` on. A row for several times is counted
 * at each time when a run was due, unless that was already counted. Returns 0 or MUSTER_ENOMEM. */
int calendar_count_row(struct calendar_entry *e, struct slice row) MUSTER_MUSTCHECK;

/* Returns {"name", "known_since", "days": [{"date", "fired", "skipped", "missed", "waiting",
 * "completed"}], "due": [date]}. Dates are in `zone` (NULL: UTC); days without any counts are left
 * out. */
json_t *calendar_schedule_days_json(const struct calendar_entry *e, const struct zone *zone,
                                    uint64_t now_ms);

#endif
