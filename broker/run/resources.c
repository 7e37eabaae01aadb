/* resources.c: descriptors and memory of this process, and whether its files are still there. */
#include "broker/run/resources.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/run/log.h"
#include "broker/store/engine/files.h"
#include "broker/store/wal/wal_file.h"

#define LOOK_MS     1000
#define RESERVE_MAX 256

void resources_raise_descriptors(bool all)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit))
        return;
    rlim_t reserve = limit.rlim_max / 8 < RESERVE_MAX ? limit.rlim_max / 8 : RESERVE_MAX;
    limit.rlim_cur = all ? limit.rlim_max : limit.rlim_max - reserve;
    (void)setrlimit(RLIMIT_NOFILE, &limit);
}

/* Returns 0 if the write-ahead log is not in use, is missing, or does not have its full size. */
static uint64_t wal_inode(const struct broker *b)
{
    char path[FILE_PATH_BYTES], why[SERVING_WHY_BYTES];
    struct stat file;
    if (b->config->store || file_path(path, b->config->data, WAL_FILE, why, sizeof why))
        return 0;
    return stat(path, &file) == 0 && file.st_size == WAL_BYTES ? file.st_ino : 0;
}

void resources_init(struct broker *b)
{
    b->wal_inode = wal_inode(b);
    struct rlimit limit = {.rlim_cur = 1024};
    (void)getrlimit(RLIMIT_NOFILE, &limit);
    b->max_descriptors = limit.rlim_cur;
    uint64_t machine = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    b->max_memory = b->config->max_memory ? b->config->max_memory : machine / 4 * 3;
}

static uint64_t count_descriptors(const struct broker *b)
{
    uint64_t count = 0;
    DIR *folder = opendir("/proc/self/fd");
    if (!folder && errno == EMFILE)
        return b->max_descriptors; /* not even one is left to check with */
    while (folder && readdir(folder))
        count++;
    if (folder)
        (void)closedir(folder);
    return count;
}

uint64_t resources_memory(void)
{
    char line[128];
    unsigned long long kib = 0;
    FILE *file = fopen("/proc/self/status", "re");
    while (file && fgets(line, sizeof line, file))
        if (sscanf(line, "RssAnon: %llu kB", &kib) == 1)
            break;
    if (file)
        (void)fclose(file);
    return kib * 1024;
}

/* Nine tenths. The rest is for the store, backups, and handshakes. */
static bool is_short(const struct broker *b, uint64_t open)
{
    return open >= b->max_descriptors / 10 * 9;
}

bool resources_short(const struct broker *b)
{
    return is_short(b, count_descriptors(b));
}

/* With ten thousand connections, counting takes 10 ms, so it is done less often the more there
 * are. */
static void look_at_descriptors(struct broker *b)
{
    if (b->now_ms < b->counted_ms)
        return;
    uint64_t open = count_descriptors(b);
    b->counted_ms = b->now_ms + open / 4;
    bool full = is_short(b, open);
    if (full != b->full)
        log_write(full ? LEVEL_ERROR : LEVEL_INFO,
                  !full    ? "file descriptors are available again"
                  : b->zap ? "file descriptors are running out; refusing new connections"
                           : "file descriptors are running out",
                  LOG_FIELDS(log_number("open", open), log_number("limit", b->max_descriptors)));
    b->full = full;
}

static void look_at_memory(struct broker *b)
{
    uint64_t used = resources_memory();
    if (used < b->max_memory || b->stopping)
        return;
    log_write(LEVEL_ERROR,
              "memory limit reached; exiting so that the supervisor can restart the broker",
              LOG_FIELDS(log_number("bytes", used), log_number("limit", b->max_memory)));
    broker_begin_shutdown(b, EXIT_STORE);
}

/* A deleted file can still be written and read, so nothing fails until the broker stops. */
static void look_at_data(struct broker *b)
{
    char path[FILE_PATH_BYTES], why[SERVING_WHY_BYTES];
    struct stat file;
    if (b->config->store || file_path(path, b->config->data, DATA_FILE, why, sizeof why))
        return;
    bool there = stat(path, &file) == 0 && (!b->data_inode || file.st_ino == b->data_inode);
    if (there)
        b->data_inode = file.st_ino;
    snprintf(why, sizeof why,
             "%.100s was deleted or replaced; keep the broker running and save its jobs with "
             "muster backup",
             path);
    serving_set_problem(&b->serving, SERVING_COMMIT, there ? NULL : why);
}

void resources_warn_no_wal(const char *reason)
{
    log_write(
        LEVEL_WARN,
        "there is no write-ahead log, so acknowledgements will be slower until the broker restarts",
        LOG_FIELDS(log_text("reason", reason)));
}

/* Its commits are still in memory, but after a crash the data file would be refused. */
static void look_at_wal(struct broker *b)
{
    if (!b->wal_inode || wal_inode(b) == b->wal_inode)
        return;
    b->wal_inode = 0;
    store_thread_end_log(b->store);
    resources_warn_no_wal(WAL_FILE " was deleted, replaced or truncated");
}

uint64_t resources_deadline(const struct broker *b)
{
    return b->looked_ms + LOOK_MS;
}

void resources_look(struct broker *b)
{
    if (b->now_ms < resources_deadline(b))
        return;
    b->looked_ms = b->now_ms;
    look_at_descriptors(b);
    look_at_memory(b);
    look_at_data(b);
    look_at_wal(b);
}
