/* error_groups.h: groups failed jobs by their error messages. */
#ifndef CLIENT_WEB_API_ERROR_GROUPS_H
#define CLIENT_WEB_API_ERROR_GROUPS_H

#include "proto/base/err.h"
#include "proto/wire/map_writer.h"

#define ERROR_GROUPS_MAX 500 /* jobs in further groups are only counted */

struct error_groups;

/* Creates an empty set of groups. If `only` is not 0, it collects just the group with this key,
 * with the IDs of all its jobs. Returns NULL when out of memory. */
struct error_groups *error_groups_new(uint64_t only);
void error_groups_free(struct error_groups **g);
/* Adds a job map, which may be freed afterwards. Returns 0 or MUSTER_ENOMEM. */
int error_groups_add(struct error_groups *g, struct slice job) MUSTER_MUSTCHECK;
/* Adds "groups", the largest first, and the totals to the map. An error is left in the map's
 * buffer. */
void error_groups_write(const struct error_groups *g, struct map_writer *map);

#endif
