/* ipc_file.c: binds a Unix socket to its path, and replaces a file there only if it is the socket
 * of a dead process. */
#include "broker/net/ipc_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#define BACKLOG    4096
#define LOCK_TRIES 100
#define IPC        "ipc://"

static const char has_listener[] = "another process is listening on this socket";

const char *ipc_file_path(const char *endpoint)
{
    bool is_file = strncmp(endpoint, IPC, strlen(IPC)) == 0 && !strchr("@*", endpoint[strlen(IPC)]);
    return is_file ? endpoint + strlen(IPC) : NULL;
}

static int open_socket(void)
{
    return socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
}

/* Returns why the path cannot be used, or NULL if it is free or nobody listens there any more. */
static const char *why_path_unusable(const char *path, const struct sockaddr_un *address)
{
    struct stat status;
    if (lstat(path, &status))
        return errno == ENOENT ? NULL : strerror(errno);
    if (!S_ISSOCK(status.st_mode))
        return "the path exists and is not a socket";
    int fd = open_socket();
    int failed = 0;
    if (fd < 0 || connect(fd, (const struct sockaddr *)address, sizeof *address) != 0)
        failed = errno;
    if (fd >= 0)
        (void)close(fd);
    if (failed == ECONNREFUSED || failed == ENOENT)
        return NULL;
    return failed && failed != EAGAIN ? strerror(failed) : has_listener;
}

int ipc_file_check(const char *path, char *why, size_t why_size)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    (void)snprintf(address.sun_path, sizeof address.sun_path, "%s", path);
    const char *problem = why_path_unusable(path, &address);
    if (access(dirname(address.sun_path), W_OK | X_OK) != 0)
        problem = strerror(errno);
    if (!problem)
        return 0;
    (void)snprintf(why, why_size, "cannot bind ipc://%s: %s", path, problem);
    return problem == has_listener ? MUSTER_EBUSY : MUSTER_EIO;
}

/* If two brokers start at the same time, both could find the socket of a dead one and replace it.
 * So each locks the directory while it checks, removes and binds. That takes almost no time: if the
 * lock is held for longer, its owner is not a broker, and the lock is ignored. */
static int lock_folder(const char *path)
{
    const struct timespec moment = {.tv_nsec = 2000000};
    char copy[sizeof((struct ipc_file *)NULL)->path];
    (void)snprintf(copy, sizeof copy, "%s", path);
    int fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    for (int i = 0; fd >= 0 && i < LOCK_TRIES && flock(fd, LOCK_EX | LOCK_NB); i++)
        (void)nanosleep(&moment, NULL);
    return fd;
}

/* Returns NULL, or the reason for a failure. */
static const char *bind_and_listen(int fd, const char *path)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    (void)snprintf(address.sun_path, sizeof address.sun_path, "%s", path);
    const char *in_use = why_path_unusable(path, &address);
    if (in_use)
        return in_use;
    (void)unlink(path);
    if (bind(fd, (const struct sockaddr *)&address, sizeof address) != 0 ||
        listen(fd, BACKLOG) != 0)
        return strerror(errno);
    return NULL;
}

int ipc_file_listen(const char *path, struct ipc_file *ret, int *ret_fd, char *why, size_t why_size)
{
    struct stat status = {0};
    int fd = open_socket(), folder = lock_folder(path);
    const char *problem = fd < 0 ? strerror(errno) : bind_and_listen(fd, path);
    if (folder >= 0)
        (void)close(folder);
    if (problem) {
        (void)snprintf(why, why_size, "cannot bind ipc://%s: %s", path, problem);
        if (fd >= 0)
            (void)close(fd);
        return MUSTER_EIO;
    }
    (void)lstat(path, &status);
    *ret = (struct ipc_file){.device = status.st_dev, .inode = status.st_ino};
    (void)snprintf(ret->path, sizeof ret->path, "%s", path);
    *ret_fd = fd;
    return 0;
}

void ipc_file_remove(struct ipc_file *file)
{
    struct stat status;
    if (file->path[0] && !lstat(file->path, &status) && status.st_dev == file->device &&
        status.st_ino == file->inode)
        (void)unlink(file->path);
    file->path[0] = '\0';
}
