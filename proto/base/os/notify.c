/* notify.c: sends the datagrams, and reads the variables. */
#include "proto/base/os/notify.h"

#include <errno.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "proto/base/os/clock.h"

#define SEND_US 500000

static struct {
    struct sockaddr_un address;
    socklen_t address_len; /* 0: nobody is listening */
    uint64_t interval_ms;  /* between signs of life; 0: none expected */
    uint64_t due_ms;
} watcher;

/* An absolute path, or @ and an abstract name. */
static void read_address(const char *name)
{
    size_t len = name ? strlen(name) : 0;
    if (len < 2 || len >= sizeof watcher.address.sun_path || (*name != '/' && *name != '@'))
        return;
    watcher.address.sun_family = AF_UNIX;
    memcpy(watcher.address.sun_path, name, len);
    if (*name == '@')
        watcher.address.sun_path[0] = '\0';
    watcher.address_len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len);
}

/* A positive number, or 0. */
static uint64_t read_number(const char *text)
{
    char *end;
    if (!text || *text < '0' || *text > '9')
        return 0;
    errno = 0;
    unsigned long long number = strtoull(text, &end, 10);
    return errno || *end ? 0 : number;
}

/* Two signs of life within the time after which systemd considers the process dead. */
static void read_watchdog(const char *usec, const char *pid)
{
    uint64_t time_us = read_number(usec);
    if (!time_us || (pid && read_number(pid) != (uint64_t)getpid()))
        return;
    watcher.interval_ms = time_us / 2000 ? time_us / 2000 : 1;
    watcher.due_ms = clock_ms() + watcher.interval_ms;
}

void notify_open(void)
{
    memset(&watcher, 0, sizeof watcher);
    read_address(getenv("NOTIFY_SOCKET"));
    if (watcher.address_len)
        read_watchdog(getenv("WATCHDOG_USEC"), getenv("WATCHDOG_PID"));
    (void)unsetenv("NOTIFY_SOCKET");
    (void)unsetenv("WATCHDOG_USEC");
    (void)unsetenv("WATCHDOG_PID");
}

void notify_state(const char *state)
{
    static const struct timeval patience = {.tv_usec = SEND_US};
    int saved = errno,
        fd = watcher.address_len ? socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0) : -1;
    if (fd < 0)
        return;
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    (void)sendto(fd, state, strlen(state), MSG_NOSIGNAL, (const struct sockaddr *)&watcher.address,
                 watcher.address_len);
    (void)close(fd);
    errno = saved;
}

uint64_t notify_deadline(void)
{
    return watcher.interval_ms ? watcher.due_ms : UINT64_MAX;
}

void notify_alive(uint64_t now_ms)
{
    if (now_ms < notify_deadline())
        return;
    watcher.due_ms = now_ms + watcher.interval_ms;
    notify_state("WATCHDOG=1");
}
