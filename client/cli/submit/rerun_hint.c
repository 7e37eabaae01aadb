/* rerun_hint.c: repeats all options, since a hint without --queue would lead to another queue. */
#include "client/cli/submit/rerun_hint.h"

#include <stdint.h>
#include <string.h>

#include "proto/base/text/shell_word.h"

/* Returns where `old` begins in this word, or NULL if it is not in there. */
static const char *find(const char *word, const char *old)
{
    size_t len = strlen(word);
    uintptr_t begin = (uintptr_t)word, place = (uintptr_t)old;
    return place >= begin && place <= begin + len ? old : NULL;
}

static void add_word(struct buf *line, const char *word)
{
    char quoted[SHELL_WORD_BYTES];
    const char *text = shell_word_quote(word, quoted);
    if (text == quoted && strlen(quoted) + 6 >= sizeof quoted)
        line->error = MUSTER_EFULL; /* it may have been cut */
    buf_printf(line, " %s", text);
}

void rerun_hint(const struct cli *cli, const char *old, const char *instead,
                char out[RERUN_HINT_BYTES])
{
    struct buf line;
    buf_init(&line, RERUN_HINT_BYTES - 1);
    buf_printf(&line, "muster");
    for (int i = 1; i < cli->typed_count; i++) {
        const char *word = cli->typed[i], *place = find(word, old);
        if (place) /* after "--file=", if that is in the same word */
            buf_printf(&line, " %.*s%s", (int)(place - word), word, instead);
        else
            add_word(&line, word);
    }
    if (line.error)
        (void)snprintf(out, RERUN_HINT_BYTES, "muster submit %s, with your other options",
                       strcmp(instead, "-") == 0 ? "--file -" : instead);
    else
        (void)snprintf(out, RERUN_HINT_BYTES, "%.*s", (int)line.len, (const char *)line.data);
    buf_fini(&line);
}
