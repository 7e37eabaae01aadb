/* cmd_import.c: the command `import`: its options, the order of its steps, and the summary. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/commands.h"
#include "client/cli/import/import.h"
#include "client/cli/interrupt.h"
#include "client/cli/jobs/job_batch_wait.h"
#include "client/cli/submit/bulk_timeout.h"
#include "proto/base/os/clock.h"
#include "proto/model/expiry.h"

#define ROW(name, kind, argument, help, field, ...)                                                \
    {                                                                                              \
        name, kind, argument, help, offsetof(struct import_values, field), __VA_ARGS__             \
    }

static const struct option_row rows[] = {
    ROW("kind", OPTION_NAME, "KIND", "kind of job to submit", kind, 0, 0),
    ROW("rows", OPTION_COUNT, "N", "maximum number of rows per job (1000)", rows, 1, UINT32_MAX),
    ROW("each", OPTION_FLAG, NULL, "submit one job per row, with the row as its args", each, 0, 0),
    ROW("then", OPTION_NAME, "KIND", "run a job of this kind when all the others have completed",
        submit.then, 0, 0),
    ROW("wait", OPTION_FLAG, NULL, "wait for the jobs and --then, and collect rejected rows",
        submit.wait, 0, 0),
    ROW("again", OPTION_FLAG, NULL, "repeat an import under a new name", again, 0, 0),
    ROW("dry-run", OPTION_FLAG, NULL, "print the jobs instead of submitting them; needs no broker",
        dry_run, 0, 0),
    ROW("max-rejected", OPTION_COUNT, "N", "set aside up to N invalid rows instead of stopping (0)",
        max_rejected, 0, UINT64_MAX),
    ROW("rejected", OPTION_TEXT, "FILE",
        "file for rejected rows (the input's name plus .rejected.csv)", rejected, 0, 0),
    ROW("delimiter", OPTION_TEXT, "CHARACTER", "column separator: a character, tab or none",
        delimiter, 0, 0),
    ROW("quoting", OPTION_TEXT, "on|off", "whether quotes enclose fields or are plain text",
        quoting, 0, 0),
    ROW("encoding", OPTION_TEXT, "ENCODING", "the file's encoding or code page (UTF-8)", encoding,
        0, 0),
    ROW("skip", OPTION_COUNT, "N", "number of lines to skip before the header", skip, 0,
        UINT32_MAX),
    ROW("columns", OPTION_TEXT, "COLUMN,...", "column names, for a file without a header", columns,
        0, 0),
#define JOB_OPTION SUBMIT_OPTION_ROW
#include "proto/model/job_options.def"
    {0},
};

/* Returns the character that --delimiter names, or 0 if the value is not valid. */
static char parse_delimiter(const char *text)
{
    if (strcasecmp(text, "tab") == 0 || strcmp(text, "\\t") == 0)
        return '\t';
    if (strcasecmp(text, "none") == 0)
        return CSV_NO_DELIMITER;
    bool good = strlen(text) == 1 && (uint8_t)*text < 0x80 && !strchr("\"\r\n", *text);
    return good ? *text : '\0';
}

static enum quoting parse_quoting(const char *text)
{
    bool on = text && strcmp(text, "on") == 0, off = text && strcmp(text, "off") == 0;
    return on ? QUOTING_ON : off ? QUOTING_OFF : QUOTING_UNKNOWN;
}

/* The broker would refuse these jobs, but --dry-run does not ask it. */
static int check_expiry(const struct import *im)
{
    const struct job_value *values = im->job.options.values;
    uint64_t at_ms = values[JOB_OPTION_at].number, now_ms = clock_wall_ms();
    uint64_t due_in_ms = at_ms > now_ms ? at_ms - now_ms : values[JOB_OPTION_delay].number;
    char why[EXPIRY_WHY_SIZE];
    if (expiry_check(values[JOB_OPTION_expires_in].number, due_in_ms, at_ms ? "at" : "delay", why))
        return cli_usage(im->cli, "import", "%s", why);
    return 0;
}

