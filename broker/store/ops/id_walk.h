/* id_walk.h: finds the candidates for a list among the jobs with a row by ID, in the list's order.
 * It reads the smallest table that has all of them; the caller still has to check each job. */
#ifndef BROKER_STORE_OPS_ID_WALK_H
#define BROKER_STORE_OPS_ID_WALK_H

#include "broker/store/inner.h"

struct id_walk {
    struct store *s;
    bool descending;
    struct cursor cursors[2]; /* of tables whose keys begin with an id */
    size_t cursor_count;
    uint64_t since_ms; /* only jobs parked since then are wanted; 0: any, or already read */
    uint64_t *recent;  /* the ids of those jobs, ascending; NULL: the cursors are used */
    size_t recent_from, recent_end; /* the range of `recent` that is left */
};

/* `op` is an OP_LIST. Call id_walk_close() even after an error. */
int id_walk_open(struct id_walk *w, struct store *s, const struct op *op,
                 bool only_parked) MUSTER_MUSTCHECK;
/* Sets *id to the first job from *id on, or returns MUSTER_ENOTFOUND. *id must be past the job that
 * was found last. `misses` is how many jobs the list has rejected so far. */
int id_walk_seek(struct id_walk *w, uint32_t misses, uint64_t *id) MUSTER_MUSTCHECK;
void id_walk_close(struct id_walk *w);

#endif
