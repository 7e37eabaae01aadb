/* zone_file.c: reads with a limit. Anything but a regular file is not read, because a pipe would
 * block. */
#include "client/cron/zone/zone_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/os/file.h"

static int check_kind(const struct stat *st, size_t max)
{
    if (S_ISDIR(st->st_mode))
        return MUSTER_ENOTFOUND;
    if (!S_ISREG(st->st_mode)) {
        errno = EINVAL;
        return MUSTER_EIO;
    }
    return (uint64_t)st->st_size > max ? MUSTER_ETOOBIG : 0;
}

int zone_file_read(const char *path, struct buf *ret, struct file_stamp *ret_stamp)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    if (fd < 0)
        return errno == ENOENT || errno == ENOTDIR ? MUSTER_ENOTFOUND : MUSTER_EIO;
    struct stat st;
    int error = fstat(fd, &st) ? MUSTER_EIO : check_kind(&st, ret->max);
    if (!error)
        error = file_read_all(fd, ret);
    int why = errno;
    close(fd);
    errno = why;
    if (!error)
        *ret_stamp = file_stamp_from_stat(&st);
    return error;
}

bool zone_file_changed(const char *path, const struct file_stamp *stamp)
{
    struct stat st;
    return stat(path, &st) || !file_stamp_eq(file_stamp_from_stat(&st), *stamp);
}
