/* body_limit.c: derives the limit of bodies from max-body or max-payload. */
#include "client/web/request/body_limit.h"

#include "client/lib/client.h"
#include "client/web/web.h"
#include "proto/base/compare.h"

#define BODY_PER_PAYLOAD  4 /* JSON is longer than the msgpack that max-payload counts */
#define DEFAULT_MIN_BYTES (4u << 20)
#define DEFAULT_MAX_BYTES (128u << 20)

uint64_t body_limit(const struct web *w)
{
    if (w->options.max_body)
        return w->options.max_body;
    uint64_t bytes = (uint64_t)client_max_payload(w->client) * BODY_PER_PAYLOAD;
    return min_u64(max_u64(bytes, DEFAULT_MIN_BYTES), DEFAULT_MAX_BYTES);
}

uint64_t body_limit_ceiling(const struct web *w)
{
    return w->options.max_body ? w->options.max_body : DEFAULT_MAX_BYTES;
}

int body_limit_check(const struct web *w, uint64_t bytes)
{
    struct muster_client_status status;
    if (bytes > body_limit_ceiling(w))
        return MUSTER_ETOOBIG;
    if (bytes <= DEFAULT_MIN_BYTES)
        return 0;
    /* This comes first, so that a broker that connects in between causes no permanent error. */
    bool connected = !muster_client_status(w->client, &status) && status.connected;
    if (bytes <= body_limit(w))
        return 0;
    return connected ? MUSTER_ETOOBIG : MUSTER_ENOBROKER;
}
