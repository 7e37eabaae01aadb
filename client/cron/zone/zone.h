/* zone.h: a time zone: its periods with constant offset, from a TZif file (RFC 9636), which has a
 * list of transitions, and a rule for all times after the last one. */
#ifndef CLIENT_CRON_ZONE_ZONE_H
#define CLIENT_CRON_ZONE_ZONE_H

#include "proto/base/err.h"
#include "proto/base/slice.h"

#define ZONE_FILE_MAX          (1024 * 1024) /* bytes of a file; the largest real one has 4 KiB */
#define ZONE_ABBREVIATION_SIZE 16            /* with NUL; no real one is longer than 6 */
#define ZONE_WHY_SIZE          160
/* Local time minus UTC must be strictly between these (seconds); other files are refused. */
#define ZONE_OFFSET_MIN (-25 * 3600)
#define ZONE_OFFSET_MAX (26 * 3600)

struct zone;

/* A period without any change of local time. Periods are as in the file, and not merged:
 * consecutive ones may have the same offset, if only the abbreviation changes, or may even be equal
 * (permanent DST is written as a rule with one period per year). */
struct zone_period {
    int64_t from, until; /* UTC seconds, [from, until); INT64_MIN and INT64_MAX at the ends */
    int32_t offset;      /* local time minus UTC, seconds */
    bool dst;
    char abbreviation[ZONE_ABBREVIATION_SIZE]; /* "CEST", "+0530" */
};

/* Returns the period that contains `utc`. It remembers the last two, so this takes a few
 * nanoseconds for nearby times, some tens for others, and 150 if the rule after the last transition
 * is needed. Only one thread at a time may use a zone. Times after the year 9999 are in the period
 * at the start of the year 10000. */
void zone_period_at(const struct zone *z, int64_t utc, struct zone_period *ret);
const char *zone_name(const struct zone *z);

/* Creates a zone from the bytes of its file, which are not needed afterwards. Call zone_free().
 * MUSTER_EDAMAGED: not a time zone file, or a broken one; MUSTER_EINVAL: it counts leap seconds;
 * MUSTER_ENOMEM. `why` then has the reason as half a sentence: "it ends too early". */
int zone_new(struct zone **ret, const char *name, struct slice bytes, char why[ZONE_WHY_SIZE]);
/* UTC, which needs no file. */
int zone_new_utc(struct zone **ret, const char *name);
/* Replaces the zone's content after its file may have changed. After an error, it keeps the old
 * one. */
int zone_replace(struct zone *z, struct slice bytes, bool *ret_changed, char why[ZONE_WHY_SIZE]);
void zone_free(struct zone *z); /* NULL is fine */

#endif
