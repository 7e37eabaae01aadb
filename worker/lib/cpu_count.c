/* cpu_count.c: reads the affinity mask and the CPU quotas of control groups, both version 2
 * (cpu.max) and version 1 (cpu.cfs_quota_us). A group's directory results from the mount point of
 * its hierarchy (/proc/self/mountinfo) and its path there (/proc/self/cgroup). Anything missing or
 * unreadable counts as no limit. */
#include "worker/lib/cpu_count.h"

#include <limits.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CPUS_MAX 8192u /* the most that Linux supports; a smaller set causes an error */

/* A mounted hierarchy that may have quotas. */
struct mount {
    bool unified;         /* version 2 */
    char top[PATH_MAX];   /* the group that is mounted there */
    char where[PATH_MAX]; /* the mount point */
};

static uint32_t min_cpus(uint32_t a, uint32_t b)
{
    return a < b ? a : b;
}

/* ---- the quota of one control group ---- */

/* Reads up to two numbers from the file, and returns how many it has read. */
static int read_two_numbers_from_file(const char *folder, const char *name, long long ret[2])
{
    char path[2 * PATH_MAX + 64];
    FILE *file;
    int count = 0;

    (void)snprintf(path, sizeof path, "%s/%s", folder, name);
    file = fopen(path, "re");
    if (!file)
        return 0;
    if (fscanf(file, "%lld", &ret[0]) == 1)
        count = fscanf(file, "%lld", &ret[1]) == 1 ? 2 : 1;
    (void)fclose(file);
    return count;
}

/* Returns the quota in CPUs, rounded up; UINT32_MAX: no limit. */
static uint32_t read_cgroup_quota(const char *folder, bool unified)
{
    long long both[2] = {0}, period[2] = {0}; /* in microseconds: the quota, and its period */

    /* Without a limit, the file says "max 100000". */
    if (unified && read_two_numbers_from_file(folder, "cpu.max", both) < 2)
        return UINT32_MAX;
    if (!unified && read_two_numbers_from_file(folder, "cpu.cfs_quota_us", both) == 1 &&
        read_two_numbers_from_file(folder, "cpu.cfs_period_us", period) == 1)
        both[1] = period[0];
    if (both[0] <= 0 || both[1] <= 0 || both[0] / both[1] >= CPUS_MAX)
        return UINT32_MAX;
    return (uint32_t)((both[0] - 1) / both[1] + 1);
}

/* ---- finding the control group of this process ---- */

/* Whether a list such as "rw,cpu,cpuacct" contains the word. */
static bool comma_list_has_word(const char *list, const char *word)
{
    size_t len = strlen(word);

    while (strncmp(list, word, len) != 0 || (list[len] && list[len] != ',')) {
        list = strchr(list, ',');
        if (!list)
            return false;
        list++;
    }
    return true;
}

/* Parses a line of /proc/self/mountinfo, and returns whether that mount can have CPU quotas. The
 * format is: ID PARENT DEVICE TOP WHERE OPTIONS [TAG...] - TYPE SOURCE OPTIONS */
static bool parse_cpu_cgroup_mount(const char *line, struct mount *ret)
{
    const char *rest = strstr(line, " - ");
    char type[32], options[512];

    if (!rest || sscanf(rest, " - %31s %*s %511s", type, options) != 2 ||
        sscanf(line, "%*s %*s %*s %4095s %4095s", ret->top, ret->where) != 2)
        return false;
    ret->unified = !strcmp(type, "cgroup2");
    return ret->unified || (!strcmp(type, "cgroup") && comma_list_has_word(options, "cpu"));
}

/* Returns the path in a line of /proc/self/cgroup, or NULL if the line is about another hierarchy.
 * The format is NUMBER:CONTROLLERS:PATH. Version 2 has the number 0 and no controllers. */
static char *parse_cgroup_path(char *line, bool unified)
{
    char *controllers = strchr(line, ':');
    char *path = controllers ? strchr(controllers + 1, ':') : NULL;

    if (!path)
        return NULL;
    *controllers++ = *path++ = 0;
    path[strcspn(path, "\n")] = 0;
    return (unified ? !strcmp(line, "0") : comma_list_has_word(controllers, "cpu")) ? path : NULL;
}

/* Returns the smallest quota from the process's group up to the mounted one. */
static uint32_t read_smallest_ancestor_quota(const char *root, const struct mount *m,
                                             const char *path)
{
    size_t top = strcmp(m->top, "/") != 0 ? strlen(m->top) : 0;
    uint32_t quota = UINT32_MAX;
    char folder[3 * PATH_MAX];
    size_t mounted;

    if (strncmp(path, m->top, top) != 0 || (path[top] && path[top] != '/'))
        return UINT32_MAX; /* the mount shows other groups */
    mounted = (size_t)snprintf(folder, sizeof folder, "%s%s", root, m->where);
    (void)snprintf(folder + mounted, sizeof folder - mounted, "%s", path + top);
    for (;;) {
        quota = min_cpus(quota, read_cgroup_quota(folder, m->unified));
        if (strlen(folder) <= mounted)
            return quota;
        *strrchr(folder, '/') = 0;
    }
}

/* ---- the quota over all hierarchies ---- */

static FILE *open_proc_file(const char *root, const char *name)
{
    char path[PATH_MAX];

    (void)snprintf(path, sizeof path, "%s/proc/self/%s", root, name);
    return fopen(path, "re");
}

static uint32_t read_mount_quota(const char *root, const struct mount *m)
{
    FILE *file = open_proc_file(root, "cgroup");
    uint32_t quota = UINT32_MAX;
    char *line = NULL;
    size_t size = 0;

    while (file && getline(&line, &size, file) > 0) {
        const char *path = parse_cgroup_path(line, m->unified);
        if (path && strlen(path) < PATH_MAX)
            quota = min_cpus(quota, read_smallest_ancestor_quota(root, m, path));
    }
    free(line);
    if (file)
        (void)fclose(file);
    return quota;
}

uint32_t cpu_count_quota(const char *root)
{
    FILE *file = open_proc_file(root, "mountinfo");
    uint32_t quota = UINT32_MAX;
    struct mount m;
    char *line = NULL;
    size_t size = 0;

    while (file && getline(&line, &size, file) > 0)
        if (parse_cpu_cgroup_mount(line, &m))
            quota = min_cpus(quota, read_mount_quota(root, &m));
    free(line);
    if (file)
        (void)fclose(file);
    return quota;
}

uint32_t cpu_count_usable(void)
{
    cpu_set_t set[CPUS_MAX / CPU_SETSIZE];
    int allowed = sched_getaffinity(0, sizeof set, set) ? 0 : CPU_COUNT_S(sizeof set, set);

    return min_cpus(allowed > 0 ? (uint32_t)allowed : 1, cpu_count_quota(""));
}
