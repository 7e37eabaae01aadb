/* working_dir.h: what the worker logs about its working directory, to expose mistakes in a
 * deploy. */
#ifndef WORKER_WORKING_DIR_H
#define WORKER_WORKING_DIR_H

/* Logs the directory's real path for a reload. A worker that was started behind a
 * link, such as `current`, stays in the old release when the link moves. */
void working_dir_log_path(void);
/* Logs a line if the directory's muster.yaml has sections that only `muster up` applies. A file
 * that cannot be read is skipped. */
void working_dir_log_unapplied_sections(void);

#endif
