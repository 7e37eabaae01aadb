/* remains.h: the intact rows of a damaged data directory, gathered in an engine. They need not be
 * consistent with each other. */
#ifndef BROKER_STORE_SALVAGE_REMAINS_H
#define BROKER_STORE_SALVAGE_REMAINS_H

#include "broker/store/salvage/lmdb_salvage.h"
#include "broker/store/tables/record.h"
#include "proto/base/map.h"

/* Where the row of a job was found. */
enum origin {
    ORIGIN_CURRENT,
    ORIGIN_NEWER,  /* a stray that is younger than all current jobs: its commit is lost */
    ORIGIN_UNSURE, /* any other stray: the job may have changed or ended since */
};

/* What the rows of a lane say, whether they are current or strays. */
struct lane_copy {
    struct lane_record record; /* owns its slices */
    bool disputed;             /* the rows disagree, since a lane's number can be reused */
};

struct remains {
    struct engine *rows;         /* in a transaction */
    struct lmdb_salvage *file;   /* knows the gaps; NULL: there are none */
    bool commits_lost;           /* the last commits are or may be lost */
    uint64_t sure_id;            /* if so, none is missing up to this job ID; 0: unknown */
    struct idmap origins[2];     /* of stray jobs in READY and in JOB: ID -> enum origin */
    struct idmap lanes;          /* number -> struct lane_copy */
    struct idmap unreadable;     /* ID -> lane, of damaged rows in READY that still show both */
    struct idmap stray_settings; /* a set of fingerprints */
    uint64_t pending;            /* bytes in the transaction */
};

/* Reads the directory's data file and log into r->rows, which is empty and in a transaction. The
 * rest of `r` starts as 0; call remains_fini() even after an error. */
int remains_gather(struct remains *r, const char *directory, char *why,
                   size_t why_size) MUSTER_MUSTCHECK;
/* Frees everything except r->rows, which belongs to the caller. */
void remains_fini(struct remains *r);

/* Says where the job's row was found. `table` is TABLE_READY or TABLE_JOB. */
enum origin remains_job_origin(const struct remains *r, enum table table, uint64_t id);
/* Whether this row of a schedule, limit, default or group is a stray, and so may be outdated. */
bool remains_is_stray_setting(const struct remains *r, struct slice value);
bool remains_table_has_gaps(const struct remains *r, enum table table);

/* Stores a number other than 0 as the value of a map, whose values are pointers. */
static inline void *number_to_pointer(uint32_t number)
{
    return (void *)(uintptr_t)number;
}

static inline uint32_t pointer_to_number(const void *value)
{
    return (uint32_t)(uintptr_t)value;
}

#endif
