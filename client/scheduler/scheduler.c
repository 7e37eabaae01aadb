/* scheduler.c: reads the broker's schedules, publishes the file, and runs everything. Starts over
 * after a signal, a change of the file, or a restart of the broker. Stores nothing on disk, because
 * the broker knows what was judged (every FIRE names the previous nominal time). So it can be
 * killed at any time, and any number of schedulers can run. */
#include "client/scheduler/scheduler.h"

#include <stdio.h>
#include <unistd.h>

#include "client/lib/brokers_status.h"
#include "client/scheduler/file_watch.h"
#include "client/scheduler/publish.h"
#include "client/schedules/survey.h"
#include "proto/base/os/clock.h"
#include "proto/base/os/log_line.h"
#include "proto/base/os/notify.h"

#define LINE_BYTES 1500
#define AGAIN_MS   1000
#define SURVEY_MS  2000 /* no run starts meanwhile */
#define HOST_BYTES 256

struct scheduler {
    const struct scheduler_options *options;
    struct session session;
    struct zones *zones;
    struct file_watch watch;
    struct yaml_faults warned; /* about the file as last read */
    uint64_t look_at_ms;
    uint64_t again_at_ms; /* when to send the file again; UINT64_MAX: the broker has it */
};

/* ---- the file ---- */

/* Reports a problem with the file or its schedules: to the log, and to people who watch the
 * broker. */
static void tell(struct scheduler *s, const char *level, const char *what)
{
    log_line(level, "%s", what);
    session_notice(&s->session, s->options->source, what);
}

static void tell_faults(struct scheduler *s, const struct yaml_faults *faults)
{
    char line[LINE_BYTES];
    for (uint32_t i = 0; i < faults->count; i++) {
        yaml_fault_print(&faults->list[i], s->options->file, line, sizeof line);
        log_line("error", "%s", line);
    }
    if (faults->more)
        log_line("error", "%s: %u more errors", s->options->file, faults->more);
    yaml_faults_print(faults, s->options->file, line, sizeof line);
    session_notice(&s->session, s->options->source, line);
}

/* Reports each warning once, however often the file is read, since the broker may have restarted.
 * Takes them over. */
static void tell_warnings(struct scheduler *s, struct yaml_faults *warnings)
{
    char line[LINE_BYTES];
    for (uint32_t i = 0; i < warnings->count; i++) {
        if (yaml_faults_has(&s->warned, &warnings->list[i]))
            continue;
        yaml_warning_print(&warnings->list[i], s->options->file, line, sizeof line);
        log_line("warn", "%s", line);
    }
    if (warnings->more && warnings->more != s->warned.more)
        log_line("warn", "%s: %u more warnings", s->options->file, warnings->more);
    yaml_faults_fini(&s->warned);
    s->warned = *warnings;
}

/* Returns 0, or an error after reporting it. A schedule that has ended is not an error, because the
 * file was right when it was written. */
static int read_file(struct scheduler *s, struct entries *ret)
{
    struct yaml_faults faults, warnings;
    struct stat about;
    if (!stat(s->options->file, &about) && !S_ISREG(about.st_mode) && !S_ISDIR(about.st_mode)) {
        char line[LINE_BYTES]; /* a pipe can be read only once, and may block forever */
        (void)snprintf(line, sizeof line, "%s: not a regular file, so it cannot be reloaded",
                       s->options->file);
        tell(s, "error", line);
        return MUSTER_EINVAL;
    }
    yaml_faults_init(&faults, ENTRIES_FAULTS_MAX);
    yaml_faults_init(&warnings, ENTRIES_FAULTS_MAX);
    int error = (s->options->optional ? entries_read_optional : entries_read)(
        ret, s->options->file, s->zones, 0, &faults, &warnings);
    tell_warnings(s, &warnings);
    if (error)
        tell_faults(s, &faults);
    yaml_faults_fini(&faults);
    return error;
}

/* Another scheduler's file is in force. It may have arrived while this one was being sent. */
static void warn_file_ignored(struct scheduler *s)
{
    char line[LINE_BYTES], host[HOST_BYTES] = "this host";
    (void)gethostname(host, sizeof host - 1);
    if (s->session.unrelated)
        (void)snprintf(line, sizeof line,
                       "%s on %s has no effect: another scheduler is running the source %s, with "
                       "entirely different schedules. To keep both sets, choose another source "
                       "with --source NAME. To replace that set, use --force",
                       s->options->file, host, s->options->source);
    else
        (void)snprintf(
            line, sizeof line,
            "%s on %s is an old copy and has no effect: another scheduler is running with a "
            "newer file; copy that file to this host",
            s->options->file, host);
    tell(s, "warn", line);
}

/* Reads the file, and updates the broker's schedules. */
static int publish_file(struct scheduler *s)
{
    struct entries entries;
    struct published done;
    char why[PUBLISH_WHY_SIZE];
    file_watch_begin(&s->watch, s->options->file);
    int error = read_file(s, &entries);
    if (error)
        return error;
    error = publish(&s->session, s->options->source, &entries, &done, why);
    entries_fini(&entries);
    if (!error)
        log_line("info", "%s: %ju schedule%s, %ju new or changed, %ju deleted", s->options->file,
                 (uintmax_t)done.put, done.put == 1 ? "" : "s", (uintmax_t)done.changed,
                 (uintmax_t)done.deleted);
    else if (error == MUSTER_ESTATE)
        warn_file_ignored(s);
    else if (error != MUSTER_ECLOSED)
        tell(s, "error", why);
    return error;
}

