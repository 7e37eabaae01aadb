/* pipes.h: the worker's side of a command's streams, for single jobs (exec.c) and processes that
 * stay (serve_child.c). */
#ifndef WORKER_PROCESS_PIPES_H
#define WORKER_PROCESS_PIPES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define INPUT_MAX  (64u << 20) /* the maximum size of a job as JSON */
#define PIPE_CHUNK 16384u      /* bytes per read */
#define OTHER_FDS  20u         /* descriptors of the worker itself */

/* Returns about how many descriptors a slot needs if the worker has `served` commands of
 * --serve. */
unsigned fds_per_slot(size_t served);

/* Creates a pipe with one end for us, which does not block, and one for the command. Returns false
 * and sets errno on failure. */
bool make_child_pipe(int *ours, int *theirs, bool we_write);
/* Closes the descriptor if it is open, and sets it to -1. */
void close_fd(int *fd);
/* Returns the timeout for poll() until `due_ms`, or -1 if that is UINT64_MAX. */
int poll_timeout_ms(uint64_t due_ms, uint64_t now_ms);

#endif
