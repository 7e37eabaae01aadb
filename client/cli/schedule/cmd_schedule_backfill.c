/* cmd_schedule_backfill.c: schedule backfill: starts runs that the ledger lacks in a period. */
#include <inttypes.h>

#include "client/cli/commands.h"
#include "client/cli/schedule/schedule_view.h"
#include "client/cli/term/progress.h"
#include "client/cli/term/table.h"
#include "client/cron/occurrence.h"
#include "client/cron/zone/zones.h"
#include "client/schedules/backfill.h"
#include "proto/base/os/clock.h"
#include "proto/base/text/text.h"

#define COMMAND      "schedule backfill"
#define PAUSE_MIN_MS 10
#define PAUSE_MAX_MS 1000

struct backfill_values {
    struct option_number from, to;
    const char *overlap;
    bool dry_run, include_forgotten;
};

static const struct option_row rows[] = {
    {"from", OPTION_TIME, "TIME", "start of the period", offsetof(struct backfill_values, from), 0,
     0},
    {"to", OPTION_TIME, "TIME", "end of the period (now)", offsetof(struct backfill_values, to), 0,
     0},
    {"overlap", OPTION_TEXT, "POLICY",
     "if an earlier run has not ended: skip, queue_one or allow (allow)",
     offsetof(struct backfill_values, overlap), 0, 0},
    {"dry-run", OPTION_FLAG, NULL, "show what would run, without running it",
     offsetof(struct backfill_values, dry_run), 0, 0},
    {"include-forgotten", OPTION_FLAG, NULL,
     "also run times that the history no longer covers, even if they have run",
     offsetof(struct backfill_values, include_forgotten), 0, 0},
    {0},
};

struct filling {
    struct cli *cli;
    struct zones *zones;
    uint64_t from_ms, to_ms; /* to_ms: not later than the broker's current time */
    struct buf definition;
    struct backfill_run run;
    struct progress progress;
    uint64_t stuck_ms; /* since when there is no progress (monotonic); 0: there is */
    uint64_t pause_ms;
};

/* ---- the schedule ---- */

static int too_new(const struct filling *f, const struct schedule_status *seen)
{
    return cli_error(f->cli, MUSTER_EINVAL, "%s: %s", f->run.name, seen->why);
}

/* Saves its definition the first time. Later, only its revision may have changed. */
static int keep(struct filling *f, const struct schedule_status *seen)
{
    struct slice definition = seen->stored.definition;
    f->run.revision = seen->stored.revision;
    f->run.epoch = seen->epoch;
    if (f->definition.len == 0) {
        if (f->to_ms > seen->now_ms)
            f->to_ms = seen->now_ms;
        backfill_begin(&f->run, seen, f->from_ms, f->to_ms);
        return buf_append(&f->definition, definition.data, definition.len)
                   ? cli_error(f->cli, MUSTER_ENOMEM, "out of memory")
                   : 0;
    }
    if (slice_eq(definition, buf_slice(&f->definition)))
        return 0;
    return cli_error(f->cli, MUSTER_ESTATE,
                     "schedule %s was changed during the backfill; rerun the command to continue "
                     "with the new version",
                     f->run.name);
}

static int read_schedule(struct filling *f)
{
    struct schedule_status seen;
    muster_reply_t *reply;
    int status = schedules_find(f->cli, f->zones, f->run.name, &seen, &reply);
    if (!status)
        status = seen.planned ? keep(f, &seen) : too_new(f, &seen);
    muster_reply_destroy(&reply);
    return status;
}

/* Sends a request of the backfill, and passes on the reply. */
static int exchange(struct filling *f, struct msg *m)
{
    muster_reply_t *reply;
    int status = 0, error = schedules_ask(f->cli, m, &reply);
    if (error && m->type == MSG_FIRE) {
        progress_clear(&f->progress);
        status = cli_reply_error(f->cli, error, reply, f->run.name);
    } else if (error) {
        status = error == MUSTER_ENOTFOUND ? schedules_not_found(f->cli, f->run.name)
                                           : cli_reply_error(f->cli, error, reply, "");
    } else if (backfill_on_reply(&f->run, reply_body(reply), muster_reply_more(reply, NULL))) {
        status = cli_unreadable(f->cli);
    }
    muster_reply_destroy(&reply);
    return status;
}

/* ---- firing ---- */

