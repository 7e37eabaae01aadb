/* command.c: tracks whether a command can be started, and logs its failures at a limited rate. */
#include "worker/job_io/command.h"

#include <stdarg.h>
#include <stdio.h>

#include "proto/base/os/clock.h"
#include "proto/base/text/clean.h"
#include "proto/base/text/text.h"

#define NAME_BYTES 100
/* Longer than a message, so that the printer of the line can cut it between characters. */
#define TEXT_BYTES        (MESSAGE_MAX_BYTES + 200)
#define FAILED_STARTS_MAX 3u /* a command is broken after so many failures in a row */
#define MINUTE_MS         60000u
#define LOGGED_MAX        10u /* failed attempts that are logged per minute */

uint64_t command_stop_grace_ms(const struct command *c, enum job_stop stop)
{
    const struct command_grace *g = &c->host->grace;

    switch (stop) {
    case STOP_RESUMABLE:
        return DELAY_MAX_MS; /* no limit of its own: the drain timeout comes first */
    case STOP_CANCEL:
        return g->cancel_ms;
    case STOP_DRAIN:
        return g->drain_ms;
    case STOP_NOW:
        return 0;
    default:
        return g->timeout_ms;
    }
}

void command_log(const struct command *c, bool trouble, const char *format, ...)
{
    char name[NAME_BYTES], text[TEXT_BYTES], line[NAME_BYTES + TEXT_BYTES + 300],
        clean[sizeof line];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    clean_line(slice_str(c->text), name, sizeof name);
    snprintf(line, sizeof line, "%s \"%s%s%s\"%s", c->option, c->kind ? c->kind : "",
             c->kind ? "=" : "", name, text);
    clean_line(slice_str(line), clean, sizeof clean); /* the line may quote a command's output */
    c->host->on_log(c->host->user, trouble, clean);
}

void command_count_start_failure(struct command *c, bool final, const char *why)
{
    bool is_certain = atomic_fetch_add(&c->failures, 1) + 1 >= FAILED_STARTS_MAX || final;

    if (is_certain && !atomic_exchange(&c->is_broken, true))
        command_log(c, true, " cannot be started here: %s", why);
}

void command_on_started(struct command *c)
{
    if (atomic_load_explicit(&c->failures, memory_order_relaxed))
        atomic_store(&c->failures, 0);
    if (atomic_load_explicit(&c->is_broken, memory_order_relaxed) &&
        atomic_exchange(&c->is_broken, false))
        command_log(c, false, " can be started again");
}

void command_log_out_of_resources(struct command *c, const char *why)
{
    uint64_t now = clock_ms(), next = atomic_load(&c->no_room_log_ms);

    if (now >= next && atomic_compare_exchange_strong(&c->no_room_log_ms, &next, now + MINUTE_MS))
        command_log(c, true,
                    " cannot run any more concurrent jobs right now: %s; excess jobs are returned "
                    "to the broker",
                    why);
}

/* ---- failed attempts ---- */

void command_log_suppressed_failures(struct command *c)
{
    unsigned failed = atomic_exchange(&c->attempts_failed, 0);

    if (failed > LOGGED_MAX)
        command_log(c, true, ": %u more attempts failed", failed - LOGGED_MAX);
}

static bool has_failed(const struct job *job)
{
    return job->outcome == OUTCOME_FAILED || job->outcome == OUTCOME_PARKED ||
           job->outcome == OUTCOME_TIMEOUT;
}

static void log_failed_attempt(const struct command *c, const struct job *job, bool last)
{
    char id[JOB_ID_TEXT_BYTES], text[TEXT_BYTES];
    const char *why = job->note && *job->note->message ? job->note->message : "no message";

    job_id_format(job->id, id);
    snprintf(text, sizeof text, "job %s (%.*s) failed, attempt %u: %s%s", id,
             SLICE_FMT(job->lane->kind), job->attempt, why,
             last ? " (further failures this minute will be counted but not logged)" : "");
    c->host->on_log(c->host->user, true, text);
}

void command_log_if_attempt_failed(struct command *c, const struct job *job)
{
    uint64_t now = clock_ms(), minute = atomic_load(&c->minute_ms);
    unsigned before;

    if (now >= minute + MINUTE_MS && atomic_compare_exchange_strong(&c->minute_ms, &minute, now))
        command_log_suppressed_failures(c);
    /* A broken command has been logged already, so its failures are not. */
    if (!has_failed(job) || atomic_load(&c->is_broken))
        return;
    before = atomic_fetch_add(&c->attempts_failed, 1);
    if (before < LOGGED_MAX)
        log_failed_attempt(c, job, before + 1 == LOGGED_MAX);
}
