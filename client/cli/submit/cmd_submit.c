/* cmd_submit.c: submit: its options, and which of its two forms to use. */
#include <assert.h>
#include <string.h>
#include <sys/stat.h>

#include "client/cli/commands.h"
#include "client/cli/submit/rerun_hint.h"
#include "client/cli/submit/submit.h"
#include "client/cli/term/table.h"
#include "client/input/idempotency_keys.h"
#include "proto/base/limits.h"
#include "proto/base/text/shell_word.h"
#include "proto/base/text/text.h"

#define ROW(name, kind, argument, help, field)                                                     \
    {                                                                                              \
        name, kind, argument, help, offsetof(struct submit_values, field), 0, 0                    \
    }

static const struct option_row rows[] = {
#define JOB_OPTION SUBMIT_OPTION_ROW
#include "proto/model/job_options.def"
    ROW("then", OPTION_NAME, "KIND",
        "with --file and --batch, run a job of this kind when all the others have completed", then),
    ROW("key-by", OPTION_TEXT, "RULE",
        "with --file, derive each line's key from its place or content (place)", key_by),
    ROW("wait", OPTION_FLAG, NULL,
        "wait for the job and print its result; with --file, wait for all jobs", wait),
    ROW("raw", OPTION_FLAG, NULL, "with --wait, print a text result without quotes or escapes",
        raw),
    ROW("file", OPTION_TEXT, "FILE", "file with one job per line, as JSON (- is standard input)",
        file),
    ROW("lines", OPTION_FLAG, NULL, "with --file, each line is plain text: the args of one job",
        lines),
    ROW("null", OPTION_FLAG, NULL, "like --lines, but separated by NUL, as from find -print0",
        null),
    ROW("ids", OPTION_FLAG, NULL, "with --file, print the job IDs in line order", ids),
    {0},
};

/* Returns NULL if the option was not given. */
static const char *text_of(const struct submit_values *v, enum job_option option)
{
    return v->flagged[option] ? "true" : v->asked[option];
}

struct new_job submit_job(const struct submit_values *v, const char *kind)
{
    struct new_job job = {.kind = kind, .options = job_options_none};
    char why[JOB_OPTION_WHY_SIZE];
    int error = 0;
    for (enum job_option i = 0; i < JOB_OPTIONS; i++)
        if (text_of(v, i))
            error |= job_option_set(&job.options, i, text_of(v, i), why);
    assert(!error);
    return job;
}

bool submit_by_content(const struct submit_values *v)
{
    return v->key_by && strcmp(v->key_by, "content") == 0;
}

static int check_file_values(const struct cli *cli, const struct submit_values *v)
{
    if (v->key_by && !submit_by_content(v) && strcmp(v->key_by, "place") != 0)
        return cli_usage(cli, "submit", "--key-by must be place or content, not \"%s\"", v->key_by);
    if (v->key_by && !v->asked[JOB_OPTION_idempotency_key])
        return cli_usage(cli, "submit", "--key-by needs --idempotency-key");
    if (v->then && (!v->file || !v->asked[JOB_OPTION_batch]))
        return cli_usage(
            cli, "submit",
            "--then needs --file and --batch; to make any other job wait for a batch, use --after");
    if (!v->file && (v->key_by || v->ids))
        return cli_usage(cli, "submit", "--%s needs --file", v->ids ? "ids" : "key-by");
    return 0;
}

static int check_text_options(const struct cli *cli, const struct submit_values *v, bool has_kind)
{
    if (v->lines && v->null)
        return cli_usage(cli, "submit", "--lines cannot be combined with --null");
    if (submit_has_plain_lines(v) && (!v->file || !has_kind))
        return cli_usage(cli, "submit", "--%s needs a job kind and --file (- is standard input)",
                         v->null ? "null" : "lines");
    if (v->raw && v->file)
        return cli_usage(cli, "submit",
                         "--raw cannot be combined with --file; submit with --batch NAME "
                         "--keep-result, then run `muster batch results NAME --raw`");
    if (v->raw && (!v->wait || cli->json))
        return cli_usage(cli, "submit", "--raw needs --wait, and cannot be combined with --json");
    return 0;
}

/* Maximum length of --idempotency-key, to which lines add something. */
static size_t key_room(const struct submit_values *v)
{
    if (!v->file)
        return KEY_MAX_BYTES;
    return KEY_MAX_BYTES -
           (submit_by_content(v) ? IDEMPOTENCY_KEY_CONTENT_BYTES : IDEMPOTENCY_KEY_PLACE_BYTES);
}

static int refuse_option(const struct cli *cli, const char *command, enum job_option option,
                         const char *text, const char *why)
{
    char word[SHELL_WORD_BYTES];
    bool words = option == JOB_OPTION_at && !strstr(why, "write it"); /* "tomorrow", or 13:00 */
    return cli_usage(cli, command, "--%s: %s%s%s%s", rows[option].name, why,
                     words ? "; try --at \"$(date -Is -d " : "",
                     words ? shell_word_quote(text, word) : "", words ? ")\"" : "");
}

