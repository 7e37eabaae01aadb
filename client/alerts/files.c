/* files.c: reads the rules, and writes the state and the metrics. */
#include "client/alerts/files.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/alerts/watch/saved.h"
#include "proto/base/os/file.h"
#include "proto/base/os/log_line.h"
#include "proto/base/text/text.h"

#define STATE_FILE "%s/alerts.state"
#define FAULTS_MAX 20

/* ---- rules ---- */

int rules_load_and_print_faults(const char *path, struct rules *ret, bool to_log)
{
    struct yaml_faults faults;
    char line[PATH_MAX + 1000];
    yaml_faults_init(&faults, FAULTS_MAX);
    int error = rules_read(path, ret, &faults);
    for (uint32_t i = 0; i < faults.count; i++) {
        yaml_fault_print(&faults.list[i], path, line, sizeof line);
        (void)control_chars_mask(line, "");
        if (to_log)
            log_line("error", "%s", line);
        else
            fprintf(stderr, "%s\n", line);
    }
    if (faults.more && !to_log)
        fprintf(stderr, "and %" PRIu32 " more\n", faults.more);
    yaml_faults_fini(&faults);
    return error;
}

/* ---- state ---- */

/* Replaces the file, and frees the content. Only the first of several failures in a row is logged.
 * If a crash brings the old state back, some alerts are merely sent again. */
static void replace_file_or_log(const char *path, struct buf *content, bool durable, bool *failed)
{
    bool saved = file_replace(path, content, durable);
    if (!saved && !*failed)
        log_line("error", "cannot write %s: %s", path, file_error_text(MUSTER_EIO));
    *failed = !saved;
    buf_fini(content);
}

void state_save(struct alerts *a)
{
    char path[PATH_MAX];
    struct buf state;
    const struct watch *watches[RULES_MAX];
    for (size_t i = 0; i < a->rules->count; i++) {
        a->runners[i]->watch.unsaved = false;
        watches[i] = &a->runners[i]->watch;
    }
    if (!a->options->data)
        return;
    (void)snprintf(path, sizeof path, STATE_FILE, a->options->data);
    buf_init(&state, SAVED_MAX);
    saved_encode_watches(&state, watches, a->rules->count, a->endpoints);
    replace_file_or_log(path, &state, true, &a->state_failed);
}

static void state_load(struct alerts *a, uint64_t now_ms)
{
    char path[PATH_MAX];
    struct buf state;
    (void)snprintf(path, sizeof path, STATE_FILE, a->options->data);
    buf_init(&state, SAVED_MAX);
    int error = file_read(path, &state);
    const char *why = !error || errno == ENOENT ? NULL : file_error_text(error);
    for (size_t i = 0; i < a->rules->count && !error && !why; i++)
        if (!saved_restore_watch(buf_slice(&state), &a->runners[i]->watch, a->endpoints, now_ms))
            why = "the file is corrupt";
    if (why)
        log_line("error", "cannot read %s: %s; earlier events will not be reported", path, why);
    buf_fini(&state);
}

int state_lock_and_load(struct alerts *a, uint64_t now_ms, char *why, size_t why_size)
{
    const char *data = a->options->data;
    if (!data) {
        log_line(
            "warn",
            "without --data, events that occur while this program is down will not be reported");
        return 0;
    }
    if (file_make_data_directory(data) == 0 || errno == EEXIST)
        a->lock_fd = open(data, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (a->lock_fd < 0 || access(data, W_OK) || flock(a->lock_fd, LOCK_EX | LOCK_NB)) {
        (void)snprintf(why, why_size, "cannot use the directory %s: %s", data,
                       errno == EWOULDBLOCK ? "it is in use by another muster alerts process; give "
                                              "each process its own directory"
                                            : file_error_text(MUSTER_EIO));
        return MUSTER_EIO;
    }
    state_load(a, now_ms);
    state_save(a);
    return 0;
}

/* ---- metrics ---- */

static void write_metric_header(struct buf *out, const char *name, const char *type,
                                const char *help)
{
    (void)buf_printf(out, "# HELP muster_alerts_%s %s\n# TYPE muster_alerts_%s %s\n", name, help,
                     name, type);
}

static void write_metric_sample(struct buf *out, const char *name, const char *label,
                                const char *text, uint64_t value)
{
    (void)buf_printf(out, "muster_alerts_%s{%s=\"", name, label);
    for (; *text; text++)
        (void)buf_printf(out, "%s%c", strchr("\"\\\n", *text) ? "\\" : "",
                         *text == '\n' ? 'n' : *text);
    (void)buf_printf(out, "\"} %" PRIu64 "\n", value);
}

void metrics_save(struct alerts *a, uint64_t now_ms)
{
    static const char *const per_rule[][3] = {
        {"delivered_total", "counter", "Messages that were delivered."},
        {"failed_total", "counter", "Attempts to deliver a message that failed."},
        {"undelivered_seconds", "gauge", "Age of the message that is not yet delivered, or 0."},
    };
    struct buf out;
    if (!a->options->metrics)
        return;
    buf_init(&out, SAVED_MAX);
    for (size_t m = 0; m < sizeof per_rule / sizeof per_rule[0]; m++) {
        write_metric_header(&out, per_rule[m][0], per_rule[m][1], per_rule[m][2]);
        for (size_t i = 0; i < a->rules->count; i++) {
            const struct watch *w = &a->runners[i]->watch;
            const uint64_t values[] = {a->runners[i]->delivered, a->runners[i]->failures,
                                       w->message.rule ? (now_ms - w->made_ms) / 1000 : 0};
            write_metric_sample(&out, per_rule[m][0], "rule", w->rule->name, values[m]);
        }
    }
    write_metric_header(&out, "broker_up", "gauge", "Whether the broker answers.");
    for (size_t i = 0; i < a->broker_count; i++)
        write_metric_sample(&out, "broker_up", "broker", a->endpoints[i],
                            a->brokers[i].down ? 0 : 1);
    replace_file_or_log(a->options->metrics, &out, false, &a->metrics_failed);
}
