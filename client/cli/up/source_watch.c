/* source_watch.c: detects changed source files by comparing scans of the whole tree, so it does not
 * matter how an editor saves. inotify only says when to scan; without it, scans are periodic. */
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

#define SETTLE_MS   60  /* the delay before a scan, since an editor saves in several steps */
#define POLL_MS     300 /* the time between scans without inotify */
#define ENTRIES_MAX 100000
#define EVENTS      (IN_CLOSE_WRITE | IN_ATTRIB | IN_CREATE | IN_DELETE | IN_MOVE | IN_ONLYDIR)

/* Whether the word is in a list that has a space before and after each. */
static bool is_in_word_list(const char *word, const char *list)
{
    char spaced[NAME_MAX + 3];
    (void)snprintf(spaced, sizeof spaced, " %s ", word);
    return strstr(list, spaced) != NULL;
}

static bool is_source_directory(const char *name, bool at_top)
{
    return *name != '.' && !is_in_word_list(name, " node_modules __pycache__ venv ") &&
           !(at_top && is_in_word_list(name, " coverage tmp "));
}

/* Whether a file with this name may be source code. Only known suffixes count, because handlers
 * write files, too. A file without a suffix may be a program. */
static bool may_be_source_file(const char *name)
{
    const char *dot = strrchr(name, '.');
    if (*name == '.')
        return strcmp(name, ".env") == 0 ||
               (strncmp(name, ".env.", 5) == 0 && !strstr(name, ".sw"));
    /* These files have only types, and `next dev` writes one when it starts. */
    if (fnmatch("*.d.ts", name, 0) == 0)
        return false;
    return !dot ||
           is_in_word_list(dot + 1, " js jsx mjs cjs ts tsx mts cts py rb php pl lua sh ") ||
           is_in_word_list(name, " package.json tsconfig.json ");
}

/* ---- scanning ---- */

static void close_inotify(struct source_watch *w)
{
    if (w->fd >= 0)
        (void)close(w->fd);
    w->fd = -1;
}

static void fall_back_to_polling(struct source_watch *w)
{
    close_inotify(w);
    w->warning = "inotify limit reached, so files will be polled several times a second; to reduce "
                 "CPU usage, raise fs.inotify.max_user_watches and max_user_instances";
}

static void add_file_to_checksum(struct source_watch *w, const char *path, const char *name)
{
    struct stat about;
    if (!may_be_source_file(name) || stat(path, &about) || !S_ISREG(about.st_mode) ||
        (!strchr(name, '.') && !(about.st_mode & S_IXUSR)))
        return;
    struct file_stamp stamp = file_stamp_from_stat(&about);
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
static void checksum_and_watch_directory(struct source_watch *w, char path[PATH_MAX], size_t *count)
{
    size_t len = strlen(path), room = PATH_MAX - len;
    if (w->fd >= 0 && inotify_add_watch(w->fd, path, EVENTS) < 0 && errno == ENOSPC)
        fall_back_to_polling(w);
    DIR *directory = opendir(path);
    if (!directory)
        return;
    for (struct dirent *entry; *count < ENTRIES_MAX && (entry = readdir(directory));) {
        ++*count;
        if ((size_t)snprintf(path + len, room, "/%s", entry->d_name) >= room)
            continue;
        if (!is_directory(path, entry))
            add_file_to_checksum(w, path, entry->d_name);
        else if (is_source_directory(entry->d_name, len == strlen(".")))
            checksum_and_watch_directory(w, path, count);
    }
    (void)closedir(directory);
}

static void checksum_and_watch_tree(struct source_watch *w)
{
    char path[PATH_MAX] = ".";
    size_t count = 0;
    w->sum = 0;
    w->newest[0] = '\0';
    checksum_and_watch_directory(w, path, &count);
    if (count == ENTRIES_MAX && !w->cut)
        w->warning =
            "too many files to watch in this directory; run `muster dev` in your project directory";
    w->cut = count == ENTRIES_MAX;
}

/* ---- notifications ---- */

static bool is_relevant_event(const struct source_watch *w, const struct inotify_event *event)
{
    if (!event->len) /* IN_MODIFY comes only from the file that lists the imports. */
        return event->mask & (IN_Q_OVERFLOW | IN_MODIFY);
    if (imports_have_watched_basename(&w->imports, event->name))
        return true;
    return event->mask & IN_ISDIR ? is_source_directory(event->name, false)
                                  : may_be_source_file(event->name);
}

static bool poll_for_relevant_event(const struct source_watch *w)
{
    _Alignas(struct inotify_event) char bytes[16384];
    ssize_t len = w->fd < 0 ? 0 : read(w->fd, bytes, sizeof bytes);
    for (ssize_t at = 0; at < len;) {
        const struct inotify_event *event = (const void *)(bytes + at);
        if (is_relevant_event(w, event))
            return true;
        at += (ssize_t)(sizeof *event + event->len);
    }
    return false;
}

const char *source_watch_poll(struct source_watch *w)
{
    bool first = !w->begun;
    uint64_t now = clock_ms(), before = w->sum;
    w->begun = true;
    if (first)
        imports_truncate_list_file(&w->imports);
    if (first && (w->fd = inotify_init1(IN_NONBLOCK | IN_CLOEXEC)) < 0)
        fall_back_to_polling(w);
    if (poll_for_relevant_event(w) && w->due_ms == UINT64_MAX)
        w->due_ms = now + SETTLE_MS;
    if (now < w->due_ms)
        return NULL;
    checksum_and_watch_tree(w);
    const char *import = imports_find_changed_file(&w->imports, w->fd, EVENTS);
    w->due_ms = w->fd >= 0 && !w->imports.unwatched ? UINT64_MAX : clock_ms() + POLL_MS;
    if (first || (w->sum == before && !import))
        return NULL;
    imports_truncate_list_file(&w->imports); /* the new code fills it again */
    return *w->newest ? w->newest : import ? import : "a file";
}

void source_watch_fini(struct source_watch *w)
{
    close_inotify(w);
    imports_fini(&w->imports);
}