static int check_and_apply_options(struct import *im)
{
    const struct import_values *v = im->values;
    char why[JOB_OPTIONS_CONFLICT_SIZE];
    const char *wrong =
        !v->kind                       ? "import needs --kind KIND"
        : v->each && v->rows.given     ? "--each cannot be combined with --rows"
        : v->dry_run && v->submit.wait ? "--dry-run cannot be combined with --wait"
        : v->delimiter && !parse_delimiter(v->delimiter)
            ? "--delimiter must be tab, none, or a single ASCII character other than a quote"
        : v->quoting && !parse_quoting(v->quoting) ? "--quoting must be on or off"
        : v->submit.asked[JOB_OPTION_idempotency_key] || v->submit.asked[JOB_OPTION_unique_key]
            ? "import does not accept --idempotency-key or --unique; the batch already tracks "
              "which jobs were submitted"
            : NULL;
    if (wrong)
        return cli_usage(im->cli, "import", "%s", wrong);
    struct submit_values member = v->submit;
    if (!member.asked[JOB_OPTION_batch])
        member.asked[JOB_OPTION_batch] = "unnamed";
    int status = submit_check_options(im->cli, "import", &member);
    if (status)
        return status;
    im->job = submit_job(&member, v->kind);
    im->reading =
        (struct rows_options){.encoding = v->encoding,
                              .columns = v->columns,
                              .delimiter = v->delimiter ? parse_delimiter(v->delimiter) : '\0',
                              .quoting = parse_quoting(v->quoting),
                              .skips = v->skip.given,
                              .skip = v->skip.value};
    return job_options_check_conflicts(&im->job.options, true, why)
               ? cli_usage(im->cli, "import", "%s", why)
               : check_expiry(im);
}

/* Reads the input again from the offset `start`, or else its copy. */
static int reread_input(struct import *im, int fd, off_t start, uint32_t max_payload)
{
    FILE *copy = im->copy.file;
    if (copy && (fflush(copy) || ferror(copy)))
        return import_report_spool_error(im);
    fd = copy ? fileno(copy) : fd;
    if (lseek(fd, copy ? 0 : start, SEEK_SET) < 0)
        return cli_error(im->cli, MUSTER_EIO, "cannot read %s again: %s", im->name,
                         strerror(errno));
    im->rereading = true;
    int status = import_close_rejected(im);
    return status ? status : import_read_into_spool(im, fd, max_payload);
}

/* Reads the input under the broker's max-payload. Only then can its batch be found, which may turn
 * out to need another limit. */
static int read_input_for_broker(struct import *im, int fd)
{
    struct muster_broker_info broker;
    int status = cli_open(im->cli);
    if (status)
        return status;
    int error = bulk_await_broker(im->cli, &broker);
    if (error)
        return cli_reply_error(im->cli, error, NULL, "");
    off_t start = lseek(fd, 0, SEEK_CUR);
    if (start < 0 && !spool_open(&im->copy))
        return import_report_spool_error(im);

    const struct rows_options asked = im->reading;
    uint32_t max_payload = broker.max_payload;
    im->reading.copy = im->copy.file;
    status = import_read_into_spool(im, fd, max_payload);
    if (!status && im->jobs)
        status = import_choose_max_payload(im, &max_payload);
    if (status || max_payload == broker.max_payload)
        return status;
    im->reading = asked;
    return reread_input(im, fd, start, max_payload);
}

static const char *plural_suffix(uint64_t count)
{
    return count == 1 ? "" : "s";
}

/* With --dry-run, the summary goes to standard error, so that standard output has only the jobs. */
static void print_summary(const struct import *im)
{
    FILE *out = im->values->dry_run ? stderr : stdout;
    bool batch = im->jobs || im->values->submit.then;
    if (im->cli->json) {
        cli_print_tree(out, json_pack("{sIsIsIsIss?}", "rows", (json_int_t)im->rows, "jobs",
                                      (json_int_t)im->jobs, "duplicates",
                                      (json_int_t)im->duplicates, "rejected",
                                      (json_int_t)im->rejected, "batch", batch ? im->batch : NULL));
        return;
    }
    fprintf(out, "%" PRIu64 " row%s in %" PRIu64 " job%s", im->rows, plural_suffix(im->rows),
            im->jobs, plural_suffix(im->jobs));
    if (im->duplicates)
        fprintf(out, ", of which %" PRIu64 " had already been submitted", im->duplicates);
    fprintf(out, "%s%s\n", batch ? "; batch " : "", batch ? im->batch : "");
}

