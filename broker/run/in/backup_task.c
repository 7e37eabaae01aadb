/* backup_task.c: backups while the broker is running. A thread does the copying, and the loop hears
 * from it only at the end. Meanwhile, requests wait here. The last result is kept for clients that
 * did not get the answer. */
#include "broker/run/in/backup_task.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "broker/run/broker.h"
#include "broker/run/in/translate_parts.h"
#include "broker/run/out/apply.h"
#include "broker/run/out/pairs.h"
#include "broker/store/backup/backup.h"
#include "proto/base/os/clock.h"
#include "proto/base/os/thread.h"

#define WAITERS_MAX   64 /* above this, requests are answered at once */
#define REASON_BYTES  512
#define NICENESS      10 /* jobs come first */
#define DIRECTORY_MAX 4096

struct waiting {
    route_t route;
    uint64_t request, until_ms;
};

enum phase { PHASE_NONE, PHASE_RUNNING, PHASE_OVER };

struct backup_task {
    struct backup backup; /* belongs to the thread while it runs, except its atomics */
    struct store_thread *store;
    pthread_t thread;
    int fd;
    enum phase phase;
    uint64_t token;
    char directory[DIRECTORY_MAX];
    uint64_t begun_ms, ended_ms; /* monotonic */
    struct waiting waiting[WAITERS_MAX];
    uint32_t waiting_count;
    /* written by the thread before it reports the end */
    int error;
    char why[REASON_BYTES];
};

int backup_task_new(struct backup_task **ret, struct engine *engine, const char *data)
{
    struct backup_task *t = calloc(1, sizeof *t);
    if (!t)
        return MUSTER_ENOMEM;
    t->backup.engine = engine;
    t->backup.data = data;
    t->fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    if (t->fd < 0) {
        free(t);
        return MUSTER_EIO;
    }
    *ret = t;
    return 0;
}

void backup_task_free(struct backup_task **task)
{
    struct backup_task *t = *task;
    if (!t)
        return;
    if (t->phase == PHASE_RUNNING) {
        backup_task_stop(t);
        pthread_join(t->thread, NULL);
    }
    close(t->fd);
    free(t);
    *task = NULL;
}

int backup_task_fd(const struct backup_task *t)
{
    return t->fd;
}

bool backup_task_runs(const struct backup_task *t)
{
    return t->phase == PHASE_RUNNING;
}

void backup_task_stop(struct backup_task *t)
{
    atomic_store(&t->backup.stop, true);
}

/* ---- the thread ---- */

static void *run(void *arg)
{
    struct backup_task *t = arg;
    (void)setpriority(PRIO_PROCESS, (id_t)syscall(SYS_gettid), NICENESS);
    t->error = store_thread_flush(t->store, t->why, sizeof t->why);
    if (!t->error)
        t->error = backup_run(&t->backup, t->why, sizeof t->why);
    (void)thread_wake(t->fd);
    return NULL;
}

static int begin(struct backup_task *t, struct store_thread *store, const struct msg_backup *m)
{
    t->store = store;
    snprintf(t->directory, sizeof t->directory, "%.*s", SLICE_FMT(m->directory));
    t->backup = (struct backup){
        .engine = t->backup.engine, .data = t->backup.data, .directory = t->directory};
    t->token = m->token;
    t->begun_ms = clock_ms();
    t->waiting_count = 0;
    t->why[0] = '\0';
    int error = pthread_create(&t->thread, NULL, run, t);
    t->phase = error ? PHASE_NONE : PHASE_RUNNING;
    if (!error)
        log_write(LEVEL_INFO, "backup started", LOG_FIELDS(log_text("directory", t->directory)));
    return error ? MUSTER_EIO : 0;
}

/* ---- answers ---- */

static void put_state(struct buf *out, const struct backup_task *t, bool over)
{
    const struct manifest *m = &t->backup.manifest;
    uint64_t passed_ms = (over ? t->ended_ms : clock_ms()) - t->begun_ms;
    struct map_writer map = wire_map_begin(out);
    put_text(&map, "state", slice_str(over ? "done" : "running"));
    put_text(&map, "directory", slice_str(t->directory));
    put_float(&map, "seconds", (double)passed_ms / 1000);
    put_number(&map, "records", atomic_load(&t->backup.records));
    put_number(&map, "records_total", atomic_load(&t->backup.records_total));
    put_number(&map, "bytes", over ? m->bytes : atomic_load(&t->backup.bytes));
    if (over) {
        put_number(&map, "epoch", m->epoch);
        put_number(&map, "ready", m->ready);
        put_number(&map, "scheduled", m->scheduled);
        put_number(&map, "parked", m->parked);
        put_bool(&map, "in_memory", t->backup.in_memory);
    }
    wire_map_end(&map);
}

