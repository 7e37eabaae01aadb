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

#define SOURCE_OF_APPLICATIONS "app" /* the HTTP API's default source; it also allows app/NAME */

bool source_is_application(const char *source);

/* A schedule as the broker reports it. Everything in it is borrowed from the broker's answer and
 * from the time zones. */
struct schedule_status {
    uint64_t now_ms, epoch; /* the broker's clock and epoch in that answer */
    struct told_schedule stored;
    struct slice raw;               /* the map that the broker sent */
    struct msg_schedule definition; /* valid if `readable` */
    struct plan plan;               /* valid if `planned` */
    bool readable, planned;
    char why[SCHEDULE_WHY_SIZE]; /* why the schedule is not readable or not planned */
};

/* Reads the next schedule of an answer into *ret. If `zones` is NULL, its definition is not
 * decoded. Returns 1 for a schedule, 0 at the end, or a negative error. */
int schedule_status_read_next(struct schedules_answer *answer, struct zones *zones,
                              struct schedule_status *ret);

/* Callbacks that receive all schedules, by ascending revision. A schedule that changes during the
 * listing may arrive twice, and one that is deleted arrives marked as deleted. */
struct schedules_reader {
    int (*take)(void *user, const struct schedule_status *status); /* returns 0 or an error */
    /* Called when the broker has restarted, so that the schedules received so far are void. May be
     * NULL. */
    void (*forget)(void *user);
    void *user;
};
/* Passes a page of SCHEDULES to the reader, and moves the cursor behind it. Returns 0,
 * MUSTER_EPROTO or the error of `take`. */
int schedules_page_read(const muster_reply_t *reply, struct zones *zones,
                        const struct schedules_reader *reader,
                        struct schedules_cursor *cursor) MUSTER_MUSTCHECK;

/* Sets *ret to the next run that is after both the broker's current time and the last judged time.
 * Returns false if there is none. */
bool schedule_next_occurrence(const struct schedule_status *status, struct occurrence *ret);
/* Returns the earliest time at which the schedule was due and which has no verdict yet, in Unix ms,
 * or 0 if there is none. */
uint64_t schedule_first_overdue_ms(const struct schedule_status *status);
/* Returns the schedule's state for display: "error", "ended", "paused", "begins" (its start is in
 * the future) or "active". */
const char *schedule_state_name(const struct schedule_status *status);
/* Returns the nominal time for a manual run at the broker's time `now_ms`. Its milliseconds tell it
 * apart from regular runs. It is later than `after_ms`, the time of the previous manual run, or
 * 0. */
uint64_t schedule_choose_manual_run_time(uint64_t now_ms, uint64_t after_ms);

/* Returns an object with the schedule's state, the next `count` times after the broker's current
 * time, and its definition as `entry`. A new reference; NULL: out of memory. */
json_t *schedule_json(const struct schedule_status *status, unsigned count);

/* ---- the ledger ---- */

/* Builds a LEDGER request for at most `limit` rows, newest first, with nominal times in [from_ms,
 * before_ms); 0 means no limit. The request borrows the name. */
struct msg ledger_make_request(const char *name, uint64_t from_ms, uint64_t before_ms,
                               uint64_t limit);
/* Reads a page of LEDGER, newest first, and moves *before_ms to where the next one begins. Returns
 * 0, or MUSTER_EPROTO and no rows if it cannot be read or the pages would never end. The rows are
 * borrowed from the body. */
int ledger_page_read(struct slice body, uint64_t *before_ms,
                     struct field_list *ret_rows) MUSTER_MUSTCHECK;
/* Returns a row of the ledger as a new JSON object. */
json_t *schedule_ledger_row_json(struct slice row);
/* Returns the map's value for `key`, which is in Unix ms, as a JSON string in RFC 3339 with
 * milliseconds, or null if it is 0. */
json_t *schedule_time_field_json(struct slice map, const char *key);
/* Returns the value of a key as a new tree; null if the map has none. */
json_t *schedule_field_json(struct slice map, const char *key);

#endif
