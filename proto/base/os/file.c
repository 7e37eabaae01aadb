/* file.c: reads and replaces whole files. */
#include "proto/base/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define READ_BYTES 65536

int file_read_all(int fd, struct buf *out)
{
    for (;;) {
        uint8_t beyond; /* once all is full: is there more? */
        size_t room = out->max - out->len;
        size_t want = room < READ_BYTES ? room : READ_BYTES;
        uint8_t *to = room ? buf_reserve(out, want) : &beyond;
        if (!to)
            return MUSTER_ENOMEM;
        ssize_t got = read(fd, to, room ? want : 1);
        if (got < 0 && errno == EINTR)
            continue;
        if (got < 0)
            return MUSTER_EIO;
        if (got == 0)
            return 0;
        if (!room)
            return MUSTER_ETOOBIG;
        out->len += (size_t)got;
    }
}

int file_read(const char *path, struct buf *out)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return MUSTER_EIO;
    int error = file_read_all(fd, out), reason = errno;
    (void)close(fd);
    errno = reason;
    return error;
}

ssize_t file_read_start(const char *path, char *ret, size_t ret_size)
{
    struct stat info;
    if (stat(path, &info) || !S_ISREG(info.st_mode))
        return -1;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return -1;
    ssize_t len = read(fd, ret, ret_size - 1);
    (void)close(fd);
    if (len >= 0)
        ret[len] = 0;
    return len;
}

/* A disk that refuses this file refuses the data too, and that is the error to report. */
static void hide_from_git(const char *directory)
{
    static const char everything[] = "*\n";
    char path[PATH_MAX + sizeof "/" GITIGNORE_FILE];
    (void)snprintf(path, sizeof path, "%s/" GITIGNORE_FILE, directory);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    if (fd < 0)
        return;
    (void)!write(fd, everything, strlen(everything));
    (void)close(fd);
}

int file_make_data_directory(const char *path)
{
    if (mkdir(path, 0700))
        return -1;
    hide_from_git(path);
    return 0;
}

bool file_beside_program(const char *name, char ret[PATH_MAX])
{
    size_t name_size = strlen(name) + 1;
    ssize_t len = name_size < PATH_MAX ? readlink("/proc/self/exe", ret, PATH_MAX - name_size) : 0;
    char *slash = len > 0 ? memrchr(ret, '/', (size_t)len) : NULL;
    if (slash)
        memcpy(slash + 1, name, name_size);
    return slash != NULL;
}

void file_name_other_owner(const char *path, const char *directory, char *why, size_t why_size)
{
    struct stat file;
    struct passwd entry, *owner = NULL;
    char room[1024];
    size_t len = strlen(why);
    if (lstat(path, &file) || file.st_uid == geteuid())
        return;
    (void)getpwuid_r(file.st_uid, &entry, room, sizeof room, &owner);
    (void)snprintf(why + len, why_size - len,
                   " (it is owned by user %u%s%s): run chown -R %u %.150s", file.st_uid,
                   owner ? ", " : "", owner ? owner->pw_name : "", geteuid(), directory);
}

const char *file_error_text(int error)
{
    return error == MUSTER_EIO ? strerror(errno) : err_text(error);
}

bool file_replace(const char *path, const struct buf *content, bool durable)
{
    char fresh[PATH_MAX + sizeof ".new"];
    (void)snprintf(fresh, sizeof fresh, "%s.new", path);
    errno = ENOMEM;
    FILE *file = content->error ? NULL : fopen(fresh, "we");
    if (!file)
        return false;
    bool written = fwrite(content->data, 1, content->len, file) == content->len &&
                   fflush(file) == 0 && (!durable || fdatasync(fileno(file)) == 0);
    return fclose(file) == 0 && written && rename(fresh, path) == 0;
}

bool file_read_line(const char *path, char *ret, size_t ret_size)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return false;
    ssize_t len = read(fd, ret, ret_size - 1);
    int reason = errno;
    (void)close(fd);
    errno = reason;
    if (len > 0 && ret[len - 1] == '\n')
        len--;
    if (len >= 0)
        ret[len] = '\0';
    return len >= 0;
}

bool file_replace_with_line(const char *path, const char *line)
{
    struct buf content;
    buf_init(&content, SIZE_MAX / 2);
    (void)buf_printf(&content, "%s\n", line);
    bool replaced = file_replace(path, &content, true);
    buf_fini(&content);
    return replaced;
}

bool file_is_same(const char *path, const char *other)
{
    struct stat a, b;
    return !stat(path, &a) && !stat(other, &b) && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}
