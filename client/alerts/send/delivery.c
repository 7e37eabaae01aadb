/* delivery.c: the first reason for a failure is the one that is reported. */
#include "client/alerts/send/delivery.h"

#include <stdarg.h>
#include <stdio.h>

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