/* Reports options that are valid but do not do what people may expect. */
static void warn(const struct cli *cli, const struct submit_values *v)
{
    if (cli->timeout.given && !v->wait && !v->asked[JOB_OPTION_run_timeout])
        cli_note(cli, "--timeout limits only how long to wait for the broker; for the job's time "
                      "limit, use --run-timeout");
}

int submit_check_options(const struct cli *cli, const char *command, const struct submit_values *v)
{
    struct job_options options = job_options_none;
    char why[JOB_OPTION_WHY_SIZE];
    for (enum job_option i = 0; i < JOB_OPTIONS; i++)
        if (text_of(v, i) && job_option_set(&options, i, text_of(v, i), why))
            return refuse_option(cli, command, i, text_of(v, i), why);
    return 0;
}

static int check_values(const struct cli *cli, const struct submit_values *v)
{
    char why[JOB_OPTIONS_CONFLICT_SIZE];
    int status = submit_check_options(cli, "submit", v);
    if (status)
        return status;
    struct job_options options = submit_job(v, NULL).options;
    bool is_final = !v->file || submit_has_plain_lines(v); /* JSON lines may add options */
    if (is_final && job_options_check_conflicts(&options, true, why))
        return cli_usage(cli, "submit", "%s", why);
    const char *key = v->asked[JOB_OPTION_idempotency_key];
    if (key && strlen(key) > key_room(v))
        return cli_usage(cli, "submit",
                         "--idempotency-key must be at most %zu bytes when used with --file",
                         key_room(v));
    warn(cli, v);
    return check_file_values(cli, v);
}

/* Handlers may be in the same directory, with the names of kinds. */
static bool is_file_of_jobs(const char *word)
{
    struct stat about;
    return stat(word, &about) == 0 && S_ISREG(about.st_mode) && !(about.st_mode & 0111);
}

static void suggest_name_as_args(const struct cli *cli, const char *name)
{
    char word[SHELL_WORD_BYTES], again[RERUN_HINT_BYTES];
    json_t *string = json_string(name); /* NULL if the name is not UTF-8 */
    char *args = string ? table_json(string) : NULL;
    if (args) {
        rerun_hint_with_replaced_word(cli, name, shell_word_quote(args, word), again);
        cli_remark(cli, "to submit the file's name rather than its lines, run: %s", again);
    }
    free(args);
    json_decref(string);
}

/* "submit rows.ndjson" submits a job of that kind, which nobody handles. As ARGS, it is refused. */
static void tell_file(const struct cli *cli, char **args, int count, int status)
{
    char word[SHELL_WORD_BYTES], option[SHELL_WORD_BYTES + 8], again[RERUN_HINT_BYTES];
    const char *last = args[count - 1];
    if ((count > 1 && status != EXIT_USAGE) || !is_file_of_jobs(last))
        return;
    (void)snprintf(option, sizeof option, "--file %s", shell_word_quote(last, word));
    rerun_hint_with_replaced_word(cli, last, option, again);
    cli_remark(cli, "%s is a file; did you mean: %s", last, again);
    if (count > 1)
        suggest_name_as_args(cli, last);
}

static int submit(struct cli *cli, const struct submit_values *v, char **args, int count)
{
    int status = check_text_options(cli, v, count > 0);
    status = status ? status : check_values(cli, v);
    if (status)
        return status;
    if (count > 0 && !name_valid(slice_str(args[0])))
        return cli_usage(cli, "submit", "invalid kind \"%s\": use " NAME_RULE, args[0]);
    if (v->file && count > 1)
        return cli_usage(cli, "submit", "ARGS cannot be combined with --file");
    if (v->file)
        return submit_file(cli, v, count ? args[0] : NULL);
    if (count == 0)
        return cli_usage(cli, "submit", "specify a job kind or --file");
    return submit_single(cli, v, args, count);
}

static int run_submit(struct cli *cli, const void *values, char **args, int count)
{
    const struct submit_values *v = values;
    int status = submit(cli, v, args, count);
    bool handled = v->wait && status == EXIT_DONE;
    if (count > 0 && !v->file && !handled)
        tell_file(cli, args, count, status);
    return status;
}

const struct cli_command cmd_submit = {
    .rows = rows,
    .values_size = sizeof(struct submit_values),
    .max_args = 2,
    .run = run_submit,
    .surplus = "ARGS must be a single argument; put it in single quotes: '{\"to\": \"Ada\"}'",
    .details =
        "ARGS is any JSON value, - for standard input, or @FILE. The default is {}. The command\n"
        "prints the job's ID. With --wait, it prints the result instead, and exits with 1 if the\n"
        "job did not complete.\n\n"
        "--file reads one JSON object per line, with the keys kind and args. A line can also set\n"
        "options, such as max_attempts for --max-attempts, group_key for --group and unique_key\n"
        "for --unique. Command-line options apply to lines that do not set them. If some lines\n"
        "are invalid, the command reports them, submits the rest and exits with 1. With\n"
        "--idempotency-key, you can repeat the command to submit only the missing jobs.\n\n"
        "With --lines or --null, the file is a plain list, such as file names. Each entry becomes\n"
        "the args of one job, which a worker's command can read from $MUSTER_ARG.\n\n"
        "Set an option to none to use the built-in default instead of the kind's or queue's.",
};
