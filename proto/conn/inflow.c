/* inflow.c: compares the kernel's counts of received bytes. */
#include "proto/conn/inflow.h"

#include "proto/base/limits.h"
#include "proto/conn/socket_info.h"

#define CHECK_INTERVAL_MIN_MS 10 /* spares a busy connection the system calls */
/* So few bytes prove nothing: a peer's libzmq may send PING even if its program hangs. */
#define PING_BYTES_MAX 256

void inflow_init(struct inflow *in, int fd)
{
    *in = (struct inflow){.fd = fd};
}

void inflow_on_message(struct inflow *in, uint64_t now)
{
    *in = (struct inflow){.fd = in->fd, .checked_ms = now};
}

bool inflow_is_arriving(struct inflow *in, uint64_t now)
{
    if (in->fd < 0 || now < in->checked_ms + CHECK_INTERVAL_MIN_MS)
        return false;
    uint64_t before = in->bytes;
    in->bytes = socket_bytes_received(in->fd);
    in->checked_ms = now;
    if (before == 0 || in->bytes <= before + PING_BYTES_MAX)
        return false;
    if (!in->began_ms)
        in->began_ms = now;
    return !inflow_is_overdue(in, now);
}

bool inflow_is_overdue(const struct inflow *in, uint64_t now)
{
    return in->began_ms && now > in->began_ms + TRANSFER_MAX_MS;
}
