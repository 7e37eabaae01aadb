/* source_watch.h: notices when source files below the current directory change, or files that the
 * application has loaded. */
#ifndef CLIENT_CLI_UP_SOURCE_WATCH_H
#define CLIENT_CLI_UP_SOURCE_WATCH_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#include "client/cli/up/imports.h"

/* Initialize it with zeros, but set `fd` to -1, and `imports.list`. */
struct source_watch {
    int fd;              /* call source_watch_poll() when this is readable; -1 without inotify */
    uint64_t due_ms;     /* also call source_watch_poll() at this time */
    const char *warning; /* a message for the user, or NULL; the caller clears it */
    bool begun;
    bool cut;          /* there are too many files */
    uint64_t sum;      /* a checksum of the names, sizes and times of all source files */
    int64_t newest_ns; /* when a source file last changed */
    char newest[PATH_MAX];
    struct imports imports;
};

/* Returns the name of something that has changed since the last call, or NULL. */
const char *source_watch_poll(struct source_watch *w);
void source_watch_fini(struct source_watch *w);

#endif
