/* entries_file.h: reads the schedules in a YAML file, `schedules: {NAME: {cron: ..., kind: ...}}`,
 * checks them, and converts them for SCHEDULE_PUT. */
#ifndef CLIENT_SCHEDULES_ENTRIES_FILE_H
#define CLIENT_SCHEDULES_ENTRIES_FILE_H

#include "client/schedules/entry.h"
#include "proto/base/limits.h"
#include "proto/settings/yaml/yaml_fault.h"

#define ENTRIES_FAULTS_MAX    20 /* as many as people read at once */
#define ENTRIES_LENGTHS_BYTES (4 * SCHEDULES_PER_PUT)
/* What a frame may contain in addition to args within the broker's limit. */
#define ENTRIES_BESIDE_BYTES ((size_t)2 * BATCH_BYTES_TARGET)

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
/* Like entries_read(), but a time zone that has no effect is an error instead of a warning. */
int entries_read_strict(struct entries *ret, const char *path, struct zones *zones, int64_t now,
                        struct yaml_faults *faults, struct yaml_faults *warnings) MUSTER_MUSTCHECK;
/* Returns one of them: a SCHEDULE map, for wire_decode_schedule(). */
struct slice entries_at(const struct entries *e, uint32_t index);
/* The same, decoded. */
struct msg_schedule entries_decode(const struct entries *e, uint32_t index);
/* Appends a schedule that entry_check() has accepted. */
int entries_add(struct entries *to, const struct entry *e) MUSTER_MUSTCHECK;
/* Returns a SCHEDULE_PUT with as many of them as fit, and at least that at `from`. It borrows from
 * the arguments. */
struct msg entries_message(const struct entries *e, const char *source, uint32_t from,
                           uint32_t max_payload, uint8_t lengths[ENTRIES_LENGTHS_BYTES]);
/* The hash does not depend on the order or on comments. */
uint64_t entries_hash(const struct entries *e);
void entries_fini(struct entries *e);

/* Writes the error for an unknown key, with the most similar field or else all valid fields. */
void entries_unknown_field(struct slice key, char text[ENTRY_WHY_SIZE]);
/* An entry_tell_fn that copies the first fault to `why`: ENTRY_WHY_SIZE bytes, empty at first. */
void entries_note_first(void *why, const struct entry_fault *fault);

#endif
