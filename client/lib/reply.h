/* reply.h: the body of a reply as a slice. */
#ifndef CLIENT_LIB_REPLY_H
#define CLIENT_LIB_REPLY_H

#include "muster/client.h"
#include "proto/base/slice.h"

/* Returns the body, which is borrowed from the reply, or an empty slice if the reply is NULL. */
static inline struct slice reply_body(const muster_reply_t *reply)
{
    size_t bytes;
    const void *body = muster_reply_body(reply, &bytes);
    return slice_of(body, bytes);
}

#endif
