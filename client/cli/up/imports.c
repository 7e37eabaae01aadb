/* imports.c: a file stays known after the process that loaded it has ended, since code that fails
 * to start names only some of its files. */
#include "client/cli/up/imports.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/inotify.h>

#include "proto/base/map.h"
#include "proto/base/os/file_stamp.h"

#define FILES_MAX 100000

static json_int_t stamp_of(const char *path)
{
    struct stat about;
    struct file_stamp stamp = stat(path, &about) ? (struct file_stamp){0} : file_stamp_of(&about);
    return (json_int_t)(hash_bytes(slice_of(&stamp, sizeof stamp)) >> 1);
}

void imports_clear_list(struct imports *im)
{
    FILE *file = fopen(im->list, "we");
    if (file)
        (void)fclose(file);
    im->offset = 0;
}

static void add_name(struct imports *im, const char *path)
{
    (void)json_object_set_new_nocheck(im->names, strrchr(path, '/') + 1, json_null());
}

static void add_file(struct imports *im, const char *path)
{
    if (*path != '/' || json_object_get(im->stamps, path) ||
        json_object_size(im->stamps) >= FILES_MAX)
        return;
    (void)json_object_set_new_nocheck(im->stamps, path, json_integer(stamp_of(path)));
    add_name(im, path);
}

/* A last line without its newline is still being written. */
static void read_list(struct imports *im)
{
    char line[PATH_MAX + 1];
    FILE *file = fopen(im->list, "re");
    if (!file)
        return;
    (void)fseek(file, im->offset, SEEK_SET);
    while (fgets(line, sizeof line, file) && !feof(file)) {
        im->offset = ftell(file);
        line[strcspn(line, "\n")] = '\0';
        add_file(im, line);
    }
    (void)fclose(file);
}

/* While a folder is missing, as during a build, the nearest one above tells of its return. */
static void watch_folder(struct imports *im, const char *path, int notify_fd, uint32_t events)
{
    char room[PATH_MAX + 1];
    (void)snprintf(room, sizeof room, "%s", path);
    for (char *folder = dirname(room); inotify_add_watch(notify_fd, folder, events) < 0;
         folder = dirname(folder)) {
        if (errno != ENOENT) {
            im->unwatched = true;
            return;
        }
        add_name(im, folder);
    }
}

const char *imports_look(struct imports *im, int notify_fd, uint32_t events)
{
    const char *path, *changed = NULL;
    json_t *known;
    im->stamps = im->stamps ? im->stamps : json_object();
    im->names = im->names ? im->names : json_object();
    im->unwatched = inotify_add_watch(notify_fd, im->list, IN_MODIFY) < 0;
    read_list(im);
    json_object_foreach(im->stamps, path, known)
    {
        watch_folder(im, path, notify_fd, events);
        json_int_t stamp = stamp_of(path);
        if (stamp != json_integer_value(known))
            changed = path;
        (void)json_integer_set(known, stamp);
    }
    return changed;
}

bool imports_have_name(const struct imports *im, const char *name)
{
    return json_object_get(im->names, name) != NULL;
}

void imports_fini(struct imports *im)
{
    json_decref(im->stamps);
    json_decref(im->names);
}
