/* queues_file.h: stores the history on disk, so that a restart or kill loses at most one step.
 * Each row and column has a fixed position and a checksum, so the file has a maximum size, and
 * incomplete writes are ignored. */
#ifndef CLIENT_WEB_HISTORY_QUEUES_FILE_H
#define CLIENT_WEB_HISTORY_QUEUES_FILE_H

#include "client/web/history/queues.h"

struct queue_history_file {
    char *path;         /* NULL: there is no file, or it failed */
    int fd;             /* -1: another process still uses it */
    bool warned_locked; /* the log says that another process uses it */
    bool failing;       /* it cannot be written, which was logged */
};

/* Uses DIR/NAME, and creates a missing directory. Errors are logged, and the history is then
 * only in memory. */
void queue_history_file_init(struct queue_history_file *f, const char *dir, const char *name);
void queue_history_file_fini(struct queue_history_file *f);
/* Locks the file and loads the history from it. Returns false if another process uses it: try again
 * later, and take no samples until then. */
bool queue_history_file_load(struct queue_history_file *f,
                             struct queue_history *h) MUSTER_MUSTCHECK;
/* Writes the changes of the last sample. */
void queue_history_file_write_changes(struct queue_history_file *f, struct queue_history *h);

#endif
