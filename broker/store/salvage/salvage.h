/* salvage.h: makes a new store of everything that can still be read in a damaged data directory
 * (decision 21). */
#ifndef BROKER_STORE_SALVAGE_SALVAGE_H
#define BROKER_STORE_SALVAGE_SALVAGE_H

#include "broker/store/backup/inspect.h"
#include "broker/store/engine/files.h"

#define SALVAGE_REPORT "REPORT"

/* What a line of the report is about. There may be very many lines of each type. */
enum note {
    NOTE_DAMAGE,   /* the first problem that --verify finds */
    NOTE_LOSS,     /* something is or may be lost */
    NOTE_LOST_JOB, /* a lost job whose ID is known */
    NOTE_RANGE,    /* a range of IDs in which other jobs may be lost */
    NOTE_BATCH,    /* a batch cannot complete */
    NOTE_PARKED,   /* a job was saved and parked, for a person to check */
    NOTE_STILL,    /* a job needs such a check, but keeps its state */
    NOTE_PAUSED,   /* a queue or schedule was paused, for a person to check */
    NOTE_OUTDATED, /* a limit or default was saved, but may have changed since */
    NOTE_COUNT
};

typedef void note_reader(void *user, enum note note, const char *line);

struct salvage {
    const char *data;
    uint64_t now_ms; /* Unix ms */
    uint8_t shard;   /* for new IDs, if no old one can be read */
    note_reader *on_note;
    void *user;

    struct inspection damaged; /* in: the functions of its `verify`; out: what was wrong */
    struct inspection saved;   /* out: the new store */
    /* out: the folder with the damaged files and the report. If there was no damage, it is the
     * folder of an earlier run, or empty. */
    char aside[FILE_PATH_BYTES];
};

/* Verifies the data directory, and salvages it only if it has problems. The old files stay in place
 * until the new store is complete and checked, so a salvage can be repeated after an error or a
 * crash. Errors: MUSTER_EINVAL (the directory is a backup), MUSTER_ENOSPACE, and those of
 * inspect(). */
int salvage_run(struct salvage *x, char *why, size_t why_size) MUSTER_MUSTCHECK;
/* If `error` is MUSTER_EDAMAGED, appends to `why` how to save the directory's jobs. */
void salvage_append_advice(int error, const char *data, char *why, size_t why_size);
void salvage_append_damaged_backup_advice(int error, char *why, size_t why_size);

#endif
