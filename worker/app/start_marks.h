/* start_marks.h: the file through which a process and the worker agree on whether a job starts or
 * is withdrawn, even while the process is blocked. Each job has a cell in it. Each side first
 * writes its own part of the cell and then reads the other's, so at least one sees the other. See
 * "Withdrawing jobs from a blocked process" in proto/CHANNEL.md. */
#ifndef WORKER_APP_START_MARKS_H
#define WORKER_APP_START_MARKS_H

#include <stdbool.h>
#include <sys/types.h>

#include "proto/base/buf.h"

#define MARK_CELL_BYTES 64u
#define MARK_KEY_BYTES  32u

/* A cell is identified by its offset. The file begins with its key, so 0 means no cell. */
struct start_marks {
    int fd; /* -1: the process has no such file */
    uint32_t cell_count;
    struct buf free_cells; /* a stack of uint32_t */
};

void start_marks_init(struct start_marks *m);
void start_marks_fini(struct start_marks *m);
/* Opens a descriptor of another process, which must be an unlinked file that begins with `key`.
 * Returns NULL, or why that has failed. */
const char *start_marks_open(struct start_marks *m, pid_t pid, int fd, struct slice key);
/* Reserves a cell and returns its offset. Returns 0 if the file is not open or cannot grow. */
uint32_t start_marks_take_cell(struct start_marks *m);
/* Call this only after the process has answered the cell's job. `flagged` says whether
 * start_marks_withdraw() was called for it. */
void start_marks_return_cell(struct start_marks *m, uint32_t cell, bool flagged);
/* Whether the process has marked the job as started. In doubt, it has. */
bool start_marks_is_started(const struct start_marks *m, uint32_t cell, const char *token);
/* Returns true if the process has not started the job, and now never will. */
bool start_marks_withdraw(const struct start_marks *m, uint32_t cell, const char *token);

#endif
