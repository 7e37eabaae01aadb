/* expiry.c: see expiry.h. */
#include "proto/model/expiry.h"

#include <stdio.h>

#include "proto/base/text/duration.h"

int expiry_check(uint64_t expires_in_ms, uint64_t due_in_ms, const char *due_option,
                 char why[EXPIRY_WHY_SIZE])
{
    char expires[DURATION_TEXT_BYTES], due[DURATION_TEXT_BYTES];
    if (!expires_in_ms || due_in_ms < expires_in_ms)
        return 0;
    duration_format(expires_in_ms, expires);
    duration_format(due_in_ms, due);
    snprintf(why, EXPIRY_WHY_SIZE,
             "the job would expire before it is due: it expires in %s (expires_in) and is due in "
             "%s (%s); raise expires_in",
             expires, due, due_option);
    return MUSTER_EINVAL;
}
