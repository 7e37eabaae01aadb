/* cmd_schedule_backfill.c: schedule backfill: starts runs that the ledger lacks in a period. */
#include <inttypes.h>

#include "client/cli/commands.h"
#include "client/cli/schedule/ledger_page.h"
#include "client/cli/schedule/schedule_view.h"
#include "client/cli/term/progress.h"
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
    bool dry_run;
};

static const struct option_row rows[] = {
    {"from", OPTION_TIME, "TIME", "the first time", offsetof(struct backfill_values, from), 0, 0},
    {"to", OPTION_TIME, "TIME", "the last time (now)", offsetof(struct backfill_values, to), 0, 0},
    {"overlap", OPTION_TEXT, "POLICY",
     "if an earlier run has not ended: skip, queue_one or allow (allow)",
     offsetof(struct backfill_values, overlap), 0, 0},
    {"dry-run", OPTION_FLAG, NULL, "show what would run, without running it",
     offsetof(struct backfill_values, dry_run), 0, 0},
    {0},
};

struct filling {
    struct cli *cli;
    struct zones *zones;
    const char *name;
    uint64_t from_ms, to_ms; /* to_ms: not later than the broker's current time */
    uint64_t begun_ms;       /* according to the broker's clock */
    uint64_t remembered_ms;  /* the ledger may lack decisions about earlier times */
    enum overlap overlap;
    uint64_t revision, epoch; /* of the schedule when it was last read */
    struct buf definition;
    struct backfill work;
    struct progress progress;
    uint64_t would_fire, judged; /* dry run */
    uint64_t stuck_ms;           /* since when there is no progress (monotonic); 0: there is */
    uint64_t pause_ms;
};

/* ---- the schedule ---- */

static int too_new(const struct filling *f, const struct schedule_status *seen)
{
    return cli_error(f->cli, MUSTER_EINVAL, "%s: %s", f->name, seen->why);
}

/* Saves its definition the first time. Later, only its revision may have changed. */
static int keep(struct filling *f, const struct schedule_status *seen)
{
    struct slice definition = seen->told.definition;
    f->revision = seen->told.revision;
    f->epoch = seen->epoch;
    if (f->definition.len == 0) {
        f->begun_ms = seen->now_ms;
        f->remembered_ms = backfill_remembered(seen);
        if (f->to_ms > seen->now_ms)
            f->to_ms = seen->now_ms;
        backfill_init(&f->work, &seen->plan, f->from_ms, f->to_ms);
        return buf_append(&f->definition, definition.data, definition.len)
                   ? cli_error(f->cli, MUSTER_ENOMEM, "out of memory")
                   : 0;
    }
    if (slice_eq(definition, buf_slice(&f->definition)))
        return 0;
    return cli_error(
        f->cli, MUSTER_ESTATE,
        "%s was changed in the meantime; repeat the command to continue with the new version",
        f->name);
}

static int read_schedule(struct filling *f)
{
    struct schedule_status seen;
    muster_reply_t *reply;
    int status = schedules_find(f->cli, f->zones, f->name, &seen, &reply);
    if (!status)
        status = seen.planned ? keep(f, &seen) : too_new(f, &seen);
    muster_reply_destroy(&reply);
    return status;
}

/* ---- the ledger ---- */

static int read_past(struct filling *f, struct backfill_past *past)
{
    struct ledger_question q = {.name = f->name, .limit = LEDGER_PAGE_ROWS};
    q.from_ms = (uint64_t)f->work.open[0].utc * 1000;
    q.before_ms = (uint64_t)f->work.open[f->work.count - 1].utc * 1000 + 1;
    bool more = true;
    int status = 0;
    while (more && !status) {
        json_t *page, *row;
        size_t index;
        status = ledger_page_read(f->cli, &q, &page, &more);
        json_array_foreach(page, index, row)
        {
            backfill_past_row(&f->work, row, past);
        }
        json_decref(page);
    }
    return status;
}

