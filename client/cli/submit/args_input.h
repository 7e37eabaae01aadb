/* args_input.h: the ARGS of a command line, or another value: JSON, "-" for standard input, or
 * @FILE. */
#ifndef CLIENT_CLI_SUBMIT_ARGS_INPUT_H
#define CLIENT_CLI_SUBMIT_ARGS_INPUT_H

#include "client/cli/cli.h"
#include "proto/base/buf.h"

/* Above any sensible limit; the broker's own is checked later. */
#define ARGS_INPUT_MAX ((size_t)64 << 20)

struct args_input {
    const char *command, *title; /* for errors: "submit", "ARGS" */
    const char *absent;          /* the JSON to use without a word */
    const char *word;            /* as typed, or NULL */
};

/* Appends the JSON text. Returns 0, or the exit status after printing the error. */
int args_input_read(const struct cli *cli, const struct args_input *in, struct buf *text);
/* Appends that text as msgpack. Needs twenty times the text's memory. */
int args_input_convert(const struct cli *cli, const struct args_input *in, struct slice text,
                       struct buf *out);

#endif
