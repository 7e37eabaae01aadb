/* file_format.h: the formats of `submit --file`: jobs as JSON lines, or a plain list of args with
 * --lines or --null. */
#ifndef CLIENT_CLI_SUBMIT_FILE_FORMAT_H
#define CLIENT_CLI_SUBMIT_FILE_FORMAT_H

#include "client/cli/submit/submit.h"
#include "client/input/lines.h"
#include "client/input/ndjson.h"

/* Refuses the whole file if its beginning has another format. `kind` may be NULL. Returns 0 or the
 * exit status. */
int file_format_check(const struct cli *cli, const struct submit_values *v, const char *kind,
                      struct lines *lines);
/* Removes what the format ignores from a line. Returns false if the line is to be skipped. */
bool file_format_trim_line(const struct submit_values *v, struct slice *line);
/* Reads a line into ret->job. Returns 0, or an error with the reason in `why`. */
int file_format_parse_line(const struct submit_values *v, struct slice line,
                           const struct new_job *defaults, struct ndjson_line *ret, char *why,
                           size_t why_size);
/* For a line that was refused as JSON, returns "--lines" or "--null" if it looks like part of a
 * plain list, otherwise NULL. */
const char *file_format_guess_flag(const struct submit_values *v, struct slice line);

#endif
