/* cmd_signal.c: sends a signal to a step of a job. */
#include <stdlib.h>

#include "client/cli/commands.h"
#include "client/cli/jobs/jobs.h"
#include "client/cli/submit/args_input.h"
#include "client/lib/reply_fields.h"
#include "proto/base/text/utf8.h"
#include "proto/model/step.h"

static int send_signal(const struct cli *cli, uint64_t id, const char *name, struct slice value)
{
    char text[MUSTER_ID_TEXT_BYTES], about[MUSTER_ID_TEXT_BYTES + 4];
    muster_reply_t *reply;
    int status = EXIT_DONE;
    muster_id_format(id, text);
    (void)snprintf(about, sizeof about, "job %s", text);
    int error =
        muster_signal(cli->client, id, name, value.data, value.len, cli_timeout_ms(cli), &reply);
    if (error == MUSTER_EGONE || error == MUSTER_ENOTFOUND)
        status = cli_error(cli, error, "%s: %s", about, jobs_error_text(error));
    else if (error)
        status = cli_reply_error(cli, error, reply, about);
    else if (cli->json)
        cli_print_json(reply_body(reply));
    else
        printf("%s %s the signal %s\n", text,
               field_bool(reply_body(reply), "duplicate", false) ? "already had" : "got", name);
    muster_reply_destroy(&reply);
    return status;
}

static int run_signal(struct cli *cli, const void *values, char **args, int count)
{
    const struct args_input input = {"signal", "the value", "true", count > 2 ? args[2] : NULL};
    uint64_t *ids = NULL;
    struct buf text, value;
    (void)values;
    buf_init(&text, ARGS_INPUT_MAX);
    buf_init(&value, ARGS_INPUT_MAX);
    int status = cli_ids(cli, "signal", args, 1, &ids);
    if (!status && !(utf8_is_text(slice_str(args[1])) && step_name_valid(slice_str(args[1]))))
        status = cli_usage(cli, "signal", "NAME must be valid UTF-8, " STEP_NAME_RULE);
    status = status ? status : args_input_read(cli, &input, &text);
    status = status ? status : args_input_convert(cli, &input, buf_slice(&text), &value);
    status = status ? status : cli_open(cli);
    status = status ? status : send_signal(cli, ids[0], args[1], buf_slice(&value));
    buf_fini(&text);
    buf_fini(&value);
    free(ids);
    return status;
}

const struct cli_command cmd_signal = {
    .min_args = 2,
    .max_args = 3,
    .run = run_signal,
    .surplus = "quote the JSON so that it is a single argument",
    .details = "The step that waits for NAME returns the value, even if it starts waiting\n"
               "later. A sleep called NAME is skipped. The value is JSON, @FILE, or - for\n"
               "standard input; the default is true. It is safe to repeat a signal with the\n"
               "same value.",
};
