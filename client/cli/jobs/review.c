/* review.c: prints the count and samples of the jobs that a search has found, and asks. */
#include "client/cli/jobs/review.h"

#include <string.h>

#include "client/cli/jobs/jobs.h"
#include "client/cli/jobs/unknown_queue.h"
#include "client/cli/term/prompt.h"
#include "proto/base/compare.h"

#define SAMPLES        5
#define SAMPLE_PREVIEW 4096 /* bytes of args in which a match can be shown */

bool review_is_needed(const struct cli *cli, const struct search_values *v)
{
    return v->dry_run || (v->text && !v->yes && prompt_is_command_typed(cli));
}

/* The first word of a search, or its value if it is NAME:VALUE. */
static struct slice first_word(const char *text)
{
    text += strspn(text, " *");
    const char *colon = memchr(text, ':', strcspn(text, " "));
    text = colon ? colon + 1 : text;
    return slice_of(text, strcspn(text, " *"));
}

/* The samples are spread over all matches, since neighbours tend to be alike. */
static int print_samples(const struct cli *cli, const struct search_values *v,
                         const struct buf *ids, size_t count)
{
    uint64_t samples[SAMPLES];
    size_t shown = (size_t)min_u64(count, SAMPLES);
    for (size_t i = 0; i < shown; i++)
        samples[i] = buf_as_id_array(ids)[i * count / shown];
    muster_reply_t *reply;
    struct jobs_out out;
    struct ask a = ask_get(samples, shown);
    ask_preview(&a, SAMPLE_PREVIEW);
    int error = question_ask(cli->client, &a, cli_timeout_ms(cli), &reply);
    jobs_begin(&out, cli, false, JOBS_ANY_STATE);
    out.searched = first_word(v->text ? v->text : "");
    out.table.needs_args = true;
    int status = error ? cli_reply_error(cli, error, reply, "") : jobs_add(&out, reply, NULL, 0);
    (void)jobs_end(&out);
    muster_reply_destroy(&reply);
    return status;
}

static int report_dry_run(const struct cli *cli, const struct search_values *v, const char *verb,
                          const struct buf *ids, size_t count)
{
    int status = count && !cli->json ? print_samples(cli, v, ids, count) : 0;
    if (cli->json)
        printf("{\"matching\":%zu}\n", count);
    else
        printf("would %s %zu job%s\n", verb, count, count == 1 ? "" : "s");
    return status ? status : search_fail_if_broker_absent(cli, v);
}

int review_jobs(const struct cli *cli, const struct search_values *v, const char *queue,
                const char *verb, const struct buf *ids)
{
    char question[96];
    size_t count = ids->len / sizeof(uint64_t);
    if (v->dry_run && !count)
        (void)queue_report_if_missing(cli, queue);
    if (v->dry_run)
        return report_dry_run(cli, v, verb, ids, count);
    if (count <= 1)
        return 0;
    int status = print_samples(cli, v, ids, count);
    if (status)
        return status;
    (void)snprintf(question, sizeof question, "Really %s %zu jobs? This cannot be undone.", verb,
                   count);
    if (prompt_confirm(cli, question))
        return 0;
    return cli_error_code(cli, EXIT_REFUSED, "declined",
                          "no jobs were changed; to %s them, answer y or add --yes", verb);
}
