/* ledger_page.h: reads the ledger of a schedule page by page. */
#ifndef CLIENT_CLI_SCHEDULE_LEDGER_PAGE_H
#define CLIENT_CLI_SCHEDULE_LEDGER_PAGE_H

#include "client/cli/cli.h"
#include "client/schedules/status.h"

#define LEDGER_PAGE_ROWS 1000

struct ledger_question {
    const char *name;            /* of the schedule */
    uint64_t before_ms, from_ms; /* nominal times in [from, before); 0: no limit */
    uint64_t limit;              /* rows of all pages together */
    uint64_t taken;              /* rows so far */
};

/* Gets a row as a map of the protocol, borrowed. Returns 0, or an exit status to stop. */
typedef int ledger_row_fn(void *user, struct slice row);
/* Passes the rows to `take`, newest first. Returns 0, or the exit status after printing the error.
 */
int ledger_read(struct cli *cli, struct ledger_question *q, ledger_row_fn *take, void *user);

#endif