static int settle_all(struct filling *f)
{
    struct backfill *b = &f->work;
    struct ledger_question q = {.name = f->name, .limit = LEDGER_PAGE_ROWS};
    bool more = b->unsure_count > 0;
    int status = 0;
    if (more) {
        q.from_ms = b->unsure_ms[0];
        q.before_ms = b->unsure_ms[b->unsure_count - 1] + 1;
    }
    while (more && !status) {
        json_t *page, *row;
        size_t index;
        status = ledger_page_read(f->cli, &q, &page, &more);
        json_array_foreach(page, index, row)
        {
            backfill_settle_row(b, row, f->begun_ms);
        }
        json_decref(page);
    }
    backfill_settle_rest(b);
    return status;
}

/* ---- firing ---- */

static int ask_fire(struct filling *f, muster_reply_t **ret_reply)
{
    struct backfill_columns columns;
    struct msg m = backfill_fire(&f->work, f->revision, f->epoch, f->overlap, &columns);
    return schedules_ask(f->cli, &m, ret_reply);
}

static void show_progress(struct filling *f, const char *what)
{
    uint64_t first = f->from_ms / 1000, at = (uint64_t)(f->work.at > 0 ? f->work.at : 0);
    progress_show(&f->progress, at > first ? at - first : 0, f->work.verdicts[VERDICT_FIRED], what,
                  clock_ms());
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
        return cli_error(f->cli, MUSTER_ETIMEOUT, "%s: %s", f->name,
                         full ? "the broker has no room" : "the broker keeps postponing it");
    }
    show_progress(f, full ? "fired; the broker has no room, waiting" : "fired; waiting");
    clock_sleep_ms(f->pause_ms);
    return 0;
}

static int take_answer(struct filling *f, const muster_reply_t *reply)
{
    struct fire_answer answer;
    if (fire_answer_read(reply_body(reply), f->work.count, &answer))
        return cli_unreadable(f->cli);
    struct backfill_step step = backfill_take(&f->work, answer.verdicts);
    int status = settle_all(f);
    if (!status && step.stale)
        status = read_schedule(f);
    if (status || step.judged) {
        f->stuck_ms = 0;
        show_progress(f, "fired");
        return status;
    }
    return wait_for_room(f, step.full);
}

static int fire_all(struct filling *f)
{
    int status = 0;
    progress_begin(&f->progress, !f->cli->json,
                   f->to_ms > f->from_ms ? (f->to_ms - f->from_ms) / 1000 : 0, clock_ms());
    while (!status && backfill_fill(&f->work) > 0) {
        muster_reply_t *reply;
        int error = ask_fire(f, &reply);
        if (error)
            progress_clear(&f->progress);
        status = error ? cli_reply_error(f->cli, error, reply, f->name) : take_answer(f, reply);
        muster_reply_destroy(&reply);
    }
    progress_clear(&f->progress);
    return status;
}

static void tell_fired(const struct filling *f)
{
    const uint64_t *n = f->work.verdicts;
    char from[TIME_TEXT_BYTES], to[TIME_TEXT_BYTES];
    time_format(f->from_ms, from);
    time_format(f->to_ms, to);
    if (f->cli->json) {
        printf("{\"name\":\"%s\",\"from\":\"%s\",\"to\":\"%s\",\"fired\":%" PRIu64
               ",\"known\":%" PRIu64 ",\"skipped\":%" PRIu64 ",\"waiting\":%" PRIu64
               ",\"early\":%" PRIu64 "}\n",
               f->name, from, to, n[VERDICT_FIRED], n[VERDICT_KNOWN], n[VERDICT_SKIPPED],
               n[VERDICT_WAITING], n[VERDICT_EARLY]);
        return;
    }
    printf("%s: %" PRIu64 " fired, %" PRIu64 " already decided, %" PRIu64 " skipped", f->name,
           n[VERDICT_FIRED], n[VERDICT_KNOWN], n[VERDICT_SKIPPED]);
    if (n[VERDICT_WAITING])
        printf(", %" PRIu64 " waiting", n[VERDICT_WAITING]);
    if (n[VERDICT_EARLY])
        printf(", %" PRIu64 " still in the future", n[VERDICT_EARLY]);
    (void)putchar('\n');
}

/* ---- dry run ---- */

