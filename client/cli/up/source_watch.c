/* source_watch.c: compares scans of the whole tree, so it does not matter how an editor saves.
 * inotify only says when to scan; without it, scans are regular. */
#include "client/cli/up/source_watch.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "proto/base/map.h"
#include "proto/base/os/clock.h"
#include "proto/base/os/file_stamp.h"

#define SETTLE_MS   60  /* saving takes several steps */
#define POLL_MS     300 /* without inotify */
#define ENTRIES_MAX 100000
#define EVENTS      (IN_CLOSE_WRITE | IN_ATTRIB | IN_CREATE | IN_DELETE | IN_MOVE | IN_ONLYDIR)

/* Whether the word is in a list that has a space before and after each. */
static bool is_among(const char *word, const char *list)
{
    char spaced[NAME_MAX + 3];
    (void)snprintf(spaced, sizeof spaced, " %s ", word);
    return strstr(list, spaced) != NULL;
}

static bool is_source_directory(const char *name, bool at_top)
{
    return *name != '.' && !is_among(name, " node_modules __pycache__ venv ") &&
           !(at_top && is_among(name, " coverage tmp "));
}

/* Only known types count, because handlers write files, too. Without a suffix, it may be a
 * program. */
static bool may_be_source(const char *name)
{
    const char *dot = strrchr(name, '.');
    if (*name == '.')
        return strcmp(name, ".env") == 0 ||
               (strncmp(name, ".env.", 5) == 0 && !strstr(name, ".sw"));
    if (fnmatch("*.d.ts", name, 0) == 0) /* only types; `next dev` writes one at its start */
        return false;
    return !dot || is_among(dot + 1, " js jsx mjs cjs ts tsx mts cts py rb php pl lua sh ") ||
           is_among(name, " package.json tsconfig.json ");
}

/* ---- scanning ---- */

static void close_notifications(struct source_watch *w)
{
    if (w->fd >= 0)
        (void)close(w->fd);
    w->fd = -1;
}

static void stop_notifications(struct source_watch *w)
{
    close_notifications(w);
    w->trouble = "the limit of inotify is reached, so files are checked several times a second; to "
                 "save processor time, raise fs.inotify.max_user_watches and max_user_instances";
}

static void scan_file(struct source_watch *w, const char *path, const char *name)
{
    struct stat about;
    if (!may_be_source(name) || stat(path, &about) || !S_ISREG(about.st_mode) ||
        (!strchr(name, '.') && !(about.st_mode & S_IXUSR)))
        return;
    struct file_stamp stamp = file_stamp_of(&about);
    w->sum += hash_bytes(slice_str(path)) ^ hash_bytes(slice_of(&stamp, sizeof stamp));
    if (stamp.changed_ns <= w->newest_ns)
        return;
    w->newest_ns = stamp.changed_ns;
    (void)snprintf(w->newest, sizeof w->newest, "%s", path + strlen("./"));
}

/* Links are not followed. Some filesystems do not report the type of an entry. */
static bool is_directory(const char *path, const struct dirent *entry)
{
    struct stat about;
    if (entry->d_type != DT_UNKNOWN)
        return entry->d_type == DT_DIR;
    return lstat(path, &about) == 0 && S_ISDIR(about.st_mode);
}

/* A directory is watched before it is read, so nothing is missed. Overwrites the end of `path`. */
static void scan_directory(struct source_watch *w, char path[PATH_MAX], size_t *count)
{
    size_t len = strlen(path), room = PATH_MAX - len;
    if (w->fd >= 0 && inotify_add_watch(w->fd, path, EVENTS) < 0 && errno == ENOSPC)
        stop_notifications(w);
    DIR *directory = opendir(path);
    if (!directory)
        return;
    for (struct dirent *entry; *count < ENTRIES_MAX && (entry = readdir(directory));) {
        ++*count;
        if ((size_t)snprintf(path + len, room, "/%s", entry->d_name) >= room)
            continue;
        if (!is_directory(path, entry))
            scan_file(w, path, entry->d_name);
        else if (is_source_directory(entry->d_name, len == strlen(".")))
            scan_directory(w, path, count);
    }
    (void)closedir(directory);
}

static void scan(struct source_watch *w)
{
    char path[PATH_MAX] = ".";
    size_t count = 0;
    w->sum = 0;
    w->newest[0] = '\0';
    scan_directory(w, path, &count);
    if (count == ENTRIES_MAX && !w->cut)
        w->trouble = "there are too many files below this folder to watch them all; run muster dev "
                     "in your project's folder";
    w->cut = count == ENTRIES_MAX;
}

/* ---- notifications ---- */

static bool matters(const struct source_watch *w, const struct inotify_event *event)
{
    if (!event->len) /* IN_MODIFY is about the list of imports */
        return event->mask & (IN_Q_OVERFLOW | IN_MODIFY);
    if (imports_have_name(&w->imports, event->name))
        return true;
    return event->mask & IN_ISDIR ? is_source_directory(event->name, false)
                                  : may_be_source(event->name);
}

static bool was_notified(const struct source_watch *w)
{
    _Alignas(struct inotify_event) char bytes[16384];
    ssize_t len = w->fd < 0 ? 0 : read(w->fd, bytes, sizeof bytes);
    for (ssize_t at = 0; at < len;) {
        const struct inotify_event *event = (const void *)(bytes + at);
        if (matters(w, event))
            return true;
        at += (ssize_t)(sizeof *event + event->len);
    }
    return false;
}

const char *source_watch_look(struct source_watch *w)
{
    bool first = !w->begun;
    uint64_t now = clock_ms(), before = w->sum;
    w->begun = true;
    if (first)
        imports_clear_list(&w->imports);
    if (first && (w->fd = inotify_init1(IN_NONBLOCK | IN_CLOEXEC)) < 0)
        stop_notifications(w);
    if (was_notified(w) && w->due_ms == UINT64_MAX)
        w->due_ms = now + SETTLE_MS;
    if (now < w->due_ms)
        return NULL;
    scan(w);
    const char *import = imports_look(&w->imports, w->fd, EVENTS);
    w->due_ms = w->fd >= 0 && !w->imports.unwatched ? UINT64_MAX : clock_ms() + POLL_MS;
    if (first || (w->sum == before && !import))
        return NULL;
    imports_clear_list(&w->imports); /* the new code fills it again */
    return *w->newest ? w->newest : import ? import : "a file";
}

void source_watch_fini(struct source_watch *w)
{
    close_notifications(w);
    imports_fini(&w->imports);
}
