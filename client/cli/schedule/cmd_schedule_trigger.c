/* cmd_schedule_trigger.c: schedule trigger: runs a schedule now. */
#include <stdlib.h>

#include "client/cli/commands.h"
#include "client/cli/schedule/ledger_page.h"
#include "client/cli/schedule/schedules.h"
#include "client/lib/client.h"
#include "client/schedules/trigger.h"
#include "proto/base/os/clock.h"
#include "proto/base/text/text.h"

#define PAUSE_MS 50

struct triggering {
    struct cli *cli;
    const char *name;
    uint64_t until_ms; /* monotonic: when it gives up */
    struct trigger trigger;
};

/* Without a job in the row, it is tried again. */
static int look(void *trigger, struct slice row)
{
    (void)trigger_read_job_from_ledger(trigger, row);
    return 0;
}

static int take(struct triggering *t, const muster_reply_t *reply)
{
    enum trigger_step step = trigger_on_fire_reply(&t->trigger, reply_body(reply));
    uint64_t nominal_ms = t->trigger.nominal_ms;
    struct ledger_question q = {
        .name = t->name, .from_ms = nominal_ms, .before_ms = nominal_ms + 1, .limit = 1};
    if (step == TRIGGER_UNREADABLE)
        return cli_unreadable(t->cli);
    if (step == TRIGGER_FULL)
        return cli_error(t->cli, MUSTER_EFULL,
                         "%s: the broker has no room for the job; run `muster health` for details",
                         t->name);
    return step == TRIGGER_READ_LEDGER ? ledger_read(t->cli, &q, look, &t->trigger) : 0;
}

static int fire(struct triggering *t, const struct schedule_status *seen)
{
    muster_reply_t *reply;
    struct msg m = trigger_make_fire_request(&t->trigger, seen);
    int error = schedules_ask(t->cli, &m, &reply);
    int status = error ? cli_reply_error(t->cli, error, reply, t->name) : take(t, reply);
    muster_reply_destroy(&reply);
    return status;
}

/* Reads the schedule and requests a run. Returns 0 without a job if this has to be repeated. */
static int try(struct triggering *t)
{
    struct schedule_status seen;
    muster_reply_t *reply;
    int status = schedules_find(t->cli, NULL, t->name, &seen, &reply);
    status = status ? status : fire(t, &seen);
    muster_reply_destroy(&reply);
    return status;
}

/* Each answer has its own timeout, which progress extends. `until_ms` only limits the retries. It
 * is fixed, because a reply that says "try again later" does not count as progress. */
static int trigger_one(struct triggering *t)
{
    int status = try(t);
    while (!status && !t->trigger.job[0]) {
        if (clock_ms() >= t->until_ms)
            return cli_error(t->cli, MUSTER_ETIMEOUT, "%s: the broker keeps postponing the run",
                             t->name);
        clock_sleep_ms(PAUSE_MS);
        status = try(t);
    }
    return status;
}

/* Triggers all names, and returns the status of the worst problem. */
static int trigger_all(struct cli *cli, char **names, int count)
{
    int worst = EXIT_DONE, told = 0;
    uint64_t last_ms = 0;
    for (int i = 0; i < count; i++) {
        struct triggering t = {.cli = cli, .name = names[i], .trigger.after_ms = last_ms};
        t.until_ms = client_until(cli_timeout_ms(cli));
        int status = trigger_one(&t);
        last_ms = t.trigger.nominal_ms > last_ms ? t.trigger.nominal_ms : last_ms;
        if (!status && cli->json)
            printf("%s{\"name\":\"%s\",\"job\":\"%s\"}", told ? "," : "[", t.name, t.trigger.job);
        else if (!status)
            printf("%s\n", t.trigger.job);
        told += !status;
        if (status == EXIT_NOT_FOUND) {
            worst = EXIT_JOBS;
        } else if (status) {
            worst = status;
            break;
        }
    }
    if (cli->json && (told || worst <= EXIT_JOBS))
        printf("%s]\n", told ? "" : "[");
    return worst == EXIT_JOBS && !told ? EXIT_NOT_FOUND : worst;
}

static int run(struct cli *cli, const void *values, char **args, int count)
{
    (void)values;
    int status = schedules_check_names(cli, "schedule trigger", args, count);
    status = status ? status : cli_open(cli);
    return status ? status : trigger_all(cli, args, count);
}

const struct cli_command cmd_schedule_trigger = {
    .min_args = 1,
    .max_args = -1,
    .run = run,
    .details =
        "Starts a run now and prints its job ID, even if the schedule is paused or an earlier\n"
        "run has not ended. Later runs take it into account when they check for overlap. If only\n"
        "some of the schedules exist, they are triggered and the exit status is 1. If none\n"
        "exist, it is 3.",
};
