/* search_options.h: the options --group, --batch, --text, --since and --until, which find jobs for
 * several commands. */
#ifndef CLIENT_CLI_JOBS_SEARCH_OPTIONS_H
#define CLIENT_CLI_JOBS_SEARCH_OPTIONS_H

#include "client/cli/cli.h"
#include "client/lib/client.h"

struct search_values {
    const char *group, *batch;
    char *text;
    struct option_number since, until;
    bool whole_words;
    bool dry_run, yes; /* of commands with REVIEW_ROWS */
};

#define SEARCH_ROW(name, kind, argument, help, place)                                              \
    {                                                                                              \
        name, kind, argument, help, place, 0, 0                                                    \
    }
/* The option rows of a search, for a command whose struct `type` has the search_values in
 * `member`. */
#define SEARCH_ROWS(type, member)                                                                  \
    SEARCH_ROW("group", OPTION_TEXT, "GROUP", "only jobs in this group",                           \
               offsetof(type, member.group)),                                                      \
        SEARCH_ROW("batch", OPTION_TEXT, "BATCH",                                                  \
                   "only members of this batch; a trailing * matches any suffix",                  \
                   offsetof(type, member.batch)),                                                  \
        SEARCH_ROW("text", OPTION_WORDS, "WORDS",                                                  \
                   "only jobs with all of these words, or fields such as userId:17",               \
                   offsetof(type, member.text)),                                                   \
        SEARCH_ROW("whole-words", OPTION_FLAG, NULL,                                               \
                   "with --text: 17 does not find 170; the default when changing jobs",            \
                   offsetof(type, member.whole_words)),                                            \
        SEARCH_ROW("since", OPTION_PAST, "TIME", "only jobs submitted at this time or later",      \
                   offsetof(type, member.since)),                                                  \
        SEARCH_ROW("until", OPTION_PAST, "TIME", "only jobs submitted before this time",           \
                   offsetof(type, member.until))

/* The filters of a command that takes job IDs or --all. Its struct `type` has `queue`, `kind` and
 * the search_values `found`. */
#define FILTER_ROWS_FOR_ALL(type)                                                                  \
    SEARCH_ROW("queue", OPTION_NAME, "QUEUE", "with --all: only this queue",                       \
               offsetof(type, queue)),                                                             \
        SEARCH_ROW("kind", OPTION_NAME, "KIND", "with --all: only this kind",                      \
                   offsetof(type, kind)),                                                          \
        SEARCH_ROWS(type, found)

bool search_has_filters(const struct search_values *v);
/* Whether there are filters that only LIST supports, so that the jobs must be listed before they
 * can be changed. */
bool search_has_text_or_time(const struct search_values *v);
/* Reports a usage error if a command that names job IDs has options that belong to --all. Returns
 * 0 or the exit status. */
int search_refuse_with_ids(const struct cli *cli, const char *command, const char *queue,
                           const char *kind, const struct search_values *v);
/* Checks the values, calls cli_open(), and checks that the batch exists. Returns 0, or the exit
 * status after reporting the error. */
int search_check_and_connect(struct cli *cli, const char *command, const struct search_values *v);
struct client_search search_to_filter(const struct search_values *v);

/* The functions below are for commands that change the jobs that they find. They return 0, or the
 * exit status after reporting the error. */

/* Sets *ret_before to an ID above those of all existing jobs, so that the command spares jobs that
 * are submitted while it runs. It is 0 if there are no jobs. */
int search_fetch_id_upper_bound(const struct cli *cli, uint64_t *ret_before);
/* Among `states`: the jobs that are parked, or have failed and will be retried. */
#define SEARCH_FAILED (1u << JOB_STATE_COUNT)
/* Fills `ids` with the IDs below `before` of the jobs that match and are in one of the `states`
 * (1 << enum job_state). The text must match whole words. Unless --whole-words has asked for that,
 * the user is told how many jobs this leaves out. */
int search_collect_ids(const struct cli *cli, const struct search_values *v,
                       struct muster_filter filter, unsigned states, uint64_t before,
                       struct buf *ids);
/* Returns the IDs that search_collect_ids() has found. */
const uint64_t *buf_as_id_array(const struct buf *ids);
/* Calls `on_chunk` with the IDs, as many at a time as a request may have. `on_chunk` returns 0 or
 * the exit status. */
typedef int search_chunk_fn(void *user, const uint64_t *ids, size_t count);
int search_for_each_id_chunk(const struct buf *ids, search_chunk_fn *on_chunk, void *user);
/* Fails if a broker did not answer, so that its jobs were left out. Call it last; `v` may be
 * NULL. */
int search_fail_if_broker_absent(const struct cli *cli, const struct search_values *v);

#endif
