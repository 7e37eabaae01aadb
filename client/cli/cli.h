/* cli.h: a run of the program: the global options, the connection, and how results and errors are
 * printed. */
#ifndef CLIENT_CLI_CLI_H
#define CLIENT_CLI_CLI_H

#include <jansson.h>
#include <stdio.h>

#include "client/cli/options.h"
#include "client/lib/reply.h"
#include "client/lib/timeouts/deadline.h"
#include "muster/client.h"
#include "proto/base/buf.h"
#include "proto/base/err.h"
#include "proto/conn/curve.h"

/* Exit status, as in the manual. */
enum cli_exit {
    EXIT_DONE = 0,
    EXIT_JOBS = 1, /* a job is parked, cancelled or expired, lines were refused, or the
                      broker is not healthy */
    EXIT_USAGE = 2,
    EXIT_NOT_FOUND = 3,
    EXIT_NO_BROKER = 4,
    EXIT_REFUSED = 5,
    EXIT_TIMEOUT = 6
};

struct cli {
    const char *broker, *key, *server_key;
    bool broker_typed;        /* `broker` comes from --broker */
    const char *broker_of_up; /* of the only `muster up` here; "": it stands by; NULL: none */
    /* the current project's directory, if `broker` may be another project's; or NULL */
    const char *project_to_stay_in;
    bool secured; /* keys are used; known after cli_open() or cli_curve() */
    bool json, no_color, version, help;
    struct option_number timeout;
    uint64_t wait_begun_ms; /* when the first of several waits that share --timeout began, or 0 */
    bool terminal;          /* stdout is one */
    bool colour;
    muster_client_t *client; /* opened by cli_open() */
    char **typed;            /* the command line */
    int typed_count;
};

/* A command in the table of commands.def. */
struct cli_command {
    const struct option_row *rows; /* NULL: none */
    size_t values_size;            /* of the struct that the rows fill in */
    int min_args, max_args;        /* words besides options; max -1: any number */
    bool of_all;                   /* reads or changes something at all brokers */
    bool finds_up;                 /* changes no jobs and ends soon, so it may use broker_of_up */
    bool changes_by_filter;        /* dropping a repeated filter would change the wrong jobs */
    bool raw;                      /* the following words are for another program */
    const char *surplus;           /* what to do if there are more words, or NULL */
    const char *details;           /* more text for --help, or NULL */
    int (*run)(struct cli *cli, const void *values, char **args, int count);
};

extern const struct option_row cli_global_rows[];

/* Prints text from others. Control characters, which might affect the terminal, become "?", except
 * those in `kept`. */
void cli_put(FILE *out, const char *text, const char *kept);
/* Prints an error to standard error, as text or JSON, and returns its exit status. */
int cli_error(const struct cli *cli, int error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The same with a code as text. */
int cli_error_code(const struct cli *cli, int status, const char *code, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Prints information to standard error that matters although there is no error: as text, or as
 * {"note": TEXT}. */
void cli_remark(const struct cli *cli, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Prints a note to standard error, but only on a terminal, and not with --json. */
void cli_note(const struct cli *cli, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Reports an error on the command line, and mentions the command's help. */
int cli_usage(const struct cli *cli, const char *command, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
enum cli_exit cli_exit_of(int error);

/* Reads the keys for this run, if cli->secured is true afterwards. Returns 0 or the exit status. */
int cli_curve(struct cli *cli, struct curve_client *ret);
/* Fails if cli->broker may be another project's. Returns 0, or the exit status after printing the
 * error. */
int cli_check_project(const struct cli *cli);
/* Opens cli->client. Returns 0, or the exit status after printing the error. */
int cli_open(struct cli *cli);
/* The same for a command that concerns one broker: if there are several, refuses. */
int cli_open_one(struct cli *cli, const char *command);
/* The same with the command's own options, whose brokers are cli->broker. */
int cli_open_with(struct cli *cli, const struct muster_client_options *given);
/* Returns the time limit for an answer: --timeout, otherwise MUSTER_DEFAULT_TIMEOUT. That is not a
 * duration, so use client_until() to calculate with it. */
uint64_t cli_timeout_ms(const struct cli *cli);
/* Returns when to give up on submitted jobs, if none was acknowledged after `since_ms`. Without
 * --timeout, that time moves while they are being transferred. */
uint64_t cli_ack_deadline(const struct cli *cli, uint64_t since_ms);
/* Returns what is left of --timeout, otherwise no limit: for commands that wait for jobs. */
uint64_t cli_wait_ms(const struct cli *cli);
/* The preview for a command that does not print the args, results or checkpoints of jobs. Cutting
 * even smaller values would save nothing. */
#define CLI_SHORT_PREVIEW 64
/* Returns the preview for commands that print the values of jobs only with --json, which needs them
 * whole. */
uint32_t cli_list_preview(const struct cli *cli);
/* Like muster_get(), but with CLI_SHORT_PREVIEW. */
int cli_get_previews(const struct cli *cli, const uint64_t *ids, size_t count, uint64_t timeout_ms,
                     muster_reply_t **ret_reply);
/* Reports the error of a request, with the broker's own message if there is one. */
int cli_reply_error(const struct cli *cli, int error, const muster_reply_t *reply,
                    const char *about);
/* Writes "cannot reach the broker at ENDPOINT", or that the broker there is unavailable. */
#define CLI_ABSENCE_BYTES 320
void cli_put_absence(const struct cli *cli, const char *endpoint, char ret[CLI_ABSENCE_BYTES]);
/* Reports an answer that is not understood. Returns the exit status. */
int cli_unreadable(const struct cli *cli);

/* With several brokers, reports which ones do not answer, so that their part is missing. */
void cli_tell_absent(const struct cli *cli);
/* Reports brokers that the IDs of their jobs do not distinguish. */
void cli_tell_alike(const struct cli *cli);
/* Reports a list of brokers that does not begin with shard 0, once, as soon as that is known. */
void cli_warn_of_list(const struct cli *cli, uint64_t wait_ms);
/* Reports whose answer this is; NULL: there is only one broker. */
void cli_tell_one(const struct cli *cli, const char *endpoint);

/* One msgpack value as a line of JSON on stdout. A terminal gets all control characters escaped. */
void cli_print_json(struct slice value);
/* The same without the end of the line. */
void cli_print_json_raw(struct slice value);
/* Prints a result for --raw: a string without quotes or escapes, nothing for null, and any other
 * value as JSON. Only a terminal gets "?" for control characters. */
void cli_print_raw_result(const struct cli *cli, struct slice result);
/* Call after printing a job's result. Returns 0, or the exit status if the worker has cut it. */
int cli_check_result(const struct cli *cli, uint64_t id, struct slice result);
/* Prints a tree as a line of JSON, and takes the reference to it. */
void cli_print_tree(FILE *out, json_t *tree);

/* Converts the words to IDs; the caller frees *ret_ids. Returns 0 or the exit status. */
int cli_ids(const struct cli *cli, const char *command, char **words, int count,
            uint64_t **ret_ids);

/* Returns the ANSI code for a color if colors are used, otherwise "". */
const char *cli_colour(const struct cli *cli, const char *name);

#endif
