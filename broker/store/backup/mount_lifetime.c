/* mount_lifetime.c: reads the mount table (mountinfo in proc(5)). With PrivateTmp=, systemd gives a
 * service its own /tmp and /var/tmp, and deletes them when the service stops. */
#include "broker/store/backup/mount_lifetime.h"

#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct mount {
    int id;
    char root[1024], point[1024], type[32];
    bool from_host; /* propagated from another mount namespace */
};

/* Parses a line such as "36 35 98:0 /mnt1 /mnt2 rw,noatime master:1 - ext3 /dev/root rw". */
static bool parse_mount_line(const char *line, struct mount *ret)
{
    const char *rest = strstr(line, " - "), *tag;
    *ret = (struct mount){0};
    if (!rest || sscanf(line, "%d %*d %*s %1023s %1023s", &ret->id, ret->root, ret->point) != 3 ||
        sscanf(rest, " - %31s", ret->type) != 1)
        return false;
    tag = strstr(line, " master:");
    ret->from_host = tag && tag < rest;
    return true;
}

/* Returns the ID of the mount that contains a folder, or 0 if it is unknown. */
static int find_mount_id(const char *directory)
{
    char path[64], line[128];
    int id = 0, fd = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    snprintf(path, sizeof(path), "/proc/self/fdinfo/%d", fd);
    FILE *file = fd < 0 ? NULL : fopen(path, "re");
    while (file && fgets(line, sizeof(line), file))
        if (sscanf(line, "mnt_id: %d", &id) == 1)
            break;
    if (file)
        (void)fclose(file);
    if (fd >= 0)
        close(fd);
    return id;
}

static void find_root_and_folder_mounts(int id, struct mount *ret_root, struct mount *ret_folder)
{
    char *line = NULL;
    size_t size = 0;
    struct mount m;
    FILE *file = fopen("/proc/self/mountinfo", "re");
    while (file && getline(&line, &size, file) > 0) {
        if (!parse_mount_line(line, &m))
            continue;
        if (strcmp(m.point, "/") == 0)
            *ret_root = m;
        if (m.id == id)
            *ret_folder = m;
    }
    free(line);
    if (file)
        (void)fclose(file);
}

static bool is_memory_filesystem(const struct mount *m)
{
    return strcmp(m->type, "tmpfs") == 0 || strcmp(m->type, "ramfs") == 0;
}

/* Whether systemd has created the mount for this service, or the mount is in memory that the host
 * cannot see. */
static bool is_service_private_mount(const struct mount *root, const struct mount *m)
{
    return strstr(m->root, "/systemd-private-") ||
           (root->from_host && !m->from_host && is_memory_filesystem(m));
}

/* Whether the mount is a container's writable layer, or an anonymous volume, whose name is 64 hex
 * digits. Docker makes one for the image's VOLUME if nothing is mounted there. */
static bool is_container_disk(const struct mount *root, const struct mount *m)
{
    const char *volume = strstr(m->root, "/volumes/");
    if (m->id == root->id)
        return strstr(m->type, "overlay") || strstr(m->root, "/docker/");
    return volume && strspn(volume + strlen("/volumes/"), "0123456789abcdef") == 64;
}

/* systemd deletes a service's runtime directory when the service stops. */
static bool is_in_runtime_directory(const char *directory)
{
    const char *runtime = getenv("RUNTIME_DIRECTORY");
    size_t len = runtime ? strcspn(runtime, ":") : 0;
    return len && strncmp(directory, runtime, len) == 0 && strchr("/", directory[len]);
}

enum mount_lifetime mount_lifetime_of(const char *directory)
{
    struct mount root = {0}, folder = {0};
    int id = find_mount_id(directory);
    if (id)
        find_root_and_folder_mounts(id, &root, &folder);
    if (is_in_runtime_directory(directory) ||
        (folder.id && is_service_private_mount(&root, &folder)))
        return MOUNT_UNTIL_STOP;
    if (is_container_disk(&root, &folder))
        return MOUNT_UNTIL_DEPLOY;
    return is_memory_filesystem(&folder) ? MOUNT_UNTIL_REBOOT : MOUNT_PERMANENT;
}
