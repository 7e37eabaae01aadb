/* probe.c: the heartbeat that `musterd --probe` reads. It is a read lock on a byte range of the
 * data directory, whose offset is the time and whose length is the state. Unlike a file, a lock
 * needs no disk space and ends with the process. */
#include "broker/run/probe.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "proto/base/os/clock.h"
#include "proto/base/os/notify.h"

#define HEARTBEAT_MS 200 /* between two heartbeats */
#define SILENT_MS    5000

#define EXIT_ALIVE     0
#define EXIT_NOT_ALIVE 1 /* as Docker's HEALTHCHECK expects it */
#define EXIT_UNKNOWN   2

static const char *const state_names[PROBE_END] = {
    [PROBE_STARTING] = "starting",
    [PROBE_STANDBY] = "standby",
    [PROBE_SERVING] = "serving",
    [PROBE_WAITING] = "waiting for its database",
    [PROBE_MISCONFIGURED] = "misconfigured",
};

static int open_directory(const char *data)
{
    return open(data, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

void probe_record_heartbeat(const char *data, enum probe_state state, uint64_t now_ms)
{
    static int fd = -1; /* stays open, also across a handover */
    static uint64_t last_beat_ms;
    notify_alive(now_ms);
    if (now_ms < last_beat_ms + HEARTBEAT_MS)
        return;
    last_beat_ms = now_ms;
    if (fd < 0)
        fd = open_directory(data); /* the store may not have created the directory yet */
    struct flock heartbeat = {.l_type = F_RDLCK, .l_start = (off_t)now_ms, .l_len = state};
    struct flock older = {.l_type = F_UNLCK, .l_len = (off_t)now_ms};
    if (fd >= 0 && fcntl(fd, F_OFD_SETLK, &heartbeat) == 0)
        (void)fcntl(fd, F_OFD_SETLK, &older);
}

/* Returns 0 or an errno. ret->l_type is F_UNLCK if there is no heartbeat. */
static int read_heartbeat_lock(const char *data, struct flock *ret)
{
    *ret = (struct flock){.l_type = F_WRLCK};
    int fd = open_directory(data);
    int error = fd < 0 || fcntl(fd, F_OFD_GETLK, ret) ? errno : 0;
    if (fd >= 0)
        close(fd);
    return error;
}

int probe_check_liveness(const char *data)
{
    struct flock heartbeat;
    int error = read_heartbeat_lock(data, &heartbeat);
    if (error && error != ENOENT) {
        fprintf(stderr, "musterd: cannot probe %s: %s; run this as the broker's user\n", data,
                strerror(error));
        return EXIT_UNKNOWN;
    }
    if (error || heartbeat.l_type == F_UNLCK || heartbeat.l_len < PROBE_STARTING ||
        heartbeat.l_len >= PROBE_END) {
        fprintf(stderr, "musterd: no broker is running with the data directory %s\n", data);
        return EXIT_NOT_ALIVE;
    }
    int64_t silent_ms = (int64_t)clock_ms() - heartbeat.l_start;
    if (silent_ms >= SILENT_MS) {
        fprintf(stderr, "musterd: the broker using %s has been unresponsive for %lld s\n", data,
                (long long)silent_ms / 1000);
        return EXIT_NOT_ALIVE;
    }
    if (heartbeat.l_len == PROBE_HANGS) {
        fprintf(stderr,
                "musterd: the broker cannot store anything because the disk holding %s is not "
                "responding\n",
                data);
        return EXIT_NOT_ALIVE;
    }
    puts(state_names[heartbeat.l_len]);
    return EXIT_ALIVE;
}
