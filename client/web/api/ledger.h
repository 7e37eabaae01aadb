/* ledger.h: reads the ledger of the path's schedule, in a limited number of pages. */
#ifndef CLIENT_WEB_API_LEDGER_H
#define CLIENT_WEB_API_LEDGER_H

#include "client/web/http/http.h"
#include "proto/json/json.h"

/* r->state must start with this. */
struct ledger_walk {
    uint64_t from_ms,
        before_ms;  /* nominal times in [from, before); 0: no limit. Each page lowers before_ms */
    unsigned pages; /* remaining requests for 1,000 rows each */
    bool more;      /* at the end: there are more rows before `before_ms` */
    void (*row)(struct request *r, const json_t *row); /* gets a protocol map; newest first */
    void (*end)(struct request *r);
};

/* Calls `row` for each row, then `end`; or answers with an error. */
void ledger_walk(struct request *r);

#endif