static void tell_time(struct filling *f, const struct occurrence *o, const char *was)
{
    if (f->cli->json) {
        json_t *one = backfill_time_json(o, was);
        (void)putchar(f->would_fire ? ',' : '[');
        (void)json_dumpf(one, stdout, JSON_COMPACT);
        json_decref(one);
        return;
    }
    char utc[OCCURRENCE_TEXT_BYTES], local[OCCURRENCE_TEXT_BYTES];
    occurrence_utc(o, utc);
    occurrence_local(o, local);
    if (!f->would_fire)
        printf("%s%-25s  %-20s  %s%s\n", cli_colour(f->cli, "bold"), "LOCAL", "UTC", "WAS",
               cli_colour(f->cli, "reset"));
    printf("%-25s  %-20s  %s\n", local, utc, *was ? was : "-");
}

static int dry_run(struct filling *f)
{
    struct backfill_past past;
    int status = 0;
    if (f->cli->json)
        printf("{\"name\":\"%s\",\"times\":", f->name);
    while (!status && backfill_fill(&f->work) > 0) {
        memset(&past, 0, sizeof past);
        status = read_past(f, &past);
        for (uint32_t i = 0; i < f->work.count && !status; i++) {
            if (!backfill_would_fire(past.was[i])) {
                f->judged++;
                continue;
            }
            tell_time(f, &f->work.open[i], past.was[i]);
            f->would_fire++;
        }
        f->work.count = 0;
    }
    if (f->cli->json)
        printf("%s],\"would_fire\":%" PRIu64 ",\"judged\":%" PRIu64 "}\n", f->would_fire ? "" : "[",
               f->would_fire, f->judged);
    else if (!status)
        printf("%s: %" PRIu64 " would be fired, %" PRIu64 " already decided\n", f->name,
               f->would_fire, f->judged);
    return status;
}

/* ---- the command ---- */

static void tell_bounds(const struct filling *f, uint64_t to_ms)
{
    char text[TIME_TEXT_BYTES];
    time_format(f->to_ms, text);
    if (f->from_ms > f->begun_ms && !f->cli->json)
        (void)fprintf(stderr, "muster: --from is in the future; the broker's time is %.19sZ\n",
                      text);
    else if (to_ms > f->to_ms && to_ms != UINT64_MAX)
        cli_note(f->cli, "only up to the broker's current time, %s", text);
    time_format(f->remembered_ms, text);
    if (f->from_ms < f->remembered_ms && !f->cli->json)
        (void)fprintf(
            stderr, "muster: the history begins at %.19sZ; runs from before that may be repeated\n",
            text);
}

static int run_with(struct filling *f, const struct backfill_values *v)
{
    int status = cli_open(f->cli);
    status = status ? status : read_schedule(f);
    if (status)
        return status;
    tell_bounds(f, v->to.given ? v->to.value : UINT64_MAX);
    if (v->dry_run)
        return dry_run(f);
    status = fire_all(f);
    tell_fired(f);
    if (status)
        cli_note(f->cli, "repeat the command for the rest");
    return status;
}

static int run(struct cli *cli, const void *values, char **args, int count)
{
    const struct backfill_values *v = values;
    struct filling f = {.cli = cli,
                        .name = args[0],
                        .from_ms = v->from.value,
                        .to_ms = v->to.given ? v->to.value : UINT64_MAX,
                        .overlap = OVERLAP_ALLOW};
    int status = schedules_check_names(cli, COMMAND, args, count);
    if (status)
        return status;
    if (!v->from.given)
        return cli_usage(cli, COMMAND, "%s needs --from: the first time to be fired", COMMAND);
    if (f.from_ms > f.to_ms)
        return cli_usage(cli, COMMAND, "--from is after --to");
    if (v->overlap && backfill_overlap(v->overlap, &f.overlap))
        return cli_usage(cli, COMMAND, "--overlap is " BACKFILL_OVERLAPS " here, not \"%s\"",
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
        "Runs what was missed or never decided in this period, including both ends. What has run\n"
        "or was skipped does not run again, so it is safe to repeat the command. It works for\n"
        "paused schedules, too. The history goes back for the schedule's catch_up_window and one\n"
        "day; --dry-run shows what would run.",
};
