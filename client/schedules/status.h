/* status.h: interprets schedules and ledger rows from the broker, and converts them to JSON. */
#ifndef CLIENT_SCHEDULES_STATUS_H
#define CLIENT_SCHEDULES_STATUS_H

#include "client/cron/plan.h"
#include "client/cron/zone/zones.h"
#include "client/lib/reply_fields.h"
#include "client/schedules/answers.h"
#include "client/schedules/entry.h"
#include "proto/json/json.h"

#define SCHEDULE_WHY_SIZE (ZONE_WHY_SIZE + ENTRY_WHY_SIZE)

#define SOURCE_OF_APPLICATIONS "app" /* the default over HTTP; the others there are app/NAME */

bool source_is_application(const char *source);

/* A schedule. Everything is borrowed from the answer and the time zones. */
struct schedule_status {
    uint64_t now_ms, epoch; /* of that answer */
    struct told_schedule stored;
    struct slice raw;               /* the map that the broker sent */
    struct msg_schedule definition; /* if it can be read */
    struct plan plan;               /* if it can be computed */
    bool readable, planned;
    char why[SCHEDULE_WHY_SIZE]; /* otherwise: why this program cannot say when it is due */
};

/* Returns the next schedule of an answer; without zones, its definition is not read. Returns the
 * same as schedules_answer_next(). */
int schedule_status_next(struct schedules_answer *answer, struct zones *zones,
                         struct schedule_status *ret);

/* Gets all schedules, by rising revision. One that is changed meanwhile may come twice, and one
 * that is deleted meanwhile comes as deleted. */
struct schedules_reader {
    int (*take)(void *user, const struct schedule_status *seen); /* returns 0 or an error */
    void (*forget)(void *user); /* may be NULL: the broker has restarted, earlier ones are void */
    void *user;
};
/* Passes a page of SCHEDULES to the reader, and moves the cursor behind it. Returns 0,
 * MUSTER_EPROTO or the error of `take`. */
int schedules_page_read(const muster_reply_t *reply, struct zones *zones,
                        const struct schedules_reader *reader,
                        struct schedules_cursor *cursor) MUSTER_MUSTCHECK;

/* Returns the next run after the broker's current time and the judged times; false: none. */
bool schedule_next(const struct schedule_status *seen, struct occurrence *ret);
/* Returns the first nominal time that is due and not judged, Unix ms; 0: none. */
uint64_t schedule_first_due(const struct schedule_status *seen);
/* "error", "ended", "paused", "begins" (its start is in the future) or "active". */
const char *schedule_state(const struct schedule_status *seen);
/* Returns the nominal time for a run started by hand, by the broker's clock. Its milliseconds
 * identify it as one. `after_ms`: that of the previous one, or 0. */
uint64_t schedule_manual_run_time(uint64_t now_ms, uint64_t after_ms);

/* Returns an object with the schedule's state, the next `count` times after the broker's current
 * time, and its definition as `entry`. A new reference; NULL: out of memory. */
json_t *schedule_json(const struct schedule_status *seen, unsigned count);

/* ---- the ledger ---- */

/* Asks for at most `limit` rows, newest first, with nominal times in [from, before); 0: no limit.
 * Borrows the name. */
struct msg ledger_request(const char *name, uint64_t from_ms, uint64_t before_ms, uint64_t limit);
/* Reads a page of LEDGER, newest first, and moves *before_ms to where the next one begins. Returns
 * 0, or MUSTER_EPROTO and no rows if it cannot be read or the pages would never end. The rows are
 * borrowed from the body. */
int ledger_page_read(struct slice body, uint64_t *before_ms,
                     struct field_list *ret_rows) MUSTER_MUSTCHECK;
/* Returns a row as JSON for people and programs. */
json_t *schedule_ledger_json(struct slice row);
/* Converts Unix ms in a map to RFC 3339 with milliseconds, as for jobs; null for 0. */
json_t *schedule_time_of(struct slice map, const char *key);
/* Returns the value of a key as a new tree; null if the map has none. */
json_t *schedule_value_of(struct slice map, const char *key);

#endif
