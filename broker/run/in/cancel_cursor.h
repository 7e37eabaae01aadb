/* cancel_cursor.h: where a slice of a cancel by filter ended, as bytes that clients send back. They
 * are valid as long as the data directory, even across restarts. */
#ifndef BROKER_RUN_IN_CANCEL_CURSOR_H
#define BROKER_RUN_IN_CANCEL_CURSOR_H

#include "broker/model/batch.h"

#define CANCEL_CURSOR_BYTES 23

void cancel_cursor_encode(const struct match_at *at, uint64_t upto,
                          uint8_t ret[CANCEL_CURSOR_BYTES]);
/* Returns 0, or MUSTER_EINVAL if the function above did not create these bytes. */
int cancel_cursor_decode(struct slice bytes, struct match_at *ret_at, uint64_t *ret_upto);

#endif
