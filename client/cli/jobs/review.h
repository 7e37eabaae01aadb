/* review.h: shows which jobs a command would cancel or delete: for --dry-run, and to a person who
 * must confirm a search by --text. */
#ifndef CLIENT_CLI_JOBS_REVIEW_H
#define CLIENT_CLI_JOBS_REVIEW_H

#include "client/cli/jobs/search_options.h"

/* The option rows of a review, with the same arguments as SEARCH_ROWS. */
#define REVIEW_ROWS(type, member)                                                                  \
    SEARCH_ROW("dry-run", OPTION_FLAG, NULL, "only count the matching jobs, and show a few",       \
               offsetof(type, member.dry_run)),                                                    \
        SEARCH_ROW("yes", OPTION_FLAG, NULL, "with --text: do not ask for confirmation",           \
                   offsetof(type, member.yes))

/* Whether the command must call review_jobs() before it changes anything. */
bool review_is_needed(const struct cli *cli, const struct search_values *v);
/* Shows how many `ids` there are, with samples, and asks a person whether to `verb` them. Returns
 * 0, or the exit status after reporting the error or refusal. After a dry run, the caller stops. */
int review_jobs(const struct cli *cli, const struct search_values *v, const char *queue,
                const char *verb, const struct buf *ids);

#endif
