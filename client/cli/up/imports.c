/* imports.c: watches the files that the application has loaded. A file stays watched after the
 * process that loaded it has ended, since code that fails to start lists only some of its files. */
#include "client/cli/up/imports.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/inotify.h>

#include "proto/base/map.h"
#include "proto/base/os/file.h"
#include "proto/base/os/file_stamp.h"

#define FILES_MAX   100000
#define CONTENT_MAX (16u << 20)

static json_int_t hash_file_stamp(struct file_stamp stamp)
{
    return (json_int_t)(hash_bytes(slice_of(&stamp, sizeof stamp)) >> 1);
}

/* Hashes the file's content or, if that cannot be read whole, its size and times. */
static json_int_t hash_content(const char *path)
{
    struct buf bytes;
    buf_init(&bytes, CONTENT_MAX);
    json_int_t hash = file_read(path, &bytes) ? hash_file_stamp(file_stamp_of(path))
                                              : (json_int_t)(hash_bytes(buf_slice(&bytes)) >> 1);
    buf_fini(&bytes);
    return hash;
}

/* Compares contents, not only times: an application that regenerates a file at each start would
 * otherwise be reloaded forever. */
static bool refresh_and_detect_change(const char *path, json_t *known)
{
    json_t *stamp = json_array_get(known, 0), *content = json_array_get(known, 1);
    json_int_t stamp_now = hash_file_stamp(file_stamp_of(path)),
               before = json_integer_value(content);
    if (stamp_now == json_integer_value(stamp))
        return false;
    (void)json_integer_set(stamp, stamp_now);
    (void)json_integer_set(content, hash_content(path));
    return json_integer_value(content) != before;
}

void imports_truncate_list_file(struct imports *im)
{
    FILE *file = fopen(im->list, "we");
    if (file)
        (void)fclose(file);
    im->offset = 0;
}

static void add_watched_basename(struct imports *im, const char *path)
{
    (void)json_object_set_new_nocheck(im->names, strrchr(path, '/') + 1, json_null());
}

/* Begins to watch a file. If it was saved after the list was written, the application has loaded an
 * older version, so it is entered as changed. */
static void track_imported_file(struct imports *im, const char *path)
{
    if (*path != '/' || json_object_get(im->files, path) ||
        json_object_size(im->files) >= FILES_MAX)
        return;
    json_int_t content = hash_content(path);
    /* The stamp is read second, so that it shows a save in between. */
    struct file_stamp stamp = file_stamp_of(path);
    json_t *known = stamp.changed_ns < file_stamp_of(im->list).modified_ns
                        ? json_pack("[II]", hash_file_stamp(stamp), content)
                        : json_pack("[ii]", -1, -1);
    (void)json_object_set_new_nocheck(im->files, path, known);
    add_watched_basename(im, path);
}

/* A last line without its newline is still being written. */
static void read_new_import_paths(struct imports *im)
{
    char line[PATH_MAX + 1];
    FILE *file = fopen(im->list, "re");
    if (!file)
        return;
    (void)fseek(file, im->offset, SEEK_SET);
    while (fgets(line, sizeof line, file) && !feof(file)) {
        im->offset = ftell(file);
        line[strcspn(line, "\n")] = '\0';
        track_imported_file(im, line);
    }
    (void)fclose(file);
}

/* Watches the file's folder. While that is missing, as during a build, the nearest existing parent
 * is watched for its return. */
static void watch_nearest_existing_parent(struct imports *im, const char *path, int notify_fd,
                                          uint32_t events)
{
    char room[PATH_MAX + 1];
    (void)snprintf(room, sizeof room, "%s", path);
    for (char *folder = dirname(room); inotify_add_watch(notify_fd, folder, events) < 0;
         folder = dirname(folder)) {
        if (errno != ENOENT) {
            im->unwatched = true;
            return;
        }
        add_watched_basename(im, folder);
    }
}

const char *imports_find_changed_file(struct imports *im, int notify_fd, uint32_t events)
{
    const char *path, *changed = NULL;
    json_t *known;
    im->files = im->files ? im->files : json_object();
    im->names = im->names ? im->names : json_object();
    im->unwatched = inotify_add_watch(notify_fd, im->list, IN_MODIFY) < 0;
    read_new_import_paths(im);
    json_object_foreach(im->files, path, known)
    {
        watch_nearest_existing_parent(im, path, notify_fd, events);
        if (refresh_and_detect_change(path, known))
            changed = path;
    }
    return changed;
}

bool imports_have_watched_basename(const struct imports *im, const char *name)
{
    return json_object_get(im->names, name) != NULL;
}

void imports_fini(struct imports *im)
{
    json_decref(im->files);
    json_decref(im->names);
}
