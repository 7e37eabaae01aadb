/* bind_addresses.c: resolves an endpoint to the addresses of this machine that the broker binds. */
#include "broker/net/bind_addresses.h"

#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* An IPv6 socket also accepts IPv4, so it is preferred. But IPv6 may be disabled on this
 * machine. */
static bool has_ipv6(void)
{
    const struct sockaddr_in6 any = {.sin6_family = AF_INET6};
    int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    bool works = bind(fd, (const struct sockaddr *)&any, sizeof any) == 0;
    (void)close(fd);
    return works;
}

/* Link-local IPv6 addresses are left out, because peers would need an interface name to use
 * them. */
static bool is_usable_by_peers(const struct sockaddr *address)
{
    if (!address || (address->sa_family != AF_INET && address->sa_family != AF_INET6))
        return false;
    const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)(const void *)address;
    return address->sa_family == AF_INET || !IN6_IS_ADDR_LINKLOCAL(&v6->sin6_addr);
}

static void find_interface_addresses(const struct host_port *host_port, struct addresses *ret)
{
    struct ifaddrs *all;
    struct host_port number = *host_port;
    ret->count = 0;
    if (getifaddrs(&all))
        return;
    for (const struct ifaddrs *it = all; it; it = it->ifa_next) {
        struct addresses one;
        if (strcmp(it->ifa_name, host_port->host) != 0 || !is_usable_by_peers(it->ifa_addr))
            continue;
        socklen_t size = it->ifa_addr->sa_family == AF_INET ? sizeof(struct sockaddr_in)
                                                            : sizeof(struct sockaddr_in6);
        if (!getnameinfo(it->ifa_addr, size, number.host, sizeof number.host, NULL, 0,
                         NI_NUMERICHOST) &&
            addresses_parse_numeric(&number, &one) && ret->count < ADDRESSES_MAX)
            memcpy(ret->text[ret->count++], one.text[0], ADDRESS_BYTES);
    }
    freeifaddrs(all);
}

bool bind_address_is_missing(int error)
{
    return error == EADDRNOTAVAIL || error == EAFNOSUPPORT || error == ENODEV;
}

int bind_addresses_find(const char *endpoint, struct addresses *ret, bool *ret_named, char *why,
                        size_t why_size)
{
    struct host_port host_port;
    *ret_named = false;
    if (!host_port_split(endpoint, &host_port)) { /* ipc:// without a file */
        ret->count = 1;
        (void)snprintf(ret->text[0], ADDRESS_BYTES, "%s", endpoint);
        return 0;
    }
    if (strcmp(host_port.host, "*") == 0)
        (void)snprintf(host_port.host, sizeof host_port.host, "%s", has_ipv6() ? "::" : "0.0.0.0");
    if (addresses_parse_numeric(&host_port, ret))
        return 0;
    if (if_nametoindex(host_port.host))
        find_interface_addresses(&host_port, ret);
    else
        *ret_named = addresses_resolve(&host_port, ret) == 0;
    if (ret->count)
        return 0;
    (void)snprintf(
        why, why_size,
        "cannot bind %s: no such host, and no network interface with that name has an address",
        endpoint);
    return MUSTER_EIO;
}
