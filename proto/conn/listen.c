/* listen.c: creates a listening socket from an address. */
#include "proto/conn/listen.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define BACKLOG 1024

struct listen_address {
    char host[256], port[16];
};

static int parse_listen_address(const char *address, struct listen_address *ret)
{
    const char *colon = strrchr(address, ':'), *host = address;
    size_t len = colon ? (size_t)(colon - address) : 0;
    if (len > 1 && *host == '[' && host[len - 1] == ']') {
        host++;
        len -= 2;
    } else if (len && memchr(host, ':', len)) {
        return MUSTER_EINVAL; /* an IPv6 address without brackets: the port is ambiguous */
    }
    const char *port = colon ? colon + 1 : "";
    bool any = strcmp(port, "*") == 0;
    if (!len || len >= sizeof ret->host || strlen(port) >= sizeof ret->port || !*port ||
        (!any &&
         (strspn(port, "0123456789") != strlen(port) || strtoul(port, NULL, 10) > UINT16_MAX)))
        return MUSTER_EINVAL;
    memcpy(ret->host, host, len);
    ret->host[len] = '\0';
    (void)snprintf(ret->port, sizeof ret->port, "%s", any ? "0" : port);
    return 0;
}

static int bind_and_listen(const struct addrinfo *a)
{
    int on = 1, fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return -1;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(fd, a->ai_addr, a->ai_addrlen) || listen(fd, BACKLOG)) {
        int error = errno;
        (void)close(fd);
        errno = error;
        return -1;
    }
    return fd;
}

static void format_bound_url(int fd, const char *scheme, const char *host, char *ret, size_t size)
{
    struct sockaddr_storage where = {0};
    socklen_t len = sizeof where;
    char port[16] = "0";
    (void)getsockname(fd, (struct sockaddr *)&where, &len);
    (void)getnameinfo((struct sockaddr *)&where, len, NULL, 0, port, sizeof port, NI_NUMERICSERV);
    bool is_ipv6 = strchr(host, ':') != NULL;
    (void)snprintf(ret, size, "%s://%s%s%s:%s", scheme, is_ipv6 ? "[" : "",
                   strcmp(host, "*") == 0 ? "0.0.0.0" : host, is_ipv6 ? "]" : "", port);
}

int listen_at(const struct listen_options *o, int *ret_fd, char *ret_url, size_t url_size,
              char *why, size_t why_size)
{
    const char *address = o->address;
    struct listen_address listen_address;
    struct addrinfo *found,
        hints = {.ai_flags = AI_PASSIVE | AI_NUMERICSERV, .ai_socktype = SOCK_STREAM};
    if (parse_listen_address(address, &listen_address)) {
        (void)snprintf(why, why_size,
                       "invalid address \"%.200s\": use HOST:PORT, such as 127.0.0.1:7680, with * "
                       "for any free port",
                       address);
        return MUSTER_EINVAL;
    }
    int error = getaddrinfo(strcmp(listen_address.host, "*") == 0 ? NULL : listen_address.host,
                            listen_address.port, &hints, &found);
    if (error) {
        (void)snprintf(why, why_size, "listen %.200s: %s", address, gai_strerror(error));
        return error == EAI_AGAIN ? MUSTER_EIO : MUSTER_EINVAL; /* no name server answers yet */
    }
    error = o->check ? o->check(o->user, found->ai_addr, why, why_size) : 0;
    *ret_fd = error ? -1 : o->inherited_fd ? o->inherited_fd : bind_and_listen(found);
    bool in_use = !error && *ret_fd < 0 && errno == EADDRINUSE;
    if (in_use)
        (void)snprintf(
            why, why_size,
            "cannot listen on %.200s: %s; choose another port with %s, such as 127.0.0.1:*",
            address, strerror(errno), o->flag);
    else if (!error && *ret_fd < 0)
        (void)snprintf(why, why_size, "cannot listen on %.200s: %s", address, strerror(errno));
    else if (!error)
        format_bound_url(*ret_fd, o->scheme, listen_address.host, ret_url, url_size);
    freeaddrinfo(found);
    if (error)
        return error;
    return *ret_fd >= 0 ? 0 : in_use ? MUSTER_EINUSE : MUSTER_EIO;
}
