/* file_stamp.h: tells whether a path still leads to the same file with the same content. */
#ifndef PROTO_BASE_OS_FILE_STAMP_H
#define PROTO_BASE_OS_FILE_STAMP_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

/* All zero: there is no file. */
struct file_stamp {
    uint64_t device, inode;
    int64_t size, modified_ns, changed_ns;
};

static inline struct file_stamp file_stamp_from_stat(const struct stat *st)
{
    return (struct file_stamp){
        .device = (uint64_t)st->st_dev,
        .inode = (uint64_t)st->st_ino,
        .size = (int64_t)st->st_size,
        .modified_ns = (int64_t)st->st_mtim.tv_sec * 1000000000 + st->st_mtim.tv_nsec,
        .changed_ns = (int64_t)st->st_ctim.tv_sec * 1000000000 + st->st_ctim.tv_nsec};
}

static inline struct file_stamp file_stamp_of(const char *path)
{
    struct stat st;
    return stat(path, &st) ? (struct file_stamp){0} : file_stamp_from_stat(&st);
}

static inline bool file_stamp_eq(struct file_stamp a, struct file_stamp b)
{
    return a.device == b.device && a.inode == b.inode && a.size == b.size &&
           a.modified_ns == b.modified_ns && a.changed_ns == b.changed_ns;
}

#endif
