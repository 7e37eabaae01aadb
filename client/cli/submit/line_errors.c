/* line_errors.c: reports a few errors for people, more for programs, and one line for the rest. */
#include "client/cli/submit/line_errors.h"

#include <inttypes.h>
#include <jansson.h>

void line_errors_init(struct line_errors *r, const struct cli *cli, struct progress *progress)
{
    *r = (struct line_errors){.cli = cli, .progress = progress};
}

static void print_error_json(uint64_t line, int error, const char *why)
{
    json_t *object = json_pack("{s:I, s:s, s:s}", "line", (json_int_t)line, "code", err_code(error),
                               "error", why);
    if (!object) /* The message is not UTF-8. */
        object = json_pack("{s:I, s:s, s:s}", "line", (json_int_t)line, "code", err_code(error),
                           "error", err_text(error));
    cli_print_tree(stderr, object);
}

static void print_line_error(struct line_errors *r, uint64_t line, int error, const char *why)
{
    progress_clear(r->progress);
    r->printed++;
    if (r->cli->json) {
        print_error_json(line, error, why);
        return;
    }
    fprintf(stderr, "line %" PRIu64 ": ", line);
    cli_put(stderr, why, "");
    (void)fputc('\n', stderr);
}

void line_errors_add(struct line_errors *r, uint64_t line, int error, const char *why)
{
    r->count++;
    bool repeats = error == MUSTER_EQUEUE_FULL && r->queue_full > 0;
    if (error == MUSTER_EQUEUE_FULL)
        r->queue_full++;
    if (r->printed < max_reported_errors(r->cli) && (r->cli->json || !repeats))
        print_line_error(r, line, error, why);
}

/* One inserted line moves thousands of others, so people get a single message about all of them, at
 * the end. */
void line_errors_add_key_conflict(struct line_errors *r, uint64_t line, int error, const char *why)
{
    if (r->moved == 0)
        r->first_moved = line;
    r->moved++;
    if (r->cli->json)
        line_errors_add(r, line, error, why);
    else
        r->count++;
}

static void print_file_changed_hint(const struct line_errors *r, const char *key,
                                    uint64_t submitted)
{
    char more[48] = "";
    if (r->moved > 1)
        (void)snprintf(more, sizeof more, " and %" PRIu64 " more", r->moved - 1);
    cli_remark(r->cli,
               "line %" PRIu64 "%s refused: the idempotency key for this line (%s/%" PRIu64
               ") already belongs to a different job. For a new batch, use a new key. Otherwise, "
               "the file has changed since it was first submitted: lines were added, removed or "
               "edited.%s Restore the original line positions, leaving an empty line for each "
               "deleted one, and rerun the command. To allow lines to move, use --key-by content "
               "from the start.",
               r->first_moved, more, key, r->first_moved,
               submitted ? " The jobs that were just submitted may be duplicates." : "");
}

void line_errors_print_closing_remarks(const struct line_errors *r, const char *key,
                                       uint64_t submitted)
{
    uint64_t silent = r->count - r->printed - (r->cli->json ? 0 : r->moved);
    if (silent)
        cli_remark(r->cli, "%" PRIu64 " more line%s refused", silent,
                   silent == 1 ? " was" : "s were");
    if (r->moved)
        print_file_changed_hint(r, key, submitted);
    else if (key && r->count && r->count == r->queue_full)
        cli_remark(r->cli, "run the command again when the queue has room");
    else if (key && r->count)
        cli_remark(r->cli, "fix the refused lines in place and run the command again; do not add "
                           "or remove lines, because idempotency keys depend on line numbers");
}
