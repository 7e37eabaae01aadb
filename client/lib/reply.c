/* reply.c: the public accessors of a reply. */
#include "client/lib/reply.h"

#include <stdlib.h>

#include "client/lib/client.h"

const void *muster_reply_body(const muster_reply_t *reply, size_t *ret_bytes)
{
    if (ret_bytes)
        *ret_bytes = reply ? reply->body.len : 0;
    return reply ? reply->body.data : NULL;
}

const char *muster_reply_code(const muster_reply_t *reply)
{
    return reply ? reply->code : "";
}

const char *muster_reply_text(const muster_reply_t *reply)
{
    return reply ? reply->text : "";
}

bool muster_reply_more(const muster_reply_t *reply, uint64_t *ret_after)
{
    if (ret_after)
        *ret_after = reply ? reply->after : 0;
    return reply && reply->more;
}

const char *muster_reply_after_name(const muster_reply_t *reply)
{
    return reply ? reply->after_name : "";
}

/* Gives the epoch of a snapshot, and the last turn of the broker whose events it includes. */
void muster_reply_turn(const muster_reply_t *reply, uint64_t *ret_epoch, uint64_t *ret_turn)
{
    if (ret_epoch)
        *ret_epoch = reply ? reply->epoch : 0;
    if (ret_turn)
        *ret_turn = reply ? reply->turn : 0;
}

void muster_reply_destroy(muster_reply_t **reply)
{
    if (!reply || !*reply)
        return;
    buf_fini(&(*reply)->body);
    free(*reply);
    *reply = NULL;
}
