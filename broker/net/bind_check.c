/* bind_check.c: see bind_check.h. A socket that is bound with SO_REUSEADDR and never listens
 * accepts no connection, and does not keep another broker from binding the same port. */
#include "broker/net/bind_check.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "broker/net/bind_addresses.h"
#include "broker/net/ipc_file.h"

static bool has_fixed_port(const struct host_port *at)
{
    return strcmp(at->port, "*") != 0 && strcmp(at->port, "0") != 0;
}

/* Returns 0 or an errno. */
static int try_address(const char *address)
{
    const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV,
                                   .ai_socktype = SOCK_STREAM};
    const int on = 1;
    struct addrinfo *found;
    struct host_port at;
    if (!host_port_split(address, &at))
        return 0; /* an abstract ipc:// name needs no permission */
    if (getaddrinfo(at.host, has_fixed_port(&at) ? at.port : "0", &hints, &found))
        return EADDRNOTAVAIL;
    int error = 0;
    int fd = socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) ||
        bind(fd, found->ai_addr, found->ai_addrlen))
        error = errno;
    if (fd >= 0)
        (void)close(fd);
    freeaddrinfo(found);
    return error;
}

/* As in socket_bind(), it is enough if the machine has one of the addresses. */
static int try_addresses(const struct addresses *all)
{
    int result = EADDRNOTAVAIL;
    for (size_t i = 0; i < all->count; i++) {
        int error = try_address(all->text[i]);
        if (!error)
            result = 0;
        else if (!bind_address_is_missing(error))
            return error;
    }
    return result;
}

int bind_check(const char *endpoint, struct addresses *ret, char *why, size_t why_size)
{
    bool named;
    if (bind_addresses_find(endpoint, ret, &named, why, why_size))
        return MUSTER_ENOTFOUND;
    const char *path = ipc_file_path(endpoint);
    if (path)
        return ipc_file_check(path, why, why_size);
    int error = try_addresses(ret);
    if (!error)
        return 0;
    (void)snprintf(why, why_size, "cannot bind %s: %s", endpoint, strerror(error));
    if (error == EADDRNOTAVAIL)
        return MUSTER_ENOTFOUND;
    return error == EADDRINUSE ? MUSTER_EBUSY : MUSTER_EIO;
}

static bool host_includes(const char *host, const char *other)
{
    bool other_is_ipv4 = !strchr(other, ':');
    return strcmp(host, other) == 0 || strcmp(host, "::") == 0 ||
           (strcmp(host, "0.0.0.0") == 0 && other_is_ipv4);
}

static bool addresses_overlap(const char *first, const char *second)
{
    struct host_port a, b;
    if (!host_port_split(first, &a) || !host_port_split(second, &b))
        return strcmp(first, second) == 0 && strcmp(first, "ipc://*") != 0;
    return has_fixed_port(&a) && strcmp(a.port, b.port) == 0 &&
           (host_includes(a.host, b.host) || host_includes(b.host, a.host));
}

bool bind_check_overlap(const struct addresses *a, const struct addresses *b)
{
    for (size_t i = 0; i < a->count; i++)
        for (size_t j = 0; j < b->count; j++)
            if (addresses_overlap(a->text[i], b->text[j]))
                return true;
    return false;
}
