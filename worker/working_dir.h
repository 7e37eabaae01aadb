/* working_dir.h: what the worker logs about its working directory, to expose mistakes in a
 * deploy. */
#ifndef WORKER_WORKING_DIR_H
#define WORKER_WORKING_DIR_H

#include <stddef.h>

/* Writes a clause that names the directory by its real path. A worker that was started behind a
 * link, such as `current`, stays in the old release when the link moves. */
void working_dir_describe(char *out, size_t out_size);
/* Logs a line if the directory's muster.yaml has sections that only `muster up` applies. A file
 * that cannot be read is skipped. */
void working_dir_log_unapplied_sections(void);

#endif
