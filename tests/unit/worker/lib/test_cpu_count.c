/* test_cpu_count.c: reading the CPU quota of a container or service from files such as Linux
 * provides. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>
#include <ftw.h>
#include <limits.h>
#include <sched.h>
#include <string.h>
#include <sys/stat.h>

#include "worker/lib/cpu_count.h"

#define V2        "30 22 0:26 / /sys/fs/cgroup rw,nosuid - cgroup2 cgroup2 rw,nsdelegate\n"
#define V1        "33 31 0:30 / /sys/fs/cgroup/cpu,cpuacct rw s:9 - cgroup cgroup rw,cpu,cpuacct\n"
#define V1_SETS   "34 31 0:31 / /sys/fs/cgroup/cpuset rw - cgroup cgroup rw,cpuset\n"
#define UNLIMITED UINT32_MAX
#define FILES_MAX 8

struct row {
    const char *mounts, *groups;
    struct {
        const char *path, *text;
    } files[FILES_MAX];
    uint32_t quota;
};

static const struct row rows[] = {
    /* a container of version 2 sees its own group as the top */
    {V2, "0::/\n", {{"/sys/fs/cgroup/cpu.max", "100000 100000\n"}}, 1},
    {V2, "0::/\n", {{"/sys/fs/cgroup/cpu.max", "150000 100000\n"}}, 2},
    {V2, "0::/\n", {{"/sys/fs/cgroup/cpu.max", "1000 100000\n"}}, 1},
    {V2, "0::/\n", {{"/sys/fs/cgroup/cpu.max", "max 100000\n"}}, UNLIMITED},
    {V2, "0::/\n", {{"/sys/fs/cgroup/cpu.max", ""}}, UNLIMITED},
    {V2, "0::/\n", {{"/sys/fs/cgroup/cpu.max", "-5 0\n"}}, UNLIMITED},
    {V2, "0::/\n", {{NULL, NULL}}, UNLIMITED},
    /* a service: CPUQuota= of its own, and of the slices above it */
    {V2,
     "0::/system.slice/muster-worker.service\n",
     {{"/sys/fs/cgroup/system.slice/muster-worker.service/cpu.max", "400000 100000\n"},
      {"/sys/fs/cgroup/system.slice/cpu.max", "max 100000\n"}},
     4},
    {V2,
     "0::/a.slice/a-b.slice/w.service\n",
     {{"/sys/fs/cgroup/a.slice/a-b.slice/w.service/cpu.max", "800000 100000\n"},
      {"/sys/fs/cgroup/a.slice/a-b.slice/cpu.max", "max 100000\n"},
      {"/sys/fs/cgroup/a.slice/cpu.max", "250000 100000\n"}},
     3},
    {V2,
     "0::/a.slice/w.service\n",
     {{"/sys/fs/cgroup/a.slice/w.service/cpu.max", "max 100000\n"},
      {"/sys/fs/cgroup/other.slice/cpu.max", "100000 100000\n"}},
     UNLIMITED},
    /* a container of version 1 is shown its group as the mount's top */
    {"33 31 0:30 /docker/1f /sys/fs/cgroup/cpu ro - cgroup cgroup rw,cpu\n",
     "3:cpuset:/docker/1f\n2:cpu:/docker/1f\n0::/\n",
     {{"/sys/fs/cgroup/cpu/cpu.cfs_quota_us", "50000\n"},
      {"/sys/fs/cgroup/cpu/cpu.cfs_period_us", "20000\n"}},
     3},
    {V1_SETS V1,
     "9:cpuset:/x\n4:cpu,cpuacct:/jobs/w\n",
     {{"/sys/fs/cgroup/cpu,cpuacct/jobs/w/cpu.cfs_quota_us", "-1\n"},
      {"/sys/fs/cgroup/cpu,cpuacct/jobs/w/cpu.cfs_period_us", "100000\n"},
      {"/sys/fs/cgroup/cpu,cpuacct/jobs/cpu.cfs_quota_us", "200000\n"},
      {"/sys/fs/cgroup/cpu,cpuacct/jobs/cpu.cfs_period_us", "100000\n"},
      {"/sys/fs/cgroup/cpuset/x/cpu.cfs_quota_us", "100000\n"},
      {"/sys/fs/cgroup/cpuset/x/cpu.cfs_period_us", "100000\n"}},
     2},
    /* both versions at once: the one that has the controller counts */
    {V1 "41 31 0:38 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n",
     "1:cpu,cpuacct:/\n0::/\n",
     {{"/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us", "300000\n"},
      {"/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us", "100000\n"}},
     3},
    /* somebody else's group is mounted */
    {"33 31 0:30 /docker/1f /mnt rw - cgroup2 cgroup2 rw\n",
     "0::/docker/1f00\n",
     {{"/mnt/cpu.max", "100000 100000\n"}},
     UNLIMITED},
    /* malformed files */
    {"x\n - cgroup2\n1 2 3 - cgroup2 a b\n", "0\n::\n", {{NULL, NULL}}, UNLIMITED},
};

static char root[] = "/tmp/muster-cores-XXXXXX";

/* Writes a file below the root, and the folders that it needs. */
static void write_file(const char *path, const char *text)
{
    char full[PATH_MAX];
    size_t top = strlen(root);
    FILE *file;

    (void)snprintf(full, sizeof full, "%s%s", root, path);
    for (char *slash = full + top + 1; (slash = strchr(slash, '/')); slash++) {
        *slash = 0;
        (void)mkdir(full, 0700);
        *slash = '/';
    }
    file = fopen(full, "we");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)st;
    (void)type;
    (void)at;
    return remove(path);
}

static void cgroup_quotas_limit_the_cpu_count(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const struct row *row = &rows[i];
        memset(root + sizeof root - 7, 'X', 6);
        assert_non_null(mkdtemp(root));
        write_file("/proc/self/mountinfo", row->mounts);
        write_file("/proc/self/cgroup", row->groups);
        for (size_t f = 0; f < FILES_MAX && row->files[f].path; f++)
            write_file(row->files[f].path, row->files[f].text);
        uint32_t quota = cpu_count_quota(root);
        assert_int_equal(nftw(root, remove_entry, 16, FTW_DEPTH | FTW_PHYS), 0);
        if (quota != row->quota)
            fail_msg("row %zu: %u CPUs, not %u", i, quota, row->quota);
    }
    assert_int_equal(cpu_count_quota("/nonexistent"), UNLIMITED);
}

static void the_affinity_mask_limits_the_cpu_count(void **state)
{
    cpu_set_t before, one;

    (void)state;
    assert_int_equal(sched_getaffinity(0, sizeof before, &before), 0);
    assert_in_range(cpu_count_usable(), 1, (unsigned)CPU_COUNT(&before));
    CPU_ZERO(&one);
    for (size_t cpu = 0; !CPU_COUNT(&one); cpu++)
        if (CPU_ISSET(cpu, &before))
            CPU_SET(cpu, &one);
    assert_int_equal(sched_setaffinity(0, sizeof one, &one), 0);
    assert_int_equal(cpu_count_usable(), 1);
    assert_int_equal(sched_setaffinity(0, sizeof before, &before), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(cgroup_quotas_limit_the_cpu_count),
        cmocka_unit_test(the_affinity_mask_limits_the_cpu_count),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
