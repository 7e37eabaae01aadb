/* file_watch.h: detects a changed file, whether it was overwritten, replaced, or is behind a
 * symbolic link that was switched (as in Kubernetes). It is checked regularly, which works on every
 * filesystem, unlike notifications. */
#ifndef CLIENT_SCHEDULER_FILE_WATCH_H
#define CLIENT_SCHEDULER_FILE_WATCH_H

#include "proto/base/os/file_stamp.h"

#define FILE_WATCH_LOOK_MS 250 /* interval of the checks */

struct file_watch {
    const char *path; /* borrowed */
    struct file_stamp stamp;
    uint64_t hash;  /* of the known content */
    bool there;     /* the content could be read */
    bool unsettled; /* it changed at the last check, so it may still be being written */
};

/* Remembers the current content. Call this before reading the file, so that no change is missed. */
void file_watch_begin(struct file_watch *w, const char *path);
/* Whether it has new content (or has disappeared or returned), and did not change since the
 * previous check. Then this becomes the known content. */
bool file_watch_look(struct file_watch *w);

#endif
