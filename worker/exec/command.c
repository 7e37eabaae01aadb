/* command.c: log messages about commands. */
#include "worker/exec/command.h"

#include <stdarg.h>
#include <stdio.h>

#include "proto/base/os/clock.h"
#include "proto/base/text/clean.h"
#include "proto/base/text/text.h"

#define NAME_BYTES 100
#define TEXT_BYTES (MESSAGE_MAX_BYTES + 200) /* cut by whoever prints it, between characters */
#define STARTS     3u
#define MINUTE_MS  60000u
#define TOLD_MOST  10u /* failed attempts per minute */

uint64_t command_grace_ms(const struct command *c, enum job_stop stop)
{
    const struct command_grace *g = &c->host->grace;

    switch (stop) {
    case STOP_RESUMABLE:
        return DELAY_MAX_MS; /* the drain ends earlier */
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

void command_say(const struct command *c, bool trouble, const char *format, ...)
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
    clean_line(slice_str(line), clean, sizeof clean); /* it may quote output of a command */
    c->host->on_log(c->host->user, trouble, clean);
}

void command_failed(struct command *c, bool final, const char *why)
{
    bool plain = atomic_fetch_add(&c->failures, 1) + 1 >= STARTS || final;

    if (plain && !atomic_exchange(&c->is_broken, true))
        command_say(c, true, " cannot be started here: %s", why);
}

void command_works(struct command *c)
{
    if (atomic_load_explicit(&c->failures, memory_order_relaxed))
        atomic_store(&c->failures, 0);
    if (atomic_load_explicit(&c->is_broken, memory_order_relaxed) &&
        atomic_exchange(&c->is_broken, false))
        command_say(c, false, " can be started again");
}

void command_put_off(struct command *c, const char *why)
{
    uint64_t now = clock_ms(), next = atomic_load(&c->put_off_ms);

    if (now >= next && atomic_compare_exchange_strong(&c->put_off_ms, &next, now + MINUTE_MS))
        command_say(c, true,
                    " cannot run more jobs at once now: %s; jobs beyond that go back to the broker",
                    why);
}

/* ---- failed attempts ---- */

void command_sum_up(struct command *c)
{
    unsigned failed = atomic_exchange(&c->attempts_failed, 0);

    if (failed > TOLD_MOST)
        command_say(c, true, ": %u more attempts failed", failed - TOLD_MOST);
}

static bool has_failed(const struct job *job)
{
    return job->outcome == OUTCOME_FAILED || job->outcome == OUTCOME_PARKED ||
           job->outcome == OUTCOME_TIMEOUT;
}

static void tell_failure(const struct command *c, const struct job *job, bool last)
{
    char id[JOB_ID_TEXT_BYTES], text[TEXT_BYTES];
    const char *why = job->note && *job->note->message ? job->note->message : "no message";

    job_id_format(job->id, id);
    snprintf(text, sizeof text, "job %s (%.*s) failed, attempt %u: %s%s", id,
             SLICE_FMT(job->lane->kind), job->attempt, why,
             last ? " (more failures in this minute are only counted)" : "");
    c->host->on_log(c->host->user, true, text);
}

void command_attempted(struct command *c, const struct job *job)
{
    uint64_t now = clock_ms(), minute = atomic_load(&c->minute_ms);
    unsigned before;

    if (now >= minute + MINUTE_MS && atomic_compare_exchange_strong(&c->minute_ms, &minute, now))
        command_sum_up(c);
    if (!has_failed(job) || atomic_load(&c->is_broken)) /* that was logged */
        return;
    before = atomic_fetch_add(&c->attempts_failed, 1);
    if (before < TOLD_MOST)
        tell_failure(c, job, before + 1 == TOLD_MOST);
}
