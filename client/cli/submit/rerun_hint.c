/* rerun_hint.c: rebuilds the command line for a hint. It repeats all options, since a hint without
 * --queue would lead to another queue. */
#include "client/cli/submit/rerun_hint.h"

#include <stdint.h>
#include <string.h>

#include "proto/base/text/shell_word.h"

/* Whether `old` points into this word of the command line. */
static bool points_into_word(const char *word, const char *old)
{
    size_t len = strlen(word);
    uintptr_t begin = (uintptr_t)word, place = (uintptr_t)old;
    return place >= begin && place <= begin + len;
}

static void append_quoted_word(struct buf *line, const char *word)
{
    char quoted[SHELL_WORD_BYTES];
    const char *text = shell_word_quote(word, quoted);
    if (text == quoted && strlen(quoted) + 6 >= sizeof quoted)
        line->error = MUSTER_EFULL; /* The quoted word may have been truncated. */
    buf_printf(line, " %s", text);
}

void rerun_hint_with_replaced_word(const struct cli *cli, const char *old, const char *instead,
                                   char out[RERUN_HINT_BYTES])
{
    struct buf line;
    bool is_file = false; /* `old` is the value of --file */
    buf_init(&line, RERUN_HINT_BYTES - 1);
    buf_printf(&line, "muster");
    for (int i = 1; i < cli->typed_count; i++) {
        const char *word = cli->typed[i];
        if (!points_into_word(word, old)) {
            append_quoted_word(&line, word);
            continue;
        }
        is_file = old != word || strcmp(cli->typed[i - 1], "--file") == 0;
        buf_printf(&line, " %.*s%s", (int)(old - word), word, instead); /* keeps "--file=" */
    }
    if (line.error)
        (void)snprintf(out, RERUN_HINT_BYTES, "muster submit %s%s (plus your other options)",
                       is_file ? "--file " : "", instead);
    else
        (void)snprintf(out, RERUN_HINT_BYTES, "%.*s", (int)line.len, (const char *)line.data);
    buf_fini(&line);
}
