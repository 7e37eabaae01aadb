/* file_watch.c: checks the inode, which is cheap, and reads the content only if that has
 * changed. */
#include "client/scheduler/file_watch.h"

#include <fcntl.h>
#include <unistd.h>

#include "proto/base/map.h"
#include "proto/base/os/file.h"
#include "proto/settings/yaml/yaml_tree.h"

/* Pipes are not read. */
static bool read_hash(const char *path, uint64_t *ret)
{
    struct buf content;
    struct stat st;
    int fd = stat(path, &st) == 0 && S_ISREG(st.st_mode)
                 ? open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
                 : -1;
    *ret = 0;
    if (fd < 0)
        return false;
    buf_init(&content, YAML_FILE_MAX);
    int error = file_read_all(fd, &content);
    if (!error)
        *ret = hash_bytes(buf_slice(&content));
    buf_fini(&content);
    (void)close(fd);
    return error == 0;
}

void file_watch_begin(struct file_watch *w, const char *path)
{
    *w = (struct file_watch){.path = path};
    w->stamp = file_stamp_of(path);
    w->there = read_hash(path, &w->hash);
}

bool file_watch_look(struct file_watch *w)
{
    struct file_stamp now = file_stamp_of(w->path);
    bool quiet = file_stamp_eq(now, w->stamp);
    w->stamp = now;
    if (!quiet || !w->unsettled) {
        w->unsettled = !quiet;
        return false;
    }
    uint64_t hash;
    bool there = read_hash(w->path, &hash);
    bool other = there != w->there || hash != w->hash;
    w->unsettled = false;
    w->there = there;
    w->hash = hash;
    return other;
}
