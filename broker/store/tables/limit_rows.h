/* limit_rows.h: table LIMIT: the limits and holds of kinds, queues and "each group". */
#ifndef BROKER_STORE_TABLES_LIMIT_ROWS_H
#define BROKER_STORE_TABLES_LIMIT_ROWS_H

#include "broker/model/limit.h"
#include "broker/store/tables/codec.h"

struct store;

/* Encodes a limit and its hold as six numbers of a record; limit_decode() is the reverse. */
void limit_encode(struct enc *e, const struct limit *l, const struct hold *h);
void limit_decode(struct dec *d, struct limit *ret, struct hold *ret_hold);

/* Returns false if the row is damaged. The name is borrowed from the key. */
bool limit_row_decode(struct slice key, struct slice value, struct limit_row *ret);
/* Reads the queue's limit for each group, which is all 0 if there is none. Returns 0 or a fatal
 * error. */
int limit_read_group_default(struct store *s, struct slice queue, struct limit *ret);
/* Writes the row, or deletes it if it has neither a limit nor a hold. */
int limit_row_put_or_drop(struct store *s, const struct limit_row *row);

#endif