/* Whether the broker may accept it a moment later. */
static bool passes(int error)
{
    static const int errors[] = {MUSTER_EBUSY,    MUSTER_EFULL,         MUSTER_ESHUTDOWN,
                                 MUSTER_ENOSPACE, MUSTER_EDISK_RESERVE, MUSTER_ETIMEOUT};
    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++)
        if (error == errors[i])
            return true;
    return false;
}

/* ---- reloading ---- */

static bool file_changed(struct scheduler *s)
{
    uint64_t now_ms = clock_ms();
    if (!s->options->file || now_ms < s->look_at_ms)
        return false;
    s->look_at_ms = now_ms + FILE_WATCH_LOOK_MS;
    return file_watch_look(&s->watch);
}

static void reload_zones(struct scheduler *s)
{
    bool changed = zones_reload(s->zones);
    if (*zones_error(s->zones))
        tell(s, "error", zones_error(s->zones));
    if (!changed && s->session.agenda.broken == 0)
        return;
    if (changed)
        log_line("info", "time zone rules have changed");
    agenda_recompute(&s->session.agenda);
    session_read_again(&s->session); /* some schedules may be readable now */
}

/* If there is an error, the broker's schedules keep running. */
static void reload(struct scheduler *s, bool zones)
{
    char why[PUBLISH_WHY_SIZE];
    s->session.reload = s->session.renewed = false;
    if (zones)
        reload_zones(s);
    if (!s->options->file)
        return;
    int error = session_sync(&s->session);
    if (!error)
        error = publish_file(s);
    s->again_at_ms = passes(error) ? clock_ms() + AGAIN_MS : UINT64_MAX;
    if (!error || error == MUSTER_ECLOSED || error == MUSTER_ESTATE || s->session.failed)
        return;
    log_line("warn", "%s: keeping the current schedules", s->options->file);
    if (s->session.in_force) /* after a restart, the broker must know who has the file */
        (void)!publish_claim(&s->session, s->options->source, s->session.file, why);
}

static void serve(struct scheduler *s)
{
    struct session *session = &s->session;
    while (!session->stop && !session->failed) {
        bool asked = session->reload;
        const char *warning = brokers_shard_order_warning_once(session->client, 0);
        if (warning)
            tell(s, "warn", warning);
        if (file_changed(s) || asked)
            reload(s, true);
        else if (session->renewed || clock_ms() >= s->again_at_ms)
            reload(s, false);
        session_turn(session, s->options->file ? s->look_at_ms : UINT64_MAX);
    }
}

/* ---- start and end ---- */

/* Nothing runs before the file is published: schedules that were removed from the file meanwhile
 * must not run again. */
static int begin(struct scheduler *s)
{
    int error = session_sync(&s->session);
    while (!error && s->options->file) {
        error = publish_file(s);
        if (!passes(error))
            break;
        for (uint64_t end_ms = clock_ms() + AGAIN_MS; clock_ms() < end_ms && !s->session.stop;)
            session_turn(&s->session, end_ms);
        error = s->session.stop ? MUSTER_ECLOSED : s->session.failed;
    }
    if (error && error != MUSTER_ESTATE) /* then the newer file's schedules are in force */
        return error;
    json_t *twice = survey_duplicate_schedule_warning(s->session.client, clock_ms() + SURVEY_MS);
    if (twice)
        tell(s, "warn", json_string_value(twice));
    json_decref(twice);
    s->session.firing = true;
    printf("muster scheduler: ready entries=%zu\n", agenda_count(&s->session.agenda));
    (void)fflush(stdout);
    notify_state("READY=1");
    return 0;
}

static enum scheduler_end end_of(struct scheduler *s, int error, int *ret_error)
{
    *ret_error = s->session.failed ? s->session.failed : error;
    if (s->session.failed)
        log_line("error", "the broker at %s: %s", s->options->broker, err_text(s->session.failed));
    if (s->session.failed || error == MUSTER_ENOMEM)
        return SCHEDULER_FAILED;
    return !error || error == MUSTER_ECLOSED ? SCHEDULER_STOPPED : SCHEDULER_REFUSED;
}

static enum scheduler_end run(struct scheduler *s, int *ret_error)
{
    int error = begin(s);
    if (!error)
        serve(s);
    notify_state("STOPPING=1");
    session_finish(&s->session);
    return end_of(s, error, ret_error);
}

enum scheduler_end scheduler_run(muster_client_t *client, int signal_fd,
                                 const struct scheduler_options *options, int *ret_error)
{
    struct scheduler s = {.options = options, .again_at_ms = UINT64_MAX};
    enum scheduler_end end = SCHEDULER_FAILED;
    *ret_error = zones_new(&s.zones, NULL);
    if (*ret_error) {
        log_line("error", "time zones: %s", err_text(*ret_error));
        return end;
    }
    *ret_error = session_init(&s.session, client, signal_fd, s.zones);
    s.session.broker = options->broker;
    s.session.source = options->source;
    s.session.force = options->force;
    if (*ret_error)
        log_line("error", "cannot start: %s", err_text(*ret_error));
    else
        end = run(&s, ret_error);
    session_fini(&s.session);
    yaml_faults_fini(&s.warned);
    zones_free(s.zones);
    return end;
}
