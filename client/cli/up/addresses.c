/* addresses.c: chooses addresses, and reads those that the parts have got. */
#include "client/cli/up/addresses.h"

#include <arpa/inet.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/base/map.h"

#define WEB_PORT     7680
#define WEB_ADDRESS  "127.0.0.1:7680"
#define BROKER_PORTS 7670 /* the first of them */

const char *const socket_names[SOCKET_COUNT] = {"frontend", "backend", "feed"};

static const char *asked_of_socket(const struct up *up, enum broker_socket socket)
{
    static const char *const variables[SOCKET_COUNT] = {"MUSTERD_FRONTEND", "MUSTERD_BACKEND",
                                                        "MUSTERD_FEED"};
    return config_file_value(&up->config, SECTION_BROKER, socket_names[socket], variables[socket]);
}

/* Returns HOST:PORT. */
static const char *address_of_web(const struct up *up)
{
    const char *asked = up->options->listen;
    if (!asked)
        asked = config_file_value(&up->config, SECTION_WEB, "listen", "MUSTER_WEB_LISTEN");
    return asked ? asked : WEB_ADDRESS;
}

static bool has_usual_port(const struct up *up)
{
    const char *colon = strrchr(address_of_web(up), ':');
    return colon && strtoul(colon + 1, NULL, 10) == WEB_PORT;
}

bool address_is_open(const struct up *up)
{
    const char *address = address_of_web(up);
    return !begins(address, "127.") && !begins(address, "localhost:") && !begins(address, "[::1]:");
}

/* An abstract socket leaves no file behind, and works however long the directory's path is. */
const char *address_of_socket(const struct up *up, enum broker_socket socket,
                              char room[ADDRESS_BYTES])
{
    if (*up->endpoints[socket])
        return up->endpoints[socket];
    if (asked_of_socket(up, socket) || has_usual_port(up))
        return NULL;
    (void)snprintf(room, ADDRESS_BYTES, "ipc://@muster-%08" PRIx32 "-%s",
                   (uint32_t)hash_bytes(slice_str(up->data)), socket_names[socket]);
    return room;
}

static bool is_taken(unsigned port)
{
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons((uint16_t)port),
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int on = 1, fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    bool taken = bind(fd, (struct sockaddr *)&address, sizeof address) && errno == EADDRINUSE;
    (void)close(fd);
    return taken;
}

/* The broker's own advice would name an option that `muster up` does not have. */
int addresses_check(const struct up *up)
{
    unsigned port =
        strcmp(address_of_web(up), WEB_ADDRESS) == 0 && is_taken(WEB_PORT) ? WEB_PORT : 0;
    for (enum broker_socket i = 0; i < SOCKET_COUNT && !port && has_usual_port(up); i++)
        if (!asked_of_socket(up, i) && is_taken(BROKER_PORTS + i))
            port = BROKER_PORTS + i;
    if (!port)
        return 0;
    return cli_error_code(up->cli, EXIT_FAILURE, err_code(MUSTER_EINUSE),
                          "port %u is in use, perhaps by another muster: stop that one, or run "
                          "this one beside it with --listen 127.0.0.1:%u",
                          port, WEB_PORT + 10);
}

/* Copies what follows " KEY=", up to the next `end`. */
static void take_value(const char *line, const char *key, const char *end, char ret[ADDRESS_BYTES])
{
    char pattern[20];
    int len = snprintf(pattern, sizeof pattern, " %s=", key);
    const char *value = strstr(line, pattern);
    value = value ? value + len : "";
    const char *stop = strstr(value, end);
    (void)snprintf(ret, ADDRESS_BYTES, "%.*s", stop ? (int)(stop - value) : ADDRESS_BYTES - 1,
                   value);
}

void addresses_take_broker(struct up *up, const char *line)
{
    static const char *const ends[SOCKET_COUNT] = {" backend=", " feed=", "\n"};
    for (enum broker_socket i = 0; i < SOCKET_COUNT; i++)
        take_value(line, socket_names[i], ends[i], up->endpoints[i]);
}

void addresses_take_web(struct up *up, const char *line)
{
    char url[ADDRESS_BYTES];
    take_value(line, "url", "\n", url);
    const char *host = begins(url, "http://") ? url + strlen("http://") : url;
    (void)snprintf(up->listen, sizeof up->listen, "%.*s", (int)strcspn(host, "/"), host);
    const char *any = begins(host, "0.0.0.0:") ? "0.0.0.0" : begins(host, "[::]:") ? "[::]" : "";
    const char *here = !*any ? "" : *any == '[' ? "[::1]" : "127.0.0.1";
    (void)snprintf(up->url, sizeof up->url, "http://%s%.380s", here, host + strlen(any));
}

void addresses_take_channel(struct up *up, const char *line)
{
    char url[ADDRESS_BYTES];
    take_value(line, "channel", "\n", url);
    (void)snprintf(up->channel, sizeof up->channel, "%s",
                   url + (begins(url, "tcp://") ? strlen("tcp://") : 0));
}
