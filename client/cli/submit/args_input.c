/* args_input.c: reads the ARGS on a command line. */
#include "client/cli/submit/args_input.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "proto/base/os/file.h"
#include "proto/base/text/lookalike.h"
#include "proto/json/json.h"

static int read_file(const struct cli *cli, const struct args_input *in, struct buf *text)
{
    const char *word = in->word;
    bool standard = strcmp(word, "-") == 0;
    const char *name = standard ? "standard input" : word + 1;
    int fd = standard ? STDIN_FILENO : open(word + 1, O_RDONLY | O_CLOEXEC);
    int error = fd < 0 ? MUSTER_EIO : file_read_all(fd, text);
    int status = 0;
    if (error == MUSTER_EIO)
        status = cli_usage(cli, in->command, "cannot read %s: %s", name, strerror(errno));
    else if (error == MUSTER_ETOOBIG)
        status = cli_usage(cli, in->command, "%s exceeds the limit of %zu MiB for %s", name,
                           ARGS_INPUT_MAX >> 20, in->title);
    else if (error)
        status = cli_usage(cli, in->command, "%s: %s", name, err_text(error));
    if (fd >= 0 && !standard)
        (void)close(fd);
    return status;
}

int args_input_read(const struct cli *cli, const struct args_input *in, struct buf *text)
{
    const char *word = in->word;
    if (word && (word[0] == '@' || strcmp(word, "-") == 0))
        return read_file(cli, in, text);
    word = word ? word : in->absent;
    return buf_append(text, word, strlen(word)) ? cli_error(cli, MUSTER_ENOMEM, "out of memory")
                                                : 0;
}

/* Advice for text without double quotes, which shells remove, and some languages do not use. None
 * if `why` names a lookalike character. */
static const char *find_advice(struct slice text, const char *why)
{
    static const struct {
        char has;
        const char *advice;
    } rows[] = {
        {'"', ""},
        {'\'', " (JSON needs double quotes; wrap the whole argument in single quotes for the "
               "shell: '{\"to\": \"Ada\"}')"},
        {'{', " (the shell removes double quotes; wrap the whole argument in single quotes: "
              "'{\"to\": \"Ada\"}')"},
    };
    if (message_reports_lookalike(why))
        return "";
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        if (text.len && memchr(text.data, rows[i].has, text.len))
            return rows[i].advice;
    return " (a string needs quotes: '\"text\"')";
}

int args_input_convert(const struct cli *cli, const struct args_input *in, struct slice text,
                       struct buf *out)
{
    const char *word = in->word;
    char why[256];
    if (!json_to_msgpack((const char *)text.data, text.len, out, why, sizeof why))
        return 0;
    if (word && !*word)
        return cli_usage(cli, in->command, "%s is empty; omit it to use %s", in->title, in->absent);
    if (word && (word[0] == '@' || strcmp(word, "-") == 0))
        return cli_usage(cli, in->command, "%s is not valid JSON: %s", word, why);
    return cli_usage(cli, in->command, "%s is not valid JSON: %s%s", in->title, why,
                     find_advice(text, why));
}
