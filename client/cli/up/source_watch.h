/* source_watch.h: notices when source files below the current directory change, or files that the
 * application has loaded. */
#ifndef CLIENT_CLI_UP_SOURCE_WATCH_H
#define CLIENT_CLI_UP_SOURCE_WATCH_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#include "client/cli/up/imports.h"

/* Begins zeroed, but with fd -1 and the path of `imports.list`. */
struct source_watch {
    int fd;              /* call source_watch_look() when it is readable; -1: none */
    uint64_t due_ms;     /* and at this time */
    const char *trouble; /* for people; the caller clears it */
    bool begun;
    bool cut;          /* there are too many files */
    uint64_t sum;      /* of the names, sizes and times of all source files */
    int64_t newest_ns; /* the last change of any of them */
    char newest[PATH_MAX];
    struct imports imports;
};

/* Returns the name of something that has changed since the last call, or NULL. */
const char *source_watch_look(struct source_watch *w);
void source_watch_fini(struct source_watch *w);

#endif