static int import_file(struct import *im, int fd)
{
    int status = im->values->dry_run ? import_read_into_spool(im, fd, MAX_PAYLOAD_DEFAULT)
                                     : read_input_for_broker(im, fd);
    spool_close(&im->copy);
    if (status)
        return status;
    import_name_batch(im, &im->slicing);
    if (!im->jobs && !im->values->submit.then)
        cli_remark(im->cli, "%s has no rows, so nothing was submitted", im->name);
    else
        status = im->values->dry_run ? import_print_jobs(im) : import_submit_jobs(im);
    if (status)
        return status;
    im->cli->wait_begun_ms = clock_ms();
    if (im->values->submit.wait && (im->jobs || im->values->submit.then)) {
        if (im->progress.shown) /* `muster wait` would not collect the rejected rows */
            interrupt_install_sigint_message("the batch was not cancelled; to keep waiting, rerun "
                                             "the import with --batch %s" HOW_TO_CANCEL,
                                             im->batch, im->batch);
        status = job_batch_wait(im->cli, im->batch, false);
        im->awaits_then = status == EXIT_DONE && im->values->submit.then;
        bool ended = status == EXIT_DONE || status == EXIT_JOBS;
        int collected = ended ? import_collect_rejected_rows(im, status == EXIT_DONE) : 0;
        status = status ? status : collected;
    }
    /* A repeated import without --wait does not learn which rows the handlers have rejected, so it
     * keeps the earlier file of those rows. */
    bool repeat = im->jobs && im->duplicates == im->jobs && !im->values->submit.wait;
    if (!im->rejected && !im->values->dry_run && !repeat &&
        (status == EXIT_DONE || status == EXIT_JOBS))
        import_delete_old_rejected(im);
    print_summary(im);
    return status;
}

static bool is_same_regular_file(const struct stat *file, const char *path)
{
    struct stat other;
    return S_ISREG(file->st_mode) && !stat(path, &other) && file->st_dev == other.st_dev &&
           file->st_ino == other.st_ino;
}

static int run_import(struct cli *cli, const void *values, char **args, int count)
{
    (void)count;
    const struct import_values *v = values;
    bool input = strcmp(args[0], "-") == 0;
    const char *path = input ? "stdin" : args[0];
    struct import im = {
        .cli = cli, .values = v, .name = input ? "standard input" : path, .path = path};
    int status = check_and_apply_options(&im);
    if (status)
        return status;
    int fd = input ? dup(STDIN_FILENO) : open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return cli_usage(cli, "import", "cannot read %s: %s", im.name, strerror(errno));
    (void)fstat(fd, &im.input); /* if this fails, the input counts as a pipe */
    (void)snprintf(im.rejected_path, sizeof im.rejected_path, "%s%s",
                   v->rejected ? v->rejected : path, v->rejected ? "" : ".rejected.csv");
    struct stat old;
    im.keeps_rejected = v->dry_run && !stat(im.rejected_path, &old) && old.st_size;
    status = is_same_regular_file(&im.input, im.rejected_path)
                 ? cli_usage(cli, "import", "--rejected would overwrite the input")
                 : import_file(&im, fd);
    (void)close(fd);
    spool_close(&im.args);
    spool_close(&im.texts);
    int closed = import_close_rejected(&im);
    if (im.rejected && !closed)
        cli_remark(cli, "%" PRIu64 " rejected row%s%s%s%s", im.rejected, plural_suffix(im.rejected),
                   im.keeps_rejected ? "; " : ": see ", im.rejected_path,
                   im.keeps_rejected ? " is from an earlier run and was kept" : "");
    status = status ? status : closed;
    (void)fflush(stdout);
    int then_status = im.awaits_then ? submit_await_then_job(cli, &v->submit, im.batch) : 0;
    return status ? status : then_status;
}

const struct cli_command cmd_import = {
    .rows = rows,
    .values_size = sizeof(struct import_values),
    .min_args = 1,
    .max_args = 1,
    .run = run_import,
    .surplus = "import takes a single FILE; specify the kind with --kind KIND",
    .details =
        "FILE is CSV, TSV, NDJSON or a JSON array, and may be gzipped; - is standard input. Each\n"
        "job receives a slice of the rows as its args, {\"rows\": [...], \"line\": N}, and the\n"
        "jobs form one batch. The whole file is checked first. As long as the batch is kept,\n"
        "repeating the command submits only the missing jobs.\n\n"
        "Unless you choose \"CSV UTF-8\", Excel saves CSV in the code page of the computer's "
        "region.\n"
        "A wrong code page garbles letters without an error, so check the rows with --dry-run.\n"
        "  WINDOWS-1252  Western Europe, the Americas   WINDOWS-1257  Baltic\n"
        "  WINDOWS-1250  Central Europe                 WINDOWS-1258  Vietnamese\n"
        "  WINDOWS-1251  Cyrillic                       GBK           Simplified Chinese\n"
        "  WINDOWS-1253  Greek                          BIG5          Traditional Chinese\n"
        "  WINDOWS-1254  Turkish                        CP949         Korean\n"
        "  WINDOWS-1255  Hebrew                         CP932         Japanese (not in static "
        "builds)\n"
        "  WINDOWS-1256  Arabic                         CP874         Thai (not in static builds)",
};
