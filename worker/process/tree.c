/* tree.c: finds children in /proc, since not every kernel provides a list of them. */
#include "worker/process/tree.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define RETRY_MS       5 /* between attempts while children are dying */
#define GIVE_UP_ROUNDS 10
#define DEPTH_MAX      64u

/* Looks at a child or acts on it, and returns whether it counts. */
typedef bool child_fn(const struct tree_keep *keep, pid_t pid);

static bool kept(const struct tree_keep *keep, pid_t pid)
{
    for (size_t i = 0; keep && i < keep->count; i++)
        if (keep->pids[i] == pid)
            return true;
    return false;
}

static bool kill_one(const struct tree_keep *keep, pid_t pid)
{
    return pid > 1 && !kept(keep, pid) && kill(pid, SIGKILL) == 0;
}

/* Uses the kernel's list of our children; returns false if there is none. */
static bool count_listed(child_fn *visit, const struct tree_keep *keep, size_t *ret_count)
{
    char path[64];
    long pid;
    FILE *f;

    snprintf(path, sizeof path, "/proc/self/task/%ld/children", (long)getpid());
    f = fopen(path, "re");
    if (!f)
        return false;
    while (fscanf(f, "%ld", &pid) == 1)
        *ret_count += visit(keep, (pid_t)pid);
    fclose(f);
    return true;
}

/* The parent of a process, or -1. */
static pid_t parent_of(const char *pid_text)
{
    char path[300], stat[512];
    const char *after_name;
    long parent;
    ssize_t n;
    int fd;

    snprintf(path, sizeof path, "/proc/%s/stat", pid_text);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return -1;
    n = read(fd, stat, sizeof stat - 1);
    close(fd);
    if (n <= 0)
        return -1;
    stat[n] = 0;
    after_name = strrchr(stat, ')');
    return after_name && sscanf(after_name, ") %*c %ld", &parent) == 1 ? (pid_t)parent : -1;
}

bool tree_contains(pid_t ancestor, pid_t pid)
{
    char text[24];

    for (unsigned depth = 0; depth < DEPTH_MAX && pid > 1 && pid != ancestor; depth++) {
        snprintf(text, sizeof text, "%ld", (long)pid);
        pid = parent_of(text);
    }
    return pid == ancestor;
}

void tree_resume(pid_t ancestor)
{
    DIR *proc = opendir("/proc");
    const struct dirent *entry;

    if (!proc)
        return;
    while ((entry = readdir(proc))) {
        pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);
        if (pid > 1 && tree_contains(ancestor, pid))
            kill(pid, SIGCONT);
    }
    closedir(proc);
}

static void count_found(child_fn *visit, const struct tree_keep *keep, size_t *ret_count)
{
    DIR *proc = opendir("/proc");
    const struct dirent *entry;

    if (!proc)
        return;
    while ((entry = readdir(proc)))
        if (isdigit((unsigned char)entry->d_name[0]) && parent_of(entry->d_name) == getpid())
            *ret_count += visit(keep, (pid_t)strtol(entry->d_name, NULL, 10));
    closedir(proc);
}

static size_t count_children(child_fn *visit, const struct tree_keep *keep)
{
    size_t count = 0;

    if (!count_listed(visit, keep, &count))
        count_found(visit, keep, &count);
    return count;
}

size_t tree_kill_children(const struct tree_keep *keep)
{
    return count_children(kill_one, keep);
}

static bool is_in_our_session(const struct tree_keep *keep, pid_t pid)
{
    (void)keep;
    return getsid(pid) == getsid(0);
}

bool tree_has_child_in_session(void)
{
    return count_children(is_in_our_session, NULL) > 0;
}

bool tree_end(void)
{
    unsigned in_vain = 0; /* rounds without a successful kill: we lack permission for the rest */

    while (in_vain < GIVE_UP_ROUNDS) {
        pid_t pid;

        while ((pid = waitpid(-1, NULL, WNOHANG)) > 0)
            continue;
        if (pid < 0 && errno == ECHILD)
            return true;
        in_vain = tree_kill_children(NULL) ? 0 : in_vain + 1;
        poll(NULL, 0, RETRY_MS);
    }
    return false;
}
