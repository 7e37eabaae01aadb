/* delivery.c: the first reason for a failure is the one that is reported. */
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

void delivery_keep(struct delivery *d, const char *bytes, size_t count)
{
    size_t kept = min_u64(count, sizeof d->said - d->said_len);
    memcpy(d->said + d->said_len, bytes, kept);
    d->said_len += kept;
}
