/* list_pages.h: reads a list that the broker returns in pages, sorted by name, as it does for
 * batches and groups. */
#ifndef CLIENT_CLI_LIST_PAGES_H
#define CLIENT_CLI_LIST_PAGES_H

#include "client/cli/cli.h"

struct list_pages {
    /* Asks for at most `limit` entries with names after `after`, which may be NULL. Returns 0 or an
     * error. */
    int (*fetch)(const struct cli *cli, const void *filter, const char *after, uint32_t limit,
                 muster_reply_t **ret_reply);
    const void *filter;
    const char *after;          /* the value of --after, or NULL */
    struct option_number limit; /* the value of --limit */
    bool more;                  /* set by list_pages_read(): the limit has cut the list short */
};

/* Appends entries to the array `rows` until the list ends or the limit is reached. Returns 0, or
 * the exit status after reporting the error. */
int list_pages_read(const struct cli *cli, struct list_pages *list, json_t *rows);
/* Tells the user how to see the rest of the list. `entry` is a word such as "batch". */
void list_pages_print_more_hint(const struct cli *cli, const struct list_pages *list,
                                const char *entry);

#endif
