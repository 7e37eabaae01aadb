/* file.h: a whole file as bytes. */
#ifndef PROTO_BASE_OS_FILE_H
#define PROTO_BASE_OS_FILE_H

#include <limits.h>
#include <sys/types.h>

#include "proto/base/buf.h"
#include "proto/base/err.h"

#define GITIGNORE_FILE ".gitignore"

/* Appends all that is still to be read from `fd`. 0; MUSTER_EIO: errno says why; MUSTER_ETOOBIG:
 * more than fits into out->max; MUSTER_ENOMEM. */
int file_read_all(int fd, struct buf *out) MUSTER_MUSTCHECK;
/* The same for a whole file. */
int file_read(const char *path, struct buf *out) MUSTER_MUSTCHECK;
/* Reads the start of a regular file into `ret`, and adds a NUL. Returns the length, or -1. It does
 * not open a pipe or a device, since that could block, or disturb another program. */
ssize_t file_read_start(const char *path, char *ret, size_t ret_size) MUSTER_MUSTCHECK;
/* Writes PATH.new and renames it, so that readers see the old content or the new. `durable` syncs
 * the content, but not the rename. Returns false, with errno set, if it fails. */
bool file_replace(const char *path, const struct buf *content, bool durable) MUSTER_MUSTCHECK;
/* These are for a file that holds one value. They return false, with errno set, if they fail. The
 * value is read without the final newline, and is cut to fit. It is written durably. */
bool file_read_line(const char *path, char *ret, size_t ret_size) MUSTER_MUSTCHECK;
bool file_replace_with_line(const char *path, const char *line) MUSTER_MUSTCHECK;
/* Whether both paths exist, and lead to the same file or directory. */
bool file_is_same(const char *path, const char *other);
/* Like mkdir() with mode 0700. A new directory gets a GITIGNORE_FILE, so that nobody commits jobs
 * or tokens by accident. An existing one gets none, since it may hold the user's own files. */
int file_make_data_directory(const char *path) MUSTER_MUSTCHECK;
/* Makes a path from the running program's folder and `name`. Returns false if the folder is unknown
 * or the path too long. */
bool file_beside_program(const char *name, char ret[PATH_MAX]) MUSTER_MUSTCHECK;
/* If another user owns the file, appends that user to `why`, with the command
 * that gives `directory` to ours. */
void file_name_other_owner(const char *path, const char *directory, char *why, size_t why_size);
/* Why one of these failed, for people; before anything else changes errno. */
const char *file_error_text(int error);

#endif
