/* relay.c: writes whole lines, so that those of several children do not get mixed up. */
#include "client/cli/up/relay.h"

#include <errno.h>
#include <unistd.h>

#include "proto/base/os/clock.h"
#include "proto/base/os/writable.h"

#define END_MS 200

struct pollfd relay_pollfd(const struct relay *r)
{
    return r->blocked ? (struct pollfd){.fd = r->to, .events = POLLOUT}
                      : (struct pollfd){.fd = r->from, .events = POLLIN};
}

static void close_pipe(struct relay *r)
{
    if (r->from >= 0)
        (void)close(r->from);
    r->from = -1;
}

static void write_filtered_lines(struct relay *r, relay_filter_fn *filter, void *user)
{
    size_t done = 0;
    r->blocked = false;
    while (done < r->len) {
        const char *line = r->bytes + done, *end = memchr(line, '\n', r->len - done);
        size_t len = end ? (size_t)(end - line) + 1 : r->len - done;
        if (!end && len < sizeof r->bytes && r->from >= 0)
            break;
        struct slice text = filter(user, slice_of(line, len));
        r->blocked = text.len && !fd_is_writable(r->to, 0);
        if (r->blocked)
            break;
        if (text.len)
            (void)!write(r->to, text.data, text.len);
        done += len;
    }
    r->len -= done;
    memmove(r->bytes, r->bytes + done, r->len);
}

/* Reads from the child's pipe, and returns whether any bytes came. */
static bool read_more(struct relay *r)
{
    if (r->from < 0 || r->blocked)
        return false;
    ssize_t got = read(r->from, r->bytes + r->len, sizeof r->bytes - r->len);
    if (got > 0)
        r->len += (size_t)got;
    else if (got == 0 || errno != EAGAIN)
        close_pipe(r);
    return got > 0;
}

void relay_forward_available(struct relay *r, relay_filter_fn *filter, void *user)
{
    (void)read_more(r);
    write_filtered_lines(r, filter, user);
}

void relay_drain_and_close(struct relay *r, relay_filter_fn *filter, void *user)
{
    uint64_t end_ms = clock_ms() + END_MS;
    while (clock_ms() < end_ms && (r->blocked ? fd_is_writable(r->to, END_MS) : read_more(r)))
        write_filtered_lines(r, filter, user);
    close_pipe(r);
    write_filtered_lines(r, filter, user);
    r->len = 0;
    r->blocked = false;
}
