/* zone_names.h: lists the zones in a directory of tzdata, to suggest the one that was probably
 * meant, and the links between their names. */
#ifndef CLIENT_CRON_ZONE_ZONE_NAMES_H
#define CLIENT_CRON_ZONE_ZONE_NAMES_H

#include "proto/base/buf.h"

#define ZONE_NAME_SIZE 65 /* with NUL */

struct zone_names {
    char (*names)[ZONE_NAME_SIZE]; /* sorted */
    size_t count, cap;
    bool read;          /* the directory was read */
    struct buf zi;      /* tzdata.zi; all zero until it is needed */
    struct slice links; /* the part of it from the first link on */
};

/* Letters, digits and . _ + - in parts separated by /, none of which begins with a dot, so that a
 * name cannot lead out of tzdata's directory. */
bool zone_name_valid(struct slice name);
/* Reads the directory, but only once until zone_names_fini(). What cannot be read is ignored. */
void zone_names_read(struct zone_names *n, const char *directory);
/* "UTC+2", "GMT-5", "+02:00": not a zone, but an offset from UTC. */
bool zone_name_is_offset(struct slice name);
/* Returns the minutes ahead of UTC in such a name; 0: none, or not valid. */
int zone_name_offset(struct slice name);
/* A few letters, which may be an abbreviation such as PST. */
bool zone_name_is_short(struct slice name);
/* "New_York" of "America/New_York". */
struct slice zone_name_place(struct slice name);
/* Returns the name that was probably meant, if this one has one typo, another case, or no region;
 * otherwise NULL. Valid as long as the list. For offsets and abbreviations, only the case may
 * differ. */
const char *zone_names_nearest(const struct zone_names *n, struct slice name);
/* Returns the name that tzdata.zi gives as the target of a link such as "US/Pacific", or an empty
 * slice. The file is read only once, and the result is valid, until zone_names_fini(). */
struct slice zone_names_follow_link(struct zone_names *n, const char *directory, struct slice name);
void zone_names_fini(struct zone_names *n); /* afterwards all zero, as initially */

#endif
