/* search_options.h: the options --group, --batch, --text, --since and --until, which find jobs for
 * several commands. */
#ifndef CLIENT_CLI_JOBS_SEARCH_OPTIONS_H
#define CLIENT_CLI_JOBS_SEARCH_OPTIONS_H

#include "client/cli/cli.h"
#include "client/lib/client.h"

struct search_values {
    const char *group, *batch, *text;
    struct option_number since, until;
};

#define SEARCH_ROW(name, kind, argument, help, place)                                              \
    {                                                                                              \
        name, kind, argument, help, place, 0, 0                                                    \
    }
/* Their rows, for the struct of a command that has them in `member`. */
#define SEARCH_ROWS(type, member)                                                                  \
    SEARCH_ROW("group", OPTION_TEXT, "GROUP", "only jobs of this group",                           \
               offsetof(type, member.group)),                                                      \
        SEARCH_ROW("batch", OPTION_TEXT, "BATCH",                                                  \
                   "only members of this batch; a * at the end matches any rest",                  \
                   offsetof(type, member.batch)),                                                  \
        SEARCH_ROW("text", OPTION_TEXT, "WORDS",                                                   \
                   "only jobs with all of these words, or fields such as userId:17",               \
                   offsetof(type, member.text)),                                                   \
        SEARCH_ROW("since", OPTION_PAST, "TIME", "only jobs submitted at this time or later",      \
                   offsetof(type, member.since)),                                                  \
        SEARCH_ROW("until", OPTION_PAST, "TIME", "only jobs submitted before this time",           \
                   offsetof(type, member.until))

bool search_given(const struct search_values *v);
/* Whether there are filters that no order knows, so that the jobs must be listed first. */
bool search_needs_listing(const struct search_values *v);
/* Checks the values, calls cli_open(), and checks that the batch exists. Returns 0, or the exit
 * status after reporting the error. */
int search_open(struct cli *cli, const char *command, const struct search_values *v);
struct client_search search_of(const struct search_values *v);

/* For orders. These return 0, or the exit status after reporting the error. */

/* *ret_before is above the IDs of all jobs that there are, so that the order does not reach those
 * that are submitted meanwhile. 0: there are none. */
int search_begin(const struct cli *cli, uint64_t *ret_before);
/* Appends the IDs below `before` of the jobs that match. */
int search_find(const struct cli *cli, const struct search_values *v, struct muster_filter filter,
                uint64_t before, struct buf *ids);
/* Passes them on, as many as a request may have. `take` returns 0 or the exit status. */
typedef int search_take_fn(void *user, const uint64_t *ids, size_t count);
int search_take(const struct buf *ids, search_take_fn *take, void *user);
/* At the end: fails if a broker does not answer, whose jobs are left out. `v` may be NULL. */
int search_whole(const struct cli *cli, const struct search_values *v);

#endif
