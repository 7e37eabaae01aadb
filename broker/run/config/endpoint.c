/* endpoint.c: recognizes endpoints that only this machine can reach. */
#include "broker/run/config/endpoint.h"

#include <arpa/inet.h>

#include "proto/conn/endpoint_parse.h"

/* 127.0.0.0/8 or ::1. */
static bool is_loopback(const char *host)
{
    struct in_addr v4;
    struct in6_addr v6;
    if (inet_pton(AF_INET, host, &v4) == 1)
        return ntohl(v4.s_addr) >> 24 == 127;
    return inet_pton(AF_INET6, host, &v6) == 1 && IN6_IS_ADDR_LOOPBACK(&v6);
}

int endpoint_check(const char *endpoint, bool *ret_local, char *why, size_t why_size)
{
    struct host_port of;
    int error = endpoint_check_for_bind(endpoint, why, why_size);
    if (!error) /* ipc:// has no host */
        *ret_local = !host_port_split(endpoint, &of) || (!*of.source && is_loopback(of.host));
    return error;
}
