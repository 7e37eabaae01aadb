/* peer_owner.c: uses SO_PEERCRED for Unix sockets, and sock_diag(7) for TCP. */
#include "proto/conn/peer_owner.h"

#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "proto/base/os/file.h"

#define LOOPBACK_INDEX       1 /* of the interface, in every network namespace */
#define DEFAULT_OVERFLOW_UID 65534
#define UID_MAP_COUNT_COLUMN 2

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
    struct sockaddr_storage room;
};

struct diag_request {
    struct nlmsghdr head;
    struct inet_diag_req_v2 body;
};

struct diag_reply {
    struct nlmsghdr head;
    union {
        struct inet_diag_msg socket;
        struct nlmsgerr error;
    };
};

/* ---- sock_diag ---- */

/* The socket stays open, so that look-ups still work when descriptors run out. */
static struct {
    pthread_mutex_t lock;
    int fd;
    uint32_t sequence;
} diag = {.lock = PTHREAD_MUTEX_INITIALIZER, .fd = -1};

/* The kernel has answered by the time that send() returns. Returns the reply's size, or -1. */
static ssize_t exchange_with_kernel(struct diag_request *request, struct diag_reply *ret)
{
    if (diag.fd < 0)
        diag.fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    request->head.nlmsg_seq = ++diag.sequence;
    if (diag.fd < 0 || send(diag.fd, request, sizeof *request, 0) < 0)
        return -1;
    for (;;) {
        struct sockaddr_nl from = {0};
        socklen_t size = sizeof from;
        ssize_t got =
            recvfrom(diag.fd, ret, sizeof *ret, MSG_DONTWAIT, (struct sockaddr *)&from, &size);
        if (got < (ssize_t)(sizeof ret->head + sizeof ret->error))
            return -1;
        if (from.nl_pid == 0 && ret->head.nlmsg_seq == diag.sequence)
            return got;
    }
}

static void put_end(const union address *a, __be16 *ret_port, __be32 ret_host[4])
{
    if (a->any.sa_family == AF_INET) {
        *ret_port = a->v4.sin_port;
        memcpy(ret_host, &a->v4.sin_addr, sizeof a->v4.sin_addr);
    } else {
        *ret_port = a->v6.sin6_port;
        memcpy(ret_host, &a->v6.sin6_addr, sizeof a->v6.sin6_addr);
    }
}

static int find_socket(const union address *from, const union address *to,
                       struct inet_diag_msg *ret)
{
    struct diag_reply reply = {0};
    struct diag_request request = {
        .head = {.nlmsg_len = sizeof request,
                 .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                 .nlmsg_flags = NLM_F_REQUEST},
        .body = {.sdiag_family = (uint8_t)to->any.sa_family,
                 .sdiag_protocol = IPPROTO_TCP,
                 .id = {.idiag_if = LOOPBACK_INDEX, /* also finds a socket bound to the device */
                        .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}}};
    put_end(from, &request.body.id.idiag_sport, request.body.id.idiag_src);
    put_end(to, &request.body.id.idiag_dport, request.body.id.idiag_dst);

    (void)pthread_mutex_lock(&diag.lock);
    ssize_t got = exchange_with_kernel(&request, &reply);
    (void)pthread_mutex_unlock(&diag.lock);

    if (got > 0 && reply.head.nlmsg_type == NLMSG_ERROR && reply.error.error == -ENOENT)
        return MUSTER_EGONE;
    if (got != sizeof reply || reply.head.nlmsg_type != SOCK_DIAG_BY_FAMILY)
        return MUSTER_EIO;
    *ret = reply.socket;
    return 0;
}

/* ---- the owner ---- */

static bool get_peer(int fd, union address *ret)
{
    socklen_t size = sizeof *ret;
    return getpeername(fd, &ret->any, &size) == 0;
}

static int find_tcp_owner(int fd, const union address *own, uid_t *ret)
{
    union address peer = {0};
    struct inet_diag_msg found = {0};
    int error = get_peer(fd, &peer) ? find_socket(&peer, own, &found) : MUSTER_EGONE;
    if (error)
        return error;
    /* A closed socket has no inode, and is reported as root's. If the connection is gone, the
     * kernel reports whatever listens on the peer's port, or a new connection with its ports. */
    if (!found.idiag_inode || found.idiag_state == TCP_LISTEN || !get_peer(fd, &peer))
        return MUSTER_EGONE;
    *ret = found.idiag_uid;
    return 0;
}

static int find_unix_owner(int fd, uid_t *ret)
{
    struct ucred peer;
    socklen_t size = sizeof peer;
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size))
        return MUSTER_EIO;
    *ret = peer.uid;
    return 0;
}

int peer_owner_find(int fd, uid_t *ret)
{
    union address own = {0};
    socklen_t size = sizeof own;
    if (getsockname(fd, &own.any, &size))
        return MUSTER_EIO;
    return own.any.sa_family == AF_UNIX ? find_unix_owner(fd, ret) : find_tcp_owner(fd, &own, ret);
}

/* A kernel without inet_diag answers as if every peer had closed, so the only way to find out is to
 * try a connection. One socket is enough for that, since it can connect to itself. */
bool peer_owner_fails_for_tcp(void)
{
    union address at = {.v4 = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof at.v4;
    uid_t owner;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    bool is_connected =
        !bind(fd, &at.any, size) && !getsockname(fd, &at.any, &size) && !connect(fd, &at.any, size);
    bool fails = is_connected && (peer_owner_find(fd, &owner) || owner != geteuid());
    (void)close(fd);
    return fails;
}

/* ---- user namespaces ---- */

/* Returns the number in this column of the file's first line, or `otherwise`. */
static unsigned long read_number(const char *path, int column, unsigned long otherwise)
{
    char line[80], *at = line;
    unsigned long number = otherwise;
    if (file_read_line(path, line, sizeof line))
        for (int i = 0; i <= column; i++)
            number = strtoul(at, &at, 10);
    return number;
}

static unsigned long overflow_uid;
static bool are_all_users_mapped;

static void read_user_namespace(void)
{
    overflow_uid = read_number("/proc/sys/kernel/overflowuid", 0, DEFAULT_OVERFLOW_UID);
    are_all_users_mapped = read_number("/proc/self/uid_map", UID_MAP_COUNT_COLUMN, 0) == UINT32_MAX;
}

bool peer_owner_is_ambiguous(uid_t uid)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, read_user_namespace);
    return uid == overflow_uid && !are_all_users_mapped;
}
