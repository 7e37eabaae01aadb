/* imports.h: the files that an application says it has loaded, wherever they are. It appends their
 * paths to the file that MUSTER_DEV_SOURCES names (proto/CHANNEL.md). */
#ifndef CLIENT_CLI_UP_IMPORTS_H
#define CLIENT_CLI_UP_IMPORTS_H

#include <jansson.h>
#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

/* Initialize it with zeros, and set `list`. */
struct imports {
    char list[PATH_MAX]; /* the path of the file that lists the imports */
    long offset;         /* how much of the list has been read */
    json_t *files;       /* {path: [hashes of its file_stamp and of its content]} */
    bool unwatched;      /* inotify cannot watch some file, so the caller must poll */
    json_t *names;       /* {the last part of each path, and of missing folders: null} */
};

/* Empties the list, or creates it. The files that were read from it stay known. */
void imports_truncate_list_file(struct imports *im);
/* Reads what was added to the list, and has the inotify instance `notify_fd` (-1: none) report
 * `events` for the files' folders. Returns the path of a file that has changed since the last call,
 * valid until imports_fini(), or NULL. */
const char *imports_find_changed_file(struct imports *im, int notify_fd, uint32_t events);
/* Whether one of the files has this name, in any folder. */
bool imports_have_watched_basename(const struct imports *im, const char *name);
void imports_fini(struct imports *im);

#endif
