/* relative_time.h: times in the past as people say them, in the same words as on the web page. */
#ifndef CLIENT_CLI_RELATIVE_TIME_H
#define CLIENT_CLI_RELATIVE_TIME_H

#include "proto/base/text/timestamp.h"

/* Like time_read(), and also takes 90m (ago), 13:00, today, yesterday and 2026-12-22, in the local
 * time zone. */
int relative_time_parse(const char *text, uint64_t now_ms, uint64_t *ret_unix_ms,
                        char why[TIME_WHY_SIZE]);

#endif
