/* origin.h: recognizes a restored dump of a running broker's database, whose jobs that broker runs,
 * too.
 *
 * A serving broker stores its epoch, the database's name and the OIDs of two tables. A restore
 * gives the tables new OIDs, whereas replicas, point-in-time recovery and pg_upgrade keep them. The
 * record counts only while its epoch is the shard's. So anything that raises the epoch releases the
 * jobs: a clean stop, musterd --restore, or a person who adopts the copy. */
#ifndef BROKER_STORE_PG_ORIGIN_H
#define BROKER_STORE_PG_ORIGIN_H

#include "broker/store/pg/commit_log.h"
#include "broker/store/pg/local_copy.h"

/* Adds the record to the current transaction of `e`. Returns MUSTER_ECLOSED, and adds nothing, if
 * l->db does not tell the name and the OIDs. */
int origin_write(struct engine *e, struct commit_log *l) MUSTER_MUSTCHECK;
/* Returns MUSTER_ESTATE if the database is such a copy. Call before raising the epoch. The reason
 * for any error is in db->error. */
int origin_check(struct local_copy *c, struct db *db, uint32_t shard) MUSTER_MUSTCHECK;
/* Records a clean stop. If that fails, a dump only has to be adopted. */
void origin_release(struct commit_log *l);

#endif
