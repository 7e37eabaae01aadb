/* pipes.h: the worker's side of a command's streams, for single jobs (exec.c) and processes that
 * stay (serve_child.c). */
#ifndef WORKER_PROCESS_PIPES_H
#define WORKER_PROCESS_PIPES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define INPUT_MAX  (64u << 20) /* a job as JSON */
#define PIPE_CHUNK 16384u      /* read at once */
#define OTHER_FDS  20u         /* descriptors of the worker itself */

/* About how many descriptors a slot needs, with this many different commands of --serve. */
unsigned slot_fds(size_t served);

/* Creates a pipe with one end for us, which does not block, and one for the command. False: errno
 * says why. */
bool make_pipe(int *ours, int *theirs, bool we_write);
/* Closes it if it is open; -1 from then on. */
void close_fd(int *fd);
/* For poll(): time until `due_ms`; UINT64_MAX means never. */
int wait_ms(uint64_t due_ms, uint64_t now_ms);

#endif
