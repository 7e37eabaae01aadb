/* offline.c: musterd --verify, --compact, --salvage, --restore and --migrate. */
#include "broker/run/offline.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "broker/run/boot_schedules.h"
#include "broker/run/broker.h"
#include "broker/store/backup/compact.h"
#include "broker/store/backup/other_store.h"
#include "broker/store/backup/restore.h"
#include "broker/store/engine/files.h"
#include "broker/store/lmdb/lmdb_file.h"
#include "broker/store/pg/pg.h"
#include "broker/store/salvage/salvage.h"
#include "broker/store/store.h"
#include "broker/store/wal/wal_file.h"
#include "proto/base/os/clock.h"
#include "proto/base/os/terminal.h"
#include "proto/base/text/text.h"

#define REASON_BYTES  1024
#define PROBLEMS_TOLD 20
#define NOTES_SHOWN   10 /* of each sort; the report has all */
#define REDRAW_MS     100
#define CLEAR_LINE    "\r\033[K"

/* The progress shown on a terminal. */
struct screen {
    bool terminal, drawn;
    uint64_t begun_ms, drawn_ms, told;
    uint64_t notes[NOTE_COUNT];
};

static void screen_begin(struct screen *s)
{
    *s = (struct screen){.terminal = terminal_takes_escape_codes(STDERR_FILENO),
                         .begun_ms = clock_ms()};
}

static void screen_clear(struct screen *s)
{
    if (s->drawn)
        fputs(CLEAR_LINE, stderr);
    s->drawn = false;
}

static void on_progress(void *user, uint64_t records)
{
    struct screen *s = user;
    uint64_t now_ms = clock_ms();
    if (!s->terminal || now_ms - s->drawn_ms < REDRAW_MS)
        return;
    s->drawn_ms = now_ms;
    s->drawn = true;
    uint64_t passed_ms = now_ms - s->begun_ms;
    fprintf(stderr, CLEAR_LINE "%" PRIu64 " records checked, %" PRIu64 "/s", records,
            records * 1000 / (passed_ms ? passed_ms : 1));
}

static void on_problem(void *user, const char *text)
{
    struct screen *s = user;
    if (s->told++ >= PROBLEMS_TOLD)
        return;
    screen_clear(s);
    printf("problem: %s\n", text);
}

static struct verify verify_on(struct screen *s)
{
    return (struct verify){.on_problem = on_problem,
                           .on_progress = on_progress,
                           .schedule_valid = boot_schedule_valid,
                           .user = s};
}

static void on_warning(void *user, const char *text)
{
    screen_clear(user);
    fprintf(stderr, "musterd: %s\n", text);
}

static void warn_of_log(struct screen *s, const struct inspection *found)
{
    if (found->torn_log)
        on_warning(s, WAL_TORN_WARNING);
}

static int fail(struct screen *s, int error, const char *why)
{
    screen_clear(s);
    fflush(stdout);
    fprintf(stderr, "musterd: %s\n", why);
    switch (error) {
    case MUSTER_EINVAL:
    case MUSTER_ENOTFOUND:
    case MUSTER_EDENIED:
        return EXIT_USAGE;
    case MUSTER_ECONFLICT:
    case MUSTER_EINUSE:
    case MUSTER_EDAMAGED:
    case MUSTER_ENEWER:
        return EXIT_DATA;
    default:
        return EXIT_STORE;
    }
}

static void print_time(const char *label, uint64_t ms)
{
    char time[TIME_TEXT_BYTES];
    time_format(ms, time);
    printf("%s%s", label, time);
}

static void print_jobs(const struct verify *v)
{
    printf("%" PRIu64 " ready, %" PRIu64 " scheduled, %" PRIu64 " parked, %" PRIu64 " finished",
           v->ready, v->scheduled, v->parked, v->finished);
}

static unsigned shard_of(const struct verify *v)
{
    return (unsigned)(v->id_high & ((1u << SHARD_BITS) - 1));
}

static void print_summary(const struct inspection *x, const char *data, const struct screen *s)
{
    const struct verify *v = &x->verify;
    double seconds = (double)(clock_ms() - s->begun_ms) / 1000;
    if (v->problems && !v->records) {
        printf("%s: its records cannot be read\n", data);
        return;
    }
    printf("%s: %s", data, x->is_backup ? "backup" : "data directory");
    if (x->is_backup)
        print_time(" of ", x->manifest.taken_ms);
    printf(", epoch %" PRIu64, v->epoch);
    if (v->id_high >> SHARD_BITS)
        printf(", shard %u", shard_of(v));
    printf("\n");
    for (int t = 0; t < TABLE_COUNT; t++)
        if (v->rows[t])
            printf("%-14s %12" PRIu64 "\n", table_name((enum table)t), v->rows[t]);
    if (x->without_log)
        printf("read-only: " WAL_FILE " is intact, but its commits are not counted\n");
    printf("jobs: ");
    print_jobs(v);
    printf("\n%" PRIu64 " records in %.2f s: ", v->records, seconds);
    if (v->problems)
        printf("%" PRIu64 " problem%s\n", v->problems, v->problems == 1 ? "" : "s");
    else
        printf("no problems\n");
}

