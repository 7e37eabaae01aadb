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

static int bind_socket(const struct addrinfo *a, bool listens)
{
    int on = 1, fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return -1;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(fd, a->ai_addr, a->ai_addrlen) || (listens && listen(fd, BACKLOG))) {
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

/* Parses, resolves and checks the address. Without an error, the caller frees *ret_found. */
static int resolve(const struct listen_options *o, struct listen_address *ret,
                   struct addrinfo **ret_found, char *why, size_t why_size)
{
    const struct addrinfo hints = {.ai_flags = AI_PASSIVE | AI_NUMERICSERV,
                                   .ai_socktype = SOCK_STREAM};
    if (parse_listen_address(o->address, ret)) {
        (void)snprintf(why, why_size,
                       "invalid address \"%.200s\": use HOST:PORT, such as 127.0.0.1:7680, with * "
                       "for any free port",
                       o->address);
        return MUSTER_EINVAL;
    }
    int error =
        getaddrinfo(strcmp(ret->host, "*") == 0 ? NULL : ret->host, ret->port, &hints, ret_found);
    if (error) {
        (void)snprintf(why, why_size, "listen %.200s: %s", o->address, gai_strerror(error));
        return error == EAI_AGAIN ? MUSTER_EIO : MUSTER_EINVAL; /* no name server answers yet */
    }
    error = o->check ? o->check(o->user, (*ret_found)->ai_addr, why, why_size) : 0;
    if (error)
        freeaddrinfo(*ret_found);
    return error;
}

static int explain_bind_error(const struct listen_options *o, int error, char *why, size_t why_size)
{
    if (error != EADDRINUSE) {
        (void)snprintf(why, why_size, "cannot listen on %.200s: %s", o->address, strerror(error));
        return error == EADDRNOTAVAIL ? MUSTER_ENOTFOUND : MUSTER_EIO;
    }
    (void)snprintf(why, why_size,
                   "cannot listen on %.200s: %s; choose another port with %s, such as 127.0.0.1:*",
                   o->address, strerror(error), o->flag);
    return MUSTER_EINUSE;
}

int listen_at(const struct listen_options *o, int *ret_fd, char *ret_url, size_t url_size,
              char *why, size_t why_size)
{
    struct listen_address address;
    struct addrinfo *found;
    int error = resolve(o, &address, &found, why, why_size);
    if (error)
        return error;
    *ret_fd = o->inherited_fd ? o->inherited_fd : bind_socket(found, true);
    if (*ret_fd < 0)
        error = explain_bind_error(o, errno, why, why_size);
    else
        format_bound_url(*ret_fd, o->scheme, address.host, ret_url, url_size);
    freeaddrinfo(found);
    return error;
}

/* A socket that never listens does not keep another process from the port. */
int listen_check(const struct listen_options *o, char *why, size_t why_size)
{
    struct listen_address address;
    struct addrinfo *found;
    int error = resolve(o, &address, &found, why, why_size);
    if (error)
        return error;
    int fd = bind_socket(found, false);
    if (fd >= 0)
        (void)close(fd);
    else if (errno != EADDRINUSE)
        error = explain_bind_error(o, errno, why, why_size);
    freeaddrinfo(found);
    return error;
}
