/* delivery.c: records why a delivery has failed, and what its receiver has answered. */
#include "client/alerts/send/delivery.h"

#include <stdarg.h>
#include <stdio.h>

#include "proto/base/compare.h"

void delivery_fail(struct delivery *d, const char *format, ...)
{
    va_list args;
    if (d->ended)
        return;
    d->ended = true;
    va_start(args, format);
    (void)vsnprintf(d->why, sizeof d->why, format, args);
    va_end(args);
}

void delivery_append_output(struct delivery *d, const char *bytes, size_t count)
{
    size_t kept = min_u64(count, sizeof d->output - d->output_len);
    memcpy(d->output + d->output_len, bytes, kept);
    d->output_len += kept;
}
