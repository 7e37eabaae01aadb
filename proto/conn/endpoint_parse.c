/* endpoint_parse.c: takes endpoints apart, and checks them before libzmq sees them, since it does
 * not say what is wrong. */
#include "proto/conn/endpoint_parse.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>

#include "proto/base/text/words.h"

bool host_port_split(const char *endpoint, struct host_port *ret)
{
    const char *source = endpoint + 6, *colon = strrchr(endpoint, ':'),
               *end = strrchr(endpoint, ';');
    const char *host = end ? end + 1 : source;
    if (strncmp(endpoint, "tcp://", 6) != 0 || colon <= host)
        return false;
    size_t len = (size_t)(colon - host), source_len = (size_t)(host - source);
    if (len > 2 && host[0] == '[' && host[len - 1] == ']') {
        host++;
        len -= 2;
    }
    if (len >= sizeof ret->host || source_len >= sizeof ret->source || !colon[1] ||
        strlen(colon + 1) >= sizeof ret->port)
        return false;
    (void)snprintf(ret->source, sizeof ret->source, "%.*s", (int)source_len, source);
    (void)snprintf(ret->host, sizeof ret->host, "%.*s", (int)len, host);
    (void)snprintf(ret->port, sizeof ret->port, "%s", colon + 1);
    return true;
}

bool hosts_next(const char **rest, char ret[ONE_HOST_BYTES])
{
    struct slice host;
    if (!item_take(rest, &host))
        return false;
    (void)snprintf(ret, ONE_HOST_BYTES, "tcp://%.*s", SLICE_FMT(host));
    return true;
}

bool hosts_split(const char *endpoint, struct hosts *ret)
{
    char host[ONE_HOST_BYTES];
    ret->count = 0;
    if (strncmp(endpoint, "tcp://", strlen("tcp://")) != 0)
        return false;
    for (const char *rest = endpoint + strlen("tcp://"); hosts_next(&rest, host); ret->count++)
        if (ret->count == HOSTS_MAX || !host_port_split(host, &ret->list[ret->count]))
            return false;
    return ret->count > 0;
}

static const char *check_ipc_path(const char *path)
{
    size_t len = strlen(path);
    return len && len < sizeof((struct sockaddr_un *)NULL)->sun_path
               ? NULL
               : "the path after ipc:// must be 1 to 107 bytes long";
}

static bool is_port(const char *text, unsigned long least)
{
    unsigned long port = strtoul(text, NULL, 10);
    return !text[strspn(text, "0123456789")] && port >= least && port <= UINT16_MAX;
}

/* Returns what is wrong with an endpoint that has one address, or NULL. */
static const char *check_one_address(const char *endpoint, bool bind)
{
    struct host_port of;
    if (strncmp(endpoint, "ipc://", 6) == 0)
        return check_ipc_path(endpoint + 6);
    if (strncmp(endpoint, "tcp://", 6) != 0)
        return "it must begin with tcp:// or ipc://";
    if (!strchr(endpoint + 6, ':'))
        return "the port is missing; use tcp://HOST:PORT";
    if (!host_port_split(endpoint, &of) || strpbrk(of.host, " \t\r\n/"))
        return "use tcp://HOST:PORT";
    if (bind)
        return is_port(of.port, 0) || strcmp(of.port, "*") == 0
                   ? NULL
                   : "the port must be a number up to 65535, or * for any free port";
    if (strcmp(of.host, "*") == 0)
        return "cannot connect to *; specify a host";
    return is_port(of.port, 1) ? NULL : "the port must be a number from 1 to 65535";
}

/* Returns what is wrong with the endpoint, or NULL. One to connect to may have several addresses,
 * as in "tcp://HOST:PORT,HOST:PORT". */
static const char *check_all_addresses(const char *endpoint, bool bind)
{
    char host[ONE_HOST_BYTES];
    const char *fault = NULL, *rest = endpoint + strlen("tcp://");
    if (bind || strncmp(endpoint, "tcp://", strlen("tcp://")) != 0 || !strchr(endpoint, ','))
        return check_one_address(endpoint, bind);
    for (int count = 0; !fault && hosts_next(&rest, host); count++)
        fault = count == HOSTS_MAX ? "a broker can have at most 8 addresses"
                                   : check_one_address(host, false);
    return fault;
}

static int check_endpoint(const char *endpoint, bool bind, char *why, size_t why_size)
{
    char whole[ONE_HOST_BYTES];
    const char *fault = check_all_addresses(endpoint, bind);
    if (!fault)
        return 0;
    int len = snprintf(whole, sizeof whole, "tcp://%s", endpoint);
    if (len > 0 && (size_t)len < sizeof whole && !check_all_addresses(whole, bind))
        (void)snprintf(why, why_size, "invalid endpoint \"%s\": write %s", endpoint, whole);
    else
        (void)snprintf(why, why_size, "invalid endpoint \"%s\": %s", endpoint, fault);
    return MUSTER_EINVAL;
}

int endpoint_check_for_connect(const char *endpoint, char *why, size_t why_size)
{
    return check_endpoint(endpoint, false, why, why_size);
}

int endpoint_check_for_bind(const char *endpoint, char *why, size_t why_size)
{
    return check_endpoint(endpoint, true, why, why_size);
}