static void advise(int error, const struct inspection *found, const char *directory, char *why)
{
    if (found->is_backup)
        salvage_append_damaged_backup_advice(error, why, REASON_BYTES);
    else
        salvage_append_advice(error, directory, why, REASON_BYTES);
}

int offline_verify(const char *data)
{
    struct screen s;
    struct inspection x = {.verify = verify_on(&s)};
    char why[REASON_BYTES] = "";
    screen_begin(&s);
    int error = inspect(&x, data, why, sizeof why);
    warn_of_log(&s, &x);
    if (error)
        return fail(&s, error, why);
    screen_clear(&s);
    if (s.told > PROBLEMS_TOLD)
        printf("... and %" PRIu64 " more\n", s.told - PROBLEMS_TOLD);
    print_summary(&x, data, &s);
    if (!x.verify.problems)
        return EXIT_STOPPED;
    snprintf(why, sizeof why, "it is damaged");
    advise(MUSTER_EDAMAGED, &x, data, why);
    return fail(&s, MUSTER_EDAMAGED, why);
}

/* Rounded up. */
static uint64_t mib(uint64_t bytes)
{
    return (bytes + (1u << 20) - 1) >> 20;
}

int offline_compact(const char *data)
{
    struct screen s;
    char why[REASON_BYTES] = "";
    struct compact c = {.data = data, .found.verify = verify_on(&s)};
    screen_begin(&s);
    int error = compact_run(&c, why, sizeof why);
    warn_of_log(&s, &c.found);
    salvage_append_advice(error, data, why, sizeof why);
    if (error)
        return fail(&s, error, why);
    screen_clear(&s);
    printf("%s: compacted the data file from %" PRIu64 " MiB to %" PRIu64 " MiB\n", data,
           mib(c.before), mib(c.after));
    return EXIT_STOPPED;
}

static void on_note(void *user, enum note note, const char *line)
{
    struct screen *s = user;
    screen_clear(s);
    if (s->notes[note]++ < (note == NOTE_LOSS ? UINT64_MAX : NOTES_SHOWN))
        printf("%s\n", line);
}

static void print_salvaged(const struct salvage *x, const struct screen *s)
{
    static const char *const subjects[NOTE_COUNT] = {
        [NOTE_LOST_JOB] = "lost jobs",
        [NOTE_RANGE] = "ranges of jobs that may be lost",
        [NOTE_BATCH] = "batches that cannot complete",
        [NOTE_PARKED] = "jobs that were parked",
        [NOTE_STILL] = "older copies of scheduled or parked jobs",
        [NOTE_PAUSED] = "queues and schedules that were paused",
        [NOTE_OUTDATED] = "limits and defaults that may be outdated",
    };
    uint64_t all = 0;
    for (enum note note = 0; note < NOTE_COUNT; note++) {
        all += s->notes[note];
        if (subjects[note] && s->notes[note] > NOTES_SHOWN)
            printf("... and %" PRIu64 " more %s\n", s->notes[note] - NOTES_SHOWN, subjects[note]);
    }
    if (all == s->notes[NOTE_DAMAGE])
        printf("nothing was lost\n");
    printf("saved: ");
    print_jobs(&x->saved.verify);
    printf(
        "\n\nJobs that had finished may run again. Start the broker when you are ready for that.\n"
        "The damaged files and the " SALVAGE_REPORT " are in %s.\n",
        x->aside);
    if (s->notes[NOTE_PARKED])
        printf("To see the parked jobs: muster list --state parked --text salvaged\n");
}

int offline_salvage(const struct config *c)
{
    struct screen s;
    char why[REASON_BYTES] = "";
    struct salvage x = {.data = c->data,
                        .now_ms = clock_wall_ms(),
                        .shard = (uint8_t)c->shard,
                        .on_note = on_note,
                        .user = &s,
                        .damaged.verify = verify_on(&s)};
    x.damaged.verify.on_problem = NULL;
    screen_begin(&s);
    int error = salvage_run(&x, why, sizeof why);
    warn_of_log(&s, &x.damaged);
    if (error)
        return fail(&s, error, why);
    screen_clear(&s);
    if (x.damaged.verify.problems)
        print_salvaged(&x, &s);
    else
        printf("%s is not damaged and was left unchanged\n", c->data);
    if (!x.damaged.verify.problems && x.aside[0])
        printf("it was salvaged earlier; see %s/" SALVAGE_REPORT "\n", x.aside);
    return EXIT_STOPPED;
}

/* Keeps brokers from serving the jobs of `directory`, which are in the database now. */
static int retire(const char *directory, char *why)
{
    int error = file_rename(directory, DATA_FILE, DATA_MOVED, why, REASON_BYTES);
    if (!error)
        error = lmdb_file_sync_directory(directory, why, REASON_BYTES);
    if (!error)
        printf("%s: " DATA_FILE " was renamed to " DATA_MOVED
               " so that no broker uses it by mistake\n",
               directory);
    return error;
}

/* The data directory may be that of the stopped broker that made the backup. It is only retired if
 * nothing has happened to its jobs since. */