static void show_progress(struct filling *f, const char *what)
{
    uint64_t first = f->from_ms / 1000, at = (uint64_t)(f->run.work.at > 0 ? f->run.work.at : 0);
    progress_show(&f->progress, at > first ? at - first : 0, f->run.work.verdicts[VERDICT_FIRED],
                  what, clock_ms());
}

/* There was no progress: waits a little, longer each time. */
static int wait_for_room(struct filling *f, bool full)
{
    uint64_t now_ms = clock_ms();
    f->pause_ms = f->stuck_ms ? 2 * f->pause_ms : PAUSE_MIN_MS;
    if (f->pause_ms > PAUSE_MAX_MS)
        f->pause_ms = PAUSE_MAX_MS;
    f->stuck_ms = f->stuck_ms ? f->stuck_ms : now_ms;
    if (f->cli->timeout.given && now_ms - f->stuck_ms >= f->cli->timeout.value) {
        progress_clear(&f->progress);
        return cli_error(f->cli, MUSTER_ETIMEOUT, "%s: %s", f->run.name,
                         full ? "the broker is full" : "the broker keeps postponing the run");
    }
    show_progress(f, full ? "fired; the broker is full, waiting" : "fired; waiting");
    clock_sleep_ms(f->pause_ms);
    return 0;
}

static int take_answer(struct filling *f)
{
    struct backfill_step step = f->run.step;
    int status = step.stale ? read_schedule(f) : 0;
    if (status || step.judged) {
        f->stuck_ms = 0;
        show_progress(f, "fired");
        return status;
    }
    return wait_for_room(f, step.full);
}

static int fire_all(struct filling *f)
{
    struct msg m;
    int status = 0;
    progress_begin(&f->progress, !f->cli->json,
                   f->to_ms > f->from_ms ? (f->to_ms - f->from_ms) / 1000 : 0, clock_ms());
    while (!status && backfill_next_request(&f->run, &m)) {
        status = exchange(f, &m);
        if (!status && m.type == MSG_FIRE)
            status = take_answer(f);
    }
    backfill_count_unsure_as_known(&f->run.work);
    progress_clear(&f->progress);
    return status;
}

static void tell_fired(const struct filling *f)
{
    const uint64_t *n = f->run.work.verdicts;
    char from[TIME_TEXT_BYTES], to[TIME_TEXT_BYTES];
    time_format(f->from_ms, from);
    time_format(f->to_ms, to);
    if (f->cli->json) {
        printf("{\"name\":\"%s\",\"from\":\"%s\",\"to\":\"%s\",\"fired\":%" PRIu64
               ",\"known\":%" PRIu64 ",\"skipped\":%" PRIu64 ",\"waiting\":%" PRIu64
               ",\"early\":%" PRIu64 ",\"forgotten\":%" PRIu64 "}\n",
               f->run.name, from, to, n[VERDICT_FIRED], n[VERDICT_KNOWN], n[VERDICT_SKIPPED],
               n[VERDICT_WAITING], n[VERDICT_EARLY], f->run.forgotten);
        return;
    }
    printf("%s: %" PRIu64 " fired, %" PRIu64 " already decided, %" PRIu64 " skipped", f->run.name,
           n[VERDICT_FIRED], n[VERDICT_KNOWN], n[VERDICT_SKIPPED]);
    if (n[VERDICT_WAITING])
        printf(", %" PRIu64 " waiting", n[VERDICT_WAITING]);
    if (n[VERDICT_EARLY])
        printf(", %" PRIu64 " still in the future", n[VERDICT_EARLY]);
    (void)putchar('\n');
}

/* ---- dry run ---- */

static void tell_time(void *filling, const struct occurrence *o, const char *was)
{
    const struct filling *f = filling;
    if (f->cli->json) {
        table_print_entry(backfill_dry_run_time_json(o, was), f->run.would_fire);
        return;
    }
    char utc[OCCURRENCE_TEXT_BYTES], local[OCCURRENCE_TEXT_BYTES];
    occurrence_format_utc(o, utc);
    occurrence_format_local(o, local);
    if (!f->run.would_fire)
        printf("%s%-25s  %-20s  %s%s\n", cli_colour(f->cli, "bold"), "LOCAL", "UTC", "WAS",
               cli_colour(f->cli, "reset"));
    printf("%-25s  %-20s  %s\n", local, utc, *was ? was : "-");
}

