/* tokens_add.c: adds a line to the tokens file. Writes a new file and renames it, so that nobody
 * reads an incomplete one. A lock serializes concurrent additions. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/web/auth/tokens.h"
#include "proto/base/os/file.h"
#include "proto/conn/curve.h"

#define FILE_MAX_BYTES (64u << 20)
#define HEAD                                                                                       \
    "# Who may ask muster web for what; `muster web token` adds a line. Each is\n"                 \
    "# NAME ROLE HASH [QUEUE-PATTERN...] [schedule=PATTERN...]; to revoke a token, delete its "    \
    "line,\n# and reload muster web.\n"

struct adding {
    char path[PATH_MAX], fresh[PATH_MAX + 8]; /* the real path of the file; its replacement */
    int fd;                                   /* the current file, locked */
    struct stat about;
    char *why;
    size_t why_size;
};

static int failed(struct adding *a, const char *what, const char *path)
{
    (void)snprintf(a->why, a->why_size, "cannot %s %s: %s", what, path, strerror(errno));
    return MUSTER_EIO;
}

/* The file may have been replaced while waiting for its lock; then locks the new one. */
static int lock(struct adding *a)
{
    for (;;) {
        struct stat now;
        a->fd = open(a->path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
        if (a->fd < 0 || flock(a->fd, LOCK_EX) || fstat(a->fd, &a->about))
            return failed(a, "open", a->path);
        if (stat(a->path, &now) == 0 && now.st_ino == a->about.st_ino &&
            now.st_dev == a->about.st_dev)
            return 0;
        (void)close(a->fd);
    }
}

static void append_patterns(struct buf *text, const char *before, const struct access *access)
{
    for (uint32_t i = 0; i < access->count; i++)
        (void)buf_printf(text, " %s%.*s", before, SLICE_FMT(access->patterns[i]));
}

static int make_text(const struct adding *a, const struct token *token, struct buf *text)
{
    char hash[CURVE_TEXT_BYTES];
    curve_format(token->hash, hash);
    int error = file_read_all(a->fd, text);
    if (!error && text->len == 0)
        (void)buf_append(text, HEAD, strlen(HEAD));
    (void)buf_printf(text, "%s %s %s", token->name, web_role_names[token->role], hash);
    append_patterns(text, "", &token->queues);
    append_patterns(text, "schedule=", &token->schedules);
    (void)buf_printf(text, "%s\n", token->manages_schedules ? " " TOKEN_MANAGES : "");
    return error ? error : text->error;
}

/* Keeps the owner and mode, since root may add to a file that a service reads. */
static int write_fresh(struct adding *a, struct slice text)
{
    (void)unlink(a->fresh); /* left by a process that was killed */
    int fd = open(a->fresh, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return failed(a, "write", a->fresh);
    bool done = fchown(fd, a->about.st_uid, a->about.st_gid) == 0 &&
                fchmod(fd, a->about.st_mode & 0770) == 0;
    while (done && text.len) {
        ssize_t wrote = write(fd, text.data, text.len);
        done = wrote > 0 || errno == EINTR;
        if (wrote > 0)
            text = slice_of(text.data + wrote, text.len - (size_t)wrote);
    }
    done = done && fsync(fd) == 0;
    int error = done ? 0 : failed(a, "write", a->fresh);
    if (close(fd) && !error)
        error = failed(a, "write", a->fresh);
    return error;
}

/* Makes the change survive a power failure. */
static int sync_folder(struct adding *a)
{
    char *slash = strrchr(a->fresh, '/');
    if (slash)
        slash[slash == a->fresh] = '\0';
    const char *folder = slash ? a->fresh : ".";
    int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int error = fd < 0 || fsync(fd) ? failed(a, "sync", folder) : 0;
    if (fd >= 0)
        (void)close(fd);
    return error;
}

static int replace(struct adding *a, const struct token *token)
{
    struct buf text;
    buf_init(&text, FILE_MAX_BYTES);
    int error = make_text(a, token, &text);
    if (error)
        (void)snprintf(a->why, a->why_size, "%s: %s", a->path, file_error_text(error));
    else
        error = write_fresh(a, buf_slice(&text));
    if (!error && rename(a->fresh, a->path))
        error = failed(a, "replace", a->path);
    if (error)
        (void)unlink(a->fresh);
    buf_fini(&text);
    return error ? error : sync_folder(a);
}

int tokens_add(const char *path, const struct token *token, char *why, size_t why_size)
{
    struct adding a = {.fd = -1, .why = why, .why_size = why_size};
    struct tokens *there = NULL;
    if (!realpath(path, a.path)) /* it does not exist yet */
        (void)snprintf(a.path, sizeof a.path, "%s", path);
    (void)snprintf(a.fresh, sizeof a.fresh, "%s.new", a.path);
    int error = lock(&a);
    if (!error)
        error = tokens_read_allow_empty(a.path, &there, why, why_size);
    if (!error && strmap_get(&there->by_name, slice_str(token->name))) {
        (void)snprintf(why, why_size,
                       "%s already has a token %s; use another name, or delete its line first",
                       path, token->name);
        error = MUSTER_EINUSE;
    }
    if (!error)
        error = replace(&a, token);
    if (a.fd >= 0)
        (void)close(a.fd);
    tokens_free(&there);
    return error;
}
