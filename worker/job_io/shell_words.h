/* shell_words.h: splits a command into words, well enough to find the files that it names. Unlike
 * wordexp(), it accepts pipes and lists, and never starts a process. */
#ifndef WORKER_JOB_IO_SHELL_WORDS_H
#define WORKER_JOB_IO_SHELL_WORDS_H

#include <limits.h>
#include <stdbool.h>

#include "proto/base/slice.h"

#define SHELL_NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"

/* To begin, set `rest` to the command, and `kind`. */
struct shell_words {
    const char *rest;
    struct slice kind;        /* the value of MUSTER_KIND */
    char word[PATH_MAX];      /* without quotes; a variable of unknown value keeps its `$` */
    char directory[PATH_MAX]; /* where `cd` has led so far, with a final slash; empty at first */
};

/* Reads the next word. Skips operators, redirections, comments and `cd DIRECTORY`. */
bool shell_words_next(struct shell_words *w);
/* Writes the path of the file that the word names, as seen from the worker's directory. */
void shell_words_get_path(const struct shell_words *w, char ret[PATH_MAX]);

#endif
