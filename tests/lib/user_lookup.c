/* user_lookup.c: a preloaded library that gets in the way of finding out who connects.
 *
 *   USER_LOOKUP=no_netlink    as in a sandbox that forbids AF_NETLINK
 *   USER_LOOKUP=no_inet_diag  as on a kernel without that module
 *   HOLD_GROUPS_FILE=PATH     while this file exists, the user database does not answer */
#include <dlfcn.h>
#include <errno.h>
#include <grp.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

static bool is_mode(const char *mode)
{
    const char *asked = getenv("USER_LOOKUP");
    return asked && strcmp(asked, mode) == 0;
}

int socket(int family, int type, int protocol)
{
    if (family == AF_NETLINK && is_mode("no_netlink")) {
        errno = EAFNOSUPPORT;
        return -1;
    }
    return (int)syscall(SYS_socket, family, type, protocol);
}

static bool is_netlink(int fd)
{
    int family = 0;
    socklen_t size = sizeof family;
    return !getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &family, &size) && family == AF_NETLINK;
}

/* The real kernel answers, about a protocol for which it has no module. */
ssize_t send(int fd, const void *data, size_t size, int flags)
{
    struct {
        struct nlmsghdr head;
        struct inet_diag_req_v2 body;
    } request;
    if (size == sizeof request && is_mode("no_inet_diag") && is_netlink(fd)) {
        data = memcpy(&request, data, size);
        request.body.sdiag_protocol = IPPROTO_EGP;
    }
    return syscall(SYS_sendto, fd, data, size, flags, NULL, 0);
}

int getgrnam_r(const char *name, struct group *group, char *room, size_t size, struct group **found)
{
    const char *hold = getenv("HOLD_GROUPS_FILE");
    __typeof__(getgrnam_r) *real;
    *(void **)&real = dlsym(RTLD_NEXT, "getgrnam_r");
    while (hold && access(hold, F_OK) == 0)
        (void)poll(NULL, 0, 10);
    return real(name, group, room, size, found);
}
