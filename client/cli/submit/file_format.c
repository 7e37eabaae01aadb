/* file_format.c: turns the lines of a file into jobs, and says what to do with other files. */
#include "client/cli/submit/file_format.h"

#include "client/cli/submit/rerun_hint.h"
#include "client/input/format_hints.h"
#include "proto/base/text/shell_word.h"
#include "proto/base/text/utf8.h"
#include "proto/base/text/words.h"
#include "proto/wire/wire.h"

#define IMPORT_ADVICE "run the following with your other options: muster import %s --kind %s --each"

static bool contains_nul(struct slice text)
{
    return text.len && memchr(text.data, 0, text.len);
}

static const char *flag_for_list(struct slice text)
{
    return contains_nul(text) ? "--null" : "--lines";
}

static const char *file_name(const struct submit_values *v)
{
    return strcmp(v->file, "-") == 0 ? "standard input" : v->file;
}

static int refuse_file(const struct cli *cli, const struct submit_values *v, const char *what)
{
    return cli_error_code(cli, EXIT_JOBS, err_code(MUSTER_EINVAL), "%s is %s", file_name(v), what);
}

/* A list with another separator would be submitted as a single job. */
static int check_plain_lines(const struct cli *cli, const struct submit_values *v,
                             struct slice begin)
{
    if (contains_nul(begin))
        return refuse_file(cli, v, "separated by NUL bytes; use --null instead of --lines");
    if (text_contains(blanks_trim(begin), "\r") && !text_contains(begin, "\n"))
        return refuse_file(cli, v, "separated by carriage returns; convert it with tr '\\r' '\\n'");
    return 0;
}

static int check_json_lines(const struct cli *cli, const struct submit_values *v, const char *kind,
                            struct slice begin)
{
    char word[SHELL_WORD_BYTES], with_flag[SHELL_WORD_BYTES + 16], again[RERUN_HINT_BYTES];
    const char *what = format_hint_detect(begin), *file = shell_word_quote(v->file, word);
    if (!what)
        return 0;
    if (!format_hint_is_plain_text(begin))
        return cli_error_code(
            cli, EXIT_JOBS, err_code(MUSTER_EINVAL),
            "%s %s, but --file needs one job per line; to import rows of data, " IMPORT_ADVICE,
            file_name(v), what, file, kind ? kind : "KIND");
    (void)snprintf(with_flag, sizeof with_flag, "%s %s%s", file, flag_for_list(begin),
                   kind ? "" : " KIND");
    rerun_hint_with_replaced_word(cli, v->file, with_flag, again);
    return cli_error_code(cli, EXIT_JOBS, err_code(MUSTER_EINVAL),
                          "%s %s, but --file needs one job per line, as JSON\n"
                          "  for a plain list, such as file names, run: %s\n"
                          "  for CSV with a header, " IMPORT_ADVICE,
                          file_name(v), what, again, file, kind ? kind : "KIND");
}

int file_format_check(const struct cli *cli, const struct submit_values *v, const char *kind,
                      struct lines *lines)
{
    struct slice begin;
    if (v->null)
        return 0; /* any bytes are valid */
    int error = lines_ahead(lines, &begin);
    if (error == MUSTER_EINVAL)
        return refuse_file(cli, v, lines->other);
    if (error)
        return 0; /* the next read will report it */
    return v->lines ? check_plain_lines(cli, v, begin) : check_json_lines(cli, v, kind, begin);
}

bool file_format_trim_line(const struct submit_values *v, struct slice *line)
{
    if (v->null)
        return true;
    if (!v->lines)
        return !ndjson_is_blank(*line);
    if (line->len && line->data[line->len - 1] == '\r')
        line->len--;
    return line->len > 0;
}

int file_format_parse_line(const struct submit_values *v, struct slice line,
                           const struct new_job *defaults, struct ndjson_line *ret, char *why,
                           size_t why_size)
{
    if (!submit_has_plain_lines(v))
        return ndjson_parse(ret, (const char *)line.data, line.len, defaults, why, why_size);
    buf_reset(&ret->packed);
    if (utf8_is_text(line))
        wire_str(&ret->packed, line);
    else
        wire_bin(&ret->packed, line); /* a file name can have any encoding */
    ret->job = *defaults;
    ret->job.args = buf_slice(&ret->packed);
    if (ret->packed.error)
        (void)snprintf(why, why_size, "%s", err_text(ret->packed.error));
    return ret->packed.error;
}

const char *file_format_guess_flag(const struct submit_values *v, struct slice line)
{
    if (submit_has_plain_lines(v) || text_contains(line, "{"))
        return NULL;
    return flag_for_list(line);
}