static int retire_origin(const struct restore *r, const char *data, char *why)
{
    struct inspection origin = {0};
    const struct verify *now = &origin.verify, *then = &r->found.verify;
    if (inspect(&origin, data, why, REASON_BYTES) || origin.is_backup ||
        memcmp(now->store_id, then->store_id, sizeof now->store_id) != 0)
        return 0;
    if (now->id_high == then->id_high && now->ready == then->ready &&
        now->scheduled == then->scheduled && now->parked == then->parked)
        return retire(data, why);
    printf("%s has changed since the backup; to keep those changes, restore that directory into an "
           "empty database instead\n",
           data);
    return 0;
}

static int refuse_repeated_move(const char *source, char *why)
{
    bool moved =
        file_find(source, DATA_MOVED, why, REASON_BYTES) == 0 || folder_has_local_copy(source);
    if (!moved || folder_find_data(source, why, REASON_BYTES) != MUSTER_ENOTFOUND)
        return 0;
    snprintf(
        why, REASON_BYTES,
        "the jobs of %.300s were already moved to PostgreSQL, or have always been there; start the "
        "broker. If the database has lost them, see \"Going back in time\" in docs/postgres.md",
        source);
    return MUSTER_ENOTFOUND;
}

/* Restored like any other, in a folder that does not stay, since the original's epochs and ids may
 * not come again in a database either. */
static int restore_to_database(struct restore *r, const struct config *c, char *why)
{
    char folder[FILE_PATH_BYTES];
    const struct pg_move move = {.address = c->store, .data = folder, .shard = (uint32_t)c->shard};
    int error = file_path(folder, c->data, "restoring", why, REASON_BYTES);
    if (!error)
        error = refuse_repeated_move(r->backup, why);
    if (error)
        return error;
    r->data = folder;
    r->moves = true;
    folder_remove_data(folder); /* of a try that was killed */
    error = restore_run(r, why, REASON_BYTES);
    if (!error && shard_of(&r->found.verify) != c->shard && r->found.verify.id_high >> SHARD_BITS) {
        snprintf(why, REASON_BYTES, "the jobs in %.300s belong to shard %u; use --shard %u",
                 r->backup, shard_of(&r->found.verify), shard_of(&r->found.verify));
        error = MUSTER_EINVAL;
    }
    if (!error)
        error = pg_import_shard(&move, why, REASON_BYTES);
    folder_remove_data(folder);
    r->data = "the database";
    return error;
}

static int restore_from_database(struct restore *r, const struct config *c, char *why)
{
    const struct pg_move move = {.address = c->restore,
                                 .data = c->data,
                                 .shard = (uint32_t)c->shard,
                                 .found = &r->found,
                                 .warn = on_warning,
                                 .user = r->found.verify.user};
    r->backup = "the database";
    return pg_export_shard(&move, why, REASON_BYTES);
}

static void print_restored(const struct restore *r, const struct config *c)
{
    printf("restored %s into %s: ", r->backup, r->data);
    print_jobs(&r->found.verify);
    if (r->found.is_backup) {
        char age[DURATION_TEXT_BYTES];
        uint64_t taken_ms = r->found.manifest.taken_ms;
        uint64_t passed_s = r->now_ms > taken_ms ? (r->now_ms - taken_ms) / 1000 : 0;
        duration_format((passed_s ? passed_s : 1) * 1000, age);
        print_time(",\nas of ", taken_ms);
        printf(" (%s ago)", age);
    }
    printf("\n");
    unsigned shard = shard_of(&r->found.verify);
    if (shard && !c->store)
        printf("the restored jobs belong to shard %u; start musterd with --shard %u\n", shard,
               shard);
}

int offline_restore(const struct config *c)
{
    struct screen s;
    char why[REASON_BYTES] = "";
    struct restore r = {
        .backup = c->restore, .data = c->data, .now_ms = clock_wall_ms(), .source_lock = -1};
    r.found.verify = verify_on(&s);
    screen_begin(&s);
    int error = c->store                      ? restore_to_database(&r, c, why)
                : config_restores_database(c) ? restore_from_database(&r, c, why)
                                              : restore_run(&r, why, sizeof why);
    warn_of_log(&s, &r.found);
    if (!config_restores_database(c))
        advise(error, &r.found, c->restore, why);
    screen_clear(&s);
    if (!error)
        print_restored(&r, c);
    if (!error && c->store)
        error = r.found.is_backup ? retire_origin(&r, c->data, why) : retire(r.backup, why);
    if (r.source_lock >= 0)
        close(r.source_lock);
    return error ? fail(&s, error, why) : EXIT_STOPPED;
}

int offline_migrate(const char *address)
{
    struct screen s;
    struct buf said;
    screen_begin(&s);
    buf_init(&said, SIZE_MAX);
    int error = pg_migrate(address, &said);
    const char *text = buf_append(&said, "", 1) ? "out of memory" : (const char *)said.data;
    int status = error ? fail(&s, error, text) : EXIT_STOPPED;
    if (!error)
        printf("%s\n", text);
    buf_fini(&said);
    return status;
}
