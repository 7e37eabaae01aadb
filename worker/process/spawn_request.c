/* spawn_request.c: sends and receives requests to start a command, together with their
 * descriptors. */
#include "worker/process/spawn_request.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "proto/base/err.h"

union control_buffer {
    struct cmsghdr align;
    char bytes[CMSG_SPACE(sizeof(int) * SPAWN_REQUEST_FDS)];
};

_Static_assert(offsetof(struct spawn_request, job) == sizeof(uint32_t), "the parts are neighbours");

int spawn_request_send(int socket, uint32_t command, const struct job_env *job, const int *fds,
                       size_t count)
{
    union control_buffer control;
    struct iovec parts[] = {{&command, sizeof command},
                            {(void *)(uintptr_t)job, JOB_ENV_MIN_BYTES + strlen(job->checkpoint)},
                            {(void *)(uintptr_t)job->arg, strlen(job->arg) + 1}};
    struct msghdr m = {.msg_iov = parts,
                       .msg_iovlen = sizeof parts / sizeof *parts,
                       .msg_control = control.bytes,
                       .msg_controllen = (socklen_t)CMSG_SPACE(sizeof(int) * count)};
    struct cmsghdr *c;
    ssize_t n;

    memset(&control, 0, sizeof control);
    c = CMSG_FIRSTHDR(&m);
    c->cmsg_level = SOL_SOCKET;
    c->cmsg_type = SCM_RIGHTS;
    c->cmsg_len = (socklen_t)CMSG_LEN(sizeof(int) * count);
    memcpy(CMSG_DATA(c), fds, sizeof(int) * count);
    do {
        n = sendmsg(socket, &m, MSG_NOSIGNAL);
    } while (n < 0 && errno == EINTR);
    if (n < 0)
        return errno == EPIPE || errno == ECONNRESET ? MUSTER_ECLOSED : MUSTER_EIO;
    return 0;
}

/* In a message, the argument directly follows the used part of the checkpoint. */
static void move_arg_into_place(struct job_env *job)
{
    const char *sent = (const char *)job + JOB_ENV_MIN_BYTES + strlen(job->checkpoint);

    memmove(job->arg, sent, strlen(sent) + 1);
}

int spawn_request_receive(int socket, struct spawn_request *ret, int fds[SPAWN_REQUEST_FDS],
                          size_t *ret_count)
{
    union control_buffer control;
    struct iovec part = {ret, sizeof *ret};
    struct msghdr m = {.msg_iov = &part,
                       .msg_iovlen = 1,
                       .msg_control = control.bytes,
                       .msg_controllen = sizeof control.bytes};
    ssize_t n = recvmsg(socket, &m, MSG_CMSG_CLOEXEC);
    const struct cmsghdr *c = CMSG_FIRSTHDR(&m);

    *ret_count = 0;
    if (n == 0 || (n < 0 && errno != EINTR && errno != EAGAIN))
        return 0;
    if (n < (ssize_t)(offsetof(struct spawn_request, job) + JOB_ENV_MIN_BYTES))
        return -1;
    move_arg_into_place(&ret->job);
    if (c && c->cmsg_type == SCM_RIGHTS) {
        *ret_count = (c->cmsg_len - CMSG_LEN(0)) / sizeof(int);
        memcpy(fds, CMSG_DATA(c), sizeof(int) * *ret_count);
    }
    return 1;
}

void spawn_request_close_fds(const int *fds, size_t count)
{
    for (size_t i = 0; i < count; i++)
        close(fds[i]);
}
