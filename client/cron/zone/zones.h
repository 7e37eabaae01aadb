/* zones.h: the time zones in this machine's tzdata, each read when it is first needed. UTC (or
 * Etc/UTC) needs no file. */
#ifndef CLIENT_CRON_ZONE_ZONES_H
#define CLIENT_CRON_ZONE_ZONES_H

#include "client/cron/zone/zone.h"

struct zones;

/* `directory` has the files; NULL: $TZDIR, /usr/share/zoneinfo, or those bundled with the program.
 * If it does not exist, there is only UTC. Call zones_free(). Returns 0, MUSTER_ENOMEM or
 * MUSTER_ETOOBIG (the path). */
int zones_new(struct zones **ret, const char *directory);
void zones_free(struct zones *zs); /* frees its zones; NULL is allowed */
/* Writes the path of the file for a valid name. If the name has no file of its own, the links in
 * tzdata.zi are followed. */
void zones_path(struct zones *zs, const char *name, char *ret, size_t size);
/* Returns the zone with that name, valid until zones_free(). MUSTER_ENOTFOUND; MUSTER_EINVAL: not a
 * possible name ("../x", "localtime"), or the file counts leap seconds; MUSTER_EDAMAGED,
 * MUSTER_EIO, MUSTER_ETOOBIG (the file); MUSTER_ENOMEM. zones_error() has the reason. Unknown names
 * are remembered until zones_reload(). */
int zones_find(struct zones *zs, struct slice name, const struct zone **ret);
/* Returns the last error of zones_find() or zones_reload() as a sentence for people, with the
 * nearest name or advice: `there is no time zone "Asia/Tokio" in /usr/share/zoneinfo; the nearest
 * is "Asia/Tokyo"`. Empty if there was none; valid until the next call. */
const char *zones_error(const struct zones *zs);
/* Whether an existing zone may have another clock than the one that was meant: EST has no daylight
 * saving time, and Etc/GMT+5 is behind UTC. Then `ret` says so, and what to write. `now`: UTC
 * seconds. */
bool zones_doubt(struct zones *zs, struct slice name, int64_t now, char *ret, size_t size);
/* Reads changed files again. Zones stay where they are in memory, and only their content is
 * replaced. If a file was deleted or is broken, its zone does not change, and zones_error() reports
 * it. Returns true if the rules of any zone have changed. */
bool zones_reload(struct zones *zs);

#endif
