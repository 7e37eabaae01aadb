/* args_input.h: the ARGS of a command line: JSON, "-" for standard input, or @FILE. */
#ifndef CLIENT_CLI_SUBMIT_ARGS_INPUT_H
#define CLIENT_CLI_SUBMIT_ARGS_INPUT_H

#include "client/cli/cli.h"
#include "proto/base/buf.h"

/* Above any sensible limit; the broker's own is checked later. */
#define ARGS_INPUT_MAX ((size_t)64 << 20)

/* Appends their JSON text. NULL means {}. Returns 0, or the exit status after printing the
 * error. */
int args_input_read(const struct cli *cli, const char *word, struct buf *text);
/* Appends the text as msgpack; `word` identifies it in errors. Needs twenty times the text's
 * memory. */
int args_input_convert(const struct cli *cli, const char *word, struct slice text, struct buf *out);

#endif
