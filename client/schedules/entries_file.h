/* entries_file.h: reads the schedules in a YAML file, `schedules: {NAME: {cron: ..., kind: ...}}`,
 * checks them, and converts them for SCHEDULE_PUT. */
#ifndef CLIENT_SCHEDULES_ENTRIES_FILE_H
#define CLIENT_SCHEDULES_ENTRIES_FILE_H

#include "client/cron/zone/zones.h"
#include "proto/base/buf.h"
#include "proto/settings/yaml/yaml_fault.h"

#define ENTRIES_FAULTS_MAX 20 /* as many as people read at once */

/* In the file's order. */
struct entries {
    struct buf bytes; /* SCHEDULE maps, one after the other */
    uint32_t *ends;   /* where each ends */
    uint32_t count, cap;
};

/* Reads the file. `now`: Unix seconds, to find schedules that never run from now on. Returns 0; on
 * MUSTER_EINVAL, MUSTER_EIO, MUSTER_ETOOBIG and MUSTER_ENOMEM, `faults` has all errors, in the
 * order of the file, and *ret has no schedules. `warnings` has what is valid but may not be meant,
 * whether there are errors or not. Call entries_fini(). */
int entries_read(struct entries *ret, const char *path, struct zones *zones, int64_t now,
                 struct yaml_faults *faults, struct yaml_faults *warnings) MUSTER_MUSTCHECK;
/* The same for a muster.yaml that may be missing or empty, and then has no schedules. */
int entries_read_optional(struct entries *ret, const char *path, struct zones *zones, int64_t now,
                          struct yaml_faults *faults,
                          struct yaml_faults *warnings) MUSTER_MUSTCHECK;
/* Returns one of them: a SCHEDULE map, for wire_decode_schedule(). */
struct slice entries_at(const struct entries *e, uint32_t index);
/* The hash does not depend on the order or on comments. */
uint64_t entries_hash(const struct entries *e);
void entries_fini(struct entries *e);

#endif
