/* offline.h: what musterd can do with its data instead of serving it. */
#ifndef BROKER_RUN_OFFLINE_H
#define BROKER_RUN_OFFLINE_H

struct config;

/* Each prints its results to standard output, errors to standard error, and progress to a terminal.
 * Returns the exit status: 0; EXIT_STORE: it cannot be read or written; EXIT_USAGE: there is
 * nothing to check, or the target is in use; EXIT_DATA: damaged, in use or newer. */
int offline_verify(const char *data);
int offline_compact(const char *data);
int offline_salvage(const struct config *c);
/* Into the data directory, or into the database of `store`. */
int offline_restore(const struct config *config);

/* Prepares the database for this version. */
int offline_migrate(const char *address);

#endif