static void answer(struct broker *b, const struct backup_task *t, route_t route, uint64_t request)
{
    bool over = t->phase == PHASE_OVER;
    buf_reset(&b->body);
    if (!over || t->error == 0)
        put_state(&b->body, t, over);
    apply_reply(b, route, request, over ? t->error : 0, t->why);
}

static void decline(struct broker *b, const struct action *a, int error, const char *text)
{
    buf_reset(&b->body);
    apply_reply(b, a->route, a->request, error, text);
}

static void hold(struct broker *b, struct backup_task *t, const struct action *a,
                 const struct msg_backup *m)
{
    uint64_t hold_ms = MSG_OR(backup, m, hold_ms, REPLY_HOLD_MS);
    if (t->waiting_count == WAITERS_MAX || hold_ms == 0) {
        answer(b, t, a->route, a->request);
        return;
    }
    t->waiting[t->waiting_count++] =
        (struct waiting){.route = a->route, .request = a->request, .until_ms = b->now_ms + hold_ms};
}

/* Starts a backup, or joins the one with the same token. The answer is sent when it is done, or
 * after the given time. */
static void answer_backup(struct broker *b, const struct action *a)
{
    const struct msg_backup *m = &b->translator.msg.backup;
    struct backup_task *t = b->backup;
    bool same = t->phase != PHASE_NONE && t->token == m->token;
    if (same && t->phase == PHASE_OVER) {
        answer(b, t, a->route, a->request);
    } else if (same) {
        hold(b, t, a, m);
    } else if (t->phase == PHASE_RUNNING) {
        char text[DIRECTORY_MAX + 64];
        snprintf(text, sizeof text, "another backup to %.900s is in progress", t->directory);
        decline(b, a, MUSTER_EBUSY, text);
    } else if (b->stopping) {
        decline(b, a, MUSTER_ESHUTDOWN, "the broker is stopping");
    } else if (m->directory.len >= DIRECTORY_MAX) {
        decline(b, a, MUSTER_EINVAL, "directory: the path is too long");
    } else if (begin(t, b->store, m) != 0) {
        decline(b, a, MUSTER_EIO, "cannot start a thread");
    } else {
        hold(b, t, a, m);
    }
}

int take_backup(struct translation *r)
{
    struct slice directory = r->msg->backup.directory;
    set_audit_text(r, "backup to %.*s", SLICE_FMT(directory));
    if (directory.len && directory.data[0] == '/')
        return set_answer_fn(r, answer_backup);
    return record_refusal(r, MUSTER_EINVAL, "directory: must be an absolute path");
}

/* ---- turns ---- */

static void log_end(const struct backup_task *t)
{
    if (t->error)
        log_write(t->backup.fatal ? LEVEL_ERROR : LEVEL_WARN, "backup failed",
                  LOG_FIELDS(log_text("directory", t->directory), log_text("reason", t->why)));
    else
        log_write(LEVEL_INFO, "backup done",
                  LOG_FIELDS(log_text("directory", t->directory),
                             log_number("records", t->backup.manifest.records),
                             log_number("bytes", t->backup.manifest.bytes),
                             log_number("ms", t->ended_ms - t->begun_ms)));
}

static void warn_of_memory(const struct backup_task *t)
{
    if (!t->error && t->backup.in_memory)
        log_write(LEVEL_WARN,
                  "the backup is in memory (tmpfs) and will be lost when the machine stops",
                  LOG_FIELDS(log_text("directory", t->directory)));
}

static void join(struct broker *b, struct backup_task *t)
{
    uint64_t count;
    if (t->phase != PHASE_RUNNING || read(t->fd, &count, sizeof count) != (ssize_t)sizeof count)
        return;
    pthread_join(t->thread, NULL);
    t->phase = PHASE_OVER;
    t->ended_ms = clock_ms();
    log_end(t);
    warn_of_memory(t);
    b->damaged = t->error == MUSTER_EDAMAGED;
    if (b->damaged && b->config->store)
        snprintf(t->why, sizeof t->why,
                 "the broker's copy of the database is damaged; retry the backup after the broker "
                 "has restarted with a new copy");
    if (t->backup.fatal)
        b->exit_code = EXIT_STORE; /* only a restart makes it acknowledge anything again */
}

void backup_task_turn(struct broker *b)
{
    struct backup_task *t = b->backup;
    join(b, t);
    uint32_t kept = 0;
    for (uint32_t i = 0; i < t->waiting_count; i++) {
        if (t->phase == PHASE_RUNNING && t->waiting[i].until_ms > b->now_ms)
            t->waiting[kept++] = t->waiting[i];
        else
            answer(b, t, t->waiting[i].route, t->waiting[i].request);
    }
    t->waiting_count = kept;
}

uint64_t backup_task_deadline(const struct backup_task *t)
{
    uint64_t soonest = UINT64_MAX;
    for (uint32_t i = 0; i < t->waiting_count; i++)
        if (t->waiting[i].until_ms < soonest)
            soonest = t->waiting[i].until_ms;
    return soonest;
}
