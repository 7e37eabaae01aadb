/* access_file.h: a text file that says who may do what, one entry per line: the broker's keys, the
 * tokens of muster web. Whatever an editor did to the file, it is either read correctly or refused
 * with a reason. */
#ifndef PROTO_SETTINGS_ACCESS_FILE_H
#define PROTO_SETTINGS_ACCESS_FILE_H

#include "proto/base/buf.h"
#include "proto/base/err.h"
#include "proto/model/access.h"

#define PATTERNS_MAX 256

struct access_file {
    const char *path;
    uint32_t line; /* number of the line read last */
    struct buf text;
    struct slice rest;
    char *why; /* the error, with file and line */
    size_t why_size;
};

struct patterns {
    struct slice each[PATTERNS_MAX]; /* borrowed from the file */
    uint32_t count;
};

/* Reads a file of up to 64 MiB. Returns MUSTER_EINVAL, MUSTER_EIO or MUSTER_ENOMEM with `why`. Call
 * access_file_wipe_and_free() in any case. */
int access_file_load(struct access_file *f, const char *path, char *why,
                     size_t why_size) MUSTER_MUSTCHECK;
/* Wipes and frees the text. */
void access_file_wipe_and_free(struct access_file *f);

/* Returns the next line that has a word; false at the end, and after an error, which is in
 * *ret_error. */
bool access_file_next_line(struct access_file *f, struct slice *ret_line, int *ret_error);
/* Writes the error to `why`, with the file and line before it. Returns MUSTER_EINVAL. */
int access_file_refuse(struct access_file *f, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Returns the index of the word among the `count` roles, or MUSTER_EINVAL, which is negative, with
 * `why`. */
int access_parse_role_index(struct slice word, const char *const *roles, size_t count, char *why,
                            size_t why_size) MUSTER_MUSTCHECK;
/* Like access_parse_role_index(), with the file and line in the error. */
int access_file_parse_role_index(struct access_file *f, struct slice word, const char *const *roles,
                                 size_t count) MUSTER_MUSTCHECK;
/* Adds a pattern for names of a `thing`, such as "queue", if it is valid. */
int access_file_add_pattern(struct access_file *f, const char *thing, struct slice word,
                            struct patterns *to) MUSTER_MUSTCHECK;
/* Returns MUSTER_EINVAL if the file does not end with a newline. It may then have been cut off,
 * which could lock people out or give somebody more queues. Call this after the last line,
 * unless there was no entry: nothing may keep the last one from being revoked. */
int access_file_check_final_newline(struct access_file *f) MUSTER_MUSTCHECK;

#endif
