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
#define FILE_HEADER                                                                                \
    "# Who may ask muster web for what; `muster web token` adds a line. Each is\n"                 \
    "# NAME ROLE HASH [QUEUE-PATTERN...] [schedule=PATTERN...]; to revoke a token, delete its "    \
    "line,\n# and reload muster web.\n"

struct file_update {
    char path[PATH_MAX], new_path[PATH_MAX + 8]; /* the real path of the file; its replacement */
    int fd;                                      /* the current file, locked */
    struct stat info;
    char *why;
    size_t why_size;
};

static int format_errno_message(struct file_update *a, const char *what, const char *path)
{
    (void)snprintf(a->why, a->why_size, "cannot %s %s: %s", what, path, strerror(errno));
    return MUSTER_EIO;
}

/* Opens and locks the tokens file. If another process replaced the file while this one waited for
 * the lock, it locks the new file instead. */
static int open_and_lock(struct file_update *a)
{
    for (;;) {
        struct stat now;
        a->fd = open(a->path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
        if (a->fd < 0 || flock(a->fd, LOCK_EX) || fstat(a->fd, &a->info))
            return format_errno_message(a, "open", a->path);
        if (stat(a->path, &now) == 0 && now.st_ino == a->info.st_ino &&
            now.st_dev == a->info.st_dev)
            return 0;
        (void)close(a->fd);
    }
}

static void append_patterns(struct buf *text, const char *before, const struct access *access)
{
    for (uint32_t i = 0; i < access->count; i++)
        (void)buf_printf(text, " %s%.*s", before, SLICE_FMT(access->patterns[i]));
}

static int build_content_with_token(const struct file_update *a, const struct token *token,
                                    struct buf *text)
{
    char hash[CURVE_TEXT_BYTES];
    curve_format(token->hash, hash);
    int error = file_read_all(a->fd, text);
    if (!error && text->len == 0)
        (void)buf_append(text, FILE_HEADER, strlen(FILE_HEADER));
    else if (!error && text->data[text->len - 1] != '\n') /* only in a file without tokens */
        (void)buf_append(text, "\n", 1);
    (void)buf_printf(text, "%s %s %s", token->name, web_role_names[token->role], hash);
    append_patterns(text, "", &token->queues);
    append_patterns(text, "schedule=", &token->schedules);
    (void)buf_printf(text, "%s%s\n", token->manages_schedules ? " " TOKEN_MANAGES_SCHEDULES : "",
                     token->manages_queues ? " " TOKEN_MANAGES_QUEUES : "");
    return error ? error : text->error;
}

/* Writes the replacement with the owner and mode of the current file, since root may add a token to
 * a file that a service reads. */
static int write_new_file(struct file_update *a, struct slice text)
{
    (void)unlink(a->new_path); /* left by a process that was killed */
    int fd = open(a->new_path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return format_errno_message(a, "write", a->new_path);
    bool done =
        fchown(fd, a->info.st_uid, a->info.st_gid) == 0 && fchmod(fd, a->info.st_mode & 0770) == 0;
    while (done && text.len) {
        ssize_t wrote = write(fd, text.data, text.len);
        done = wrote > 0 || errno == EINTR;
        if (wrote > 0)
            text = slice_of(text.data + wrote, text.len - (size_t)wrote);
    }
    done = done && fsync(fd) == 0;
    int error = done ? 0 : format_errno_message(a, "write", a->new_path);
    if (close(fd) && !error)
        error = format_errno_message(a, "write", a->new_path);
    return error;
}

/* Syncs the file's directory, so that the rename survives a power failure. */
static int sync_directory(struct file_update *a)
{
    char *slash = strrchr(a->new_path, '/');
    if (slash)
        slash[slash == a->new_path ? 1 : 0] = '\0'; /* the root keeps its slash */
    const char *folder = slash ? a->new_path : ".";
    int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int error = fd < 0 || fsync(fd) ? format_errno_message(a, "sync", folder) : 0;
    if (fd >= 0)
        (void)close(fd);
    return error;
}

static int rewrite_file_with_token(struct file_update *a, const struct token *token)
{
    struct buf text;
    buf_init(&text, FILE_MAX_BYTES);
    int error = build_content_with_token(a, token, &text);
    if (error)
        (void)snprintf(a->why, a->why_size, "%s: %s", a->path, file_error_text(error));
    else
        error = write_new_file(a, buf_slice(&text));
    if (!error && rename(a->new_path, a->path))
        error = format_errno_message(a, "replace", a->path);
    if (error)
        (void)unlink(a->new_path);
    buf_fini(&text);
    return error ? error : sync_directory(a);
}

int tokens_append_to_file(const char *path, const struct token *token, char *why, size_t why_size)
{
    struct file_update a = {.fd = -1, .why = why, .why_size = why_size};
    struct tokens *existing = NULL;
    if (!realpath(path, a.path)) /* the file does not exist yet */
        (void)snprintf(a.path, sizeof a.path, "%s", path);
    (void)snprintf(a.new_path, sizeof a.new_path, "%s.new", a.path);
    int error = open_and_lock(&a);
    if (!error)
        error = tokens_read(a.path, &existing, why, why_size);
    if (!error && strmap_get(&existing->by_name, slice_str(token->name))) {
        (void)snprintf(why, why_size,
                       "%s already has a token named %s; use another name, or remove the existing "
                       "token from the file first",
                       path, token->name);
        error = MUSTER_EINUSE;
    }
    if (!error)
        error = rewrite_file_with_token(&a, token);
    if (a.fd >= 0)
        (void)close(a.fd);
    tokens_free(&existing);
    return error;
}
