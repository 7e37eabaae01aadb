/* socket_info.c: the system calls on libzmq's descriptors. */
#include "proto/conn/socket_info.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#ifdef __GLIBC__
#include <linux/tcp.h> /* glibc's own struct tcp_info ends before the counts of bytes */
#else
#include <netinet/tcp.h>
#endif

uint64_t socket_identity(int fd)
{
    struct stat status;
    if (fstat(fd, &status) != 0 || !S_ISSOCK(status.st_mode))
        return 0;
    return status.st_ino;
}

uint64_t socket_bytes_received(int fd)
{
    struct tcp_info info = {0}; /* an old kernel fills in only the start */
    socklen_t size = sizeof info;
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0)
        return 0;
    return info.tcpi_bytes_received;
}

uint16_t socket_local_port(int fd)
{
    union {
        struct sockaddr_in6 ipv6;
        struct sockaddr_in ipv4;
        struct sockaddr any;
    } address = {0};
    socklen_t size = sizeof address;
    if (getsockname(fd, &address.any, &size) != 0)
        return 0;
    if (address.any.sa_family == AF_INET)
        return ntohs(address.ipv4.sin_port);
    return address.any.sa_family == AF_INET6 ? ntohs(address.ipv6.sin6_port) : 0;
}

/* Works on a copy of the descriptor, which libzmq cannot reuse between the check and the call. */
void socket_disconnect(int fd, uint64_t identity)
{
    int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    if (copy < 0)
        return;
    if (socket_identity(copy) == identity)
        (void)shutdown(copy, SHUT_RDWR);
    (void)close(copy);
}
