/* ledger_page.h: reads the ledger of a schedule page by page. */
#ifndef CLIENT_CLI_SCHEDULE_LEDGER_PAGE_H
#define CLIENT_CLI_SCHEDULE_LEDGER_PAGE_H

#include <jansson.h>

#include "client/cli/cli.h"
#include "client/schedules/status.h"

#define LEDGER_PAGE_ROWS 1000

struct ledger_question {
    const char *name;            /* of the schedule */
    uint64_t before_ms, from_ms; /* nominal times in [from, before); 0: no limit */
    uint32_t limit;              /* rows of a page */
};

/* Returns the next rows, newest first, as maps of the protocol, and sets `before_ms` for the next
 * page. Returns 0, or the exit status after printing the error. *ret_more: there are further rows.
 * The caller releases *ret_rows, which is NULL after an error. */
int ledger_page_read(struct cli *cli, struct ledger_question *q, json_t **ret_rows, bool *ret_more);

#endif
