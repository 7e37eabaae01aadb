/* id_walk.h: finds the jobs with a row by id that a list may want, in its order. Reads the smallest
 * table that has all of them; the caller still has to check each job. */
#ifndef BROKER_STORE_OPS_ID_WALK_H
#define BROKER_STORE_OPS_ID_WALK_H

#include "broker/store/inner.h"

struct id_walk {
    struct store *s;
    bool falling;
    struct cursor cursors[2]; /* of tables whose keys begin with an id */
    size_t cursor_count;
    uint64_t since_ms; /* only jobs parked since then are wanted; 0: any, or already read */
    uint64_t *recent;  /* their ids, ascending; NULL: the cursors are used */
    size_t recent_from, recent_end; /* the part that is left */
};

/* `op` is an OP_LIST. Call id_walk_close() even after an error. */
int id_walk_open(struct id_walk *w, struct store *s, const struct op *op,
                 bool only_parked) MUSTER_MUSTCHECK;
/* Sets *id to the first job from *id on, which has to be behind the last one found;
 * MUSTER_ENOTFOUND if there is none. `misses`: how many jobs the list has rejected so far. */
int id_walk_seek(struct id_walk *w, uint32_t misses, uint64_t *id) MUSTER_MUSTCHECK;
void id_walk_close(struct id_walk *w);

#endif