static int dry_run(struct filling *f)
{
    struct msg m;
    int status = 0;
    if (f->cli->json)
        printf("{\"name\":\"%s\",\"times\":", f->run.name);
    while (!status && backfill_next_request(&f->run, &m))
        status = exchange(f, &m);
    uint64_t judged = f->run.work.verdicts[VERDICT_KNOWN];
    if (f->cli->json)
        printf("%s],\"would_fire\":%" PRIu64 ",\"judged\":%" PRIu64 ",\"forgotten\":%" PRIu64 "}\n",
               f->run.would_fire ? "" : "[", f->run.would_fire, judged, f->run.forgotten);
    else if (!status)
        printf("%s: %" PRIu64 " would be fired, %" PRIu64 " already decided\n", f->run.name,
               f->run.would_fire, judged);
    return status;
}

/* ---- the command ---- */

static void tell_bounds(const struct filling *f, uint64_t to_ms)
{
    char text[TIME_TEXT_BYTES];
    time_format(f->to_ms, text);
    if (f->from_ms > f->run.begun_ms && !f->cli->json)
        (void)fprintf(stderr, "muster: --from is in the future; the broker's time is %.19sZ\n",
                      text);
    else if (to_ms > f->to_ms && to_ms != UINT64_MAX)
        cli_note(f->cli, "backfilling only up to the broker's current time, %s", text);
}

static void tell_forgotten(const struct filling *f)
{
    char text[TIME_TEXT_BYTES];
    time_format(f->run.remembered_ms, text);
    if (f->run.forgotten && !f->cli->json)
        (void)fprintf(stderr,
                      "muster: %s: left out %" PRIu64 " run%s before %.19sZ that the history no "
                      "longer covers and that may have started already; add --include-forgotten "
                      "to start such runs anyway\n",
                      f->run.name, f->run.forgotten, f->run.forgotten == 1 ? "" : "s", text);
}

static int run_with(struct filling *f, const struct backfill_values *v)
{
    int status = cli_open(f->cli);
    status = status ? status : read_schedule(f);
    if (status)
        return status;
    tell_bounds(f, v->to.given ? v->to.value : UINT64_MAX);
    status = v->dry_run ? dry_run(f) : fire_all(f);
    if (!v->dry_run)
        tell_fired(f);
    tell_forgotten(f);
    if (status && !v->dry_run)
        cli_note(f->cli, "rerun the command to backfill the rest");
    return status;
}

static int run(struct cli *cli, const void *values, char **args, int count)
{
    const struct backfill_values *v = values;
    struct filling f = {.cli = cli,
                        .from_ms = v->from.value,
                        .to_ms = v->to.given ? v->to.value : UINT64_MAX,
                        .run = {.name = args[0],
                                .overlap = OVERLAP_ALLOW,
                                .dry_run = v->dry_run,
                                .include_forgotten = v->include_forgotten,
                                .on_time = tell_time,
                                .user = &f}};
    int status = schedules_check_names(cli, COMMAND, args, count);
    if (status)
        return status;
    if (!v->from.given)
        return cli_usage(cli, COMMAND,
                         "`muster %s` needs --from, the start of the period to backfill", COMMAND);
    if (f.from_ms > f.to_ms)
        return cli_usage(cli, COMMAND, "--from is after --to");
    if (v->overlap && backfill_parse_overlap(v->overlap, &f.run.overlap))
        return cli_usage(cli, COMMAND,
                         "--overlap must be " BACKFILL_OVERLAPS " for a backfill, not \"%s\"",
                         v->overlap);
    status = schedules_zones(cli, &f.zones);
    if (status)
        return status;
    buf_init(&f.definition, SIZE_MAX / 2);
    status = run_with(&f, v);
    buf_fini(&f.definition);
    zones_free(f.zones);
    return status;
}

const struct cli_command cmd_schedule_backfill = {
    .rows = rows,
    .values_size = sizeof(struct backfill_values),
    .min_args = 1,
    .max_args = 1,
    .run = run,
    .details =
        "Starts the runs in this period that were missed or never processed. Both --from and\n"
        "--to are inclusive. Runs that the history shows as started or skipped are left out, so\n"
        "it is safe to repeat the command. The history covers the schedule's catch_up_window\n"
        "plus one day. Older times that may have run are left out too, unless you pass\n"
        "--include-forgotten. You can also backfill a paused schedule. Use --dry-run to see what\n"
        "would run.",
};
