/* cmd_schedule_put.c: schedule put: creates a schedule from options. */
#include <inttypes.h>

#include "client/cli/commands.h"
#include "client/cli/schedule/entry_options.h"
#include "client/cli/schedule/schedule_view.h"
#include "client/cli/term/table.h"
#include "client/cron/occurrence.h"
#include "client/lib/reply_fields.h"
#include "proto/base/os/clock.h"

#define COMMAND     "schedule put"
#define ENTRY_BYTES ((size_t)64 << 20) /* above any broker's limit */

struct put_values {
    const char *source;
    struct entry_options entry;
};

static const struct option_row rows[] = {
#define ENTRY_FIELD(key, option, kind, member, least, most, argument, about)                       \
    ENTRY_OPTION_ROW(struct put_values, entry, key, option, kind, argument, about),
#include "client/schedules/entry.def"
    {"source", OPTION_NAME, "NAME", "source that owns the schedule (cli)",
     offsetof(struct put_values, source), 0, 0},
    {0},
};

/* A frame that is too large would cost the connection, so ask for the broker's limit first. */
static int check_size(struct cli *cli, struct slice entry)
{
    struct muster_broker_info info;
    struct msg_schedule s;
    int error = muster_client_ready(cli->client, cli_timeout_ms(cli), &info);
    if (error)
        return cli_reply_error(cli, error, NULL, "");
    error = wire_decode_schedule(entry, &s, NULL, 0);
    if (!error && s.args.len > info.max_payload)
        error = MUSTER_ETOOBIG;
    if (error)
        return cli_error(
            cli, error, "--args: %zu bytes exceeds the broker's limit of %" PRIu32 " (max-payload)",
            s.args.len, info.max_payload);
    return 0;
}

/* Gives the same advice as a scheduler does for a file. */
static int owned(const struct cli *cli, const char *name, const muster_reply_t *reply)
{
    return cli_error_code(
        cli, EXIT_JOBS, muster_reply_code(reply),
        "%s; use another name, or delete the existing schedule with `muster schedule delete %s`",
        muster_reply_text(reply), name);
}

static int put(struct cli *cli, const char *name, const char *source, struct slice entry,
               bool *ret_changed)
{
    uint8_t length[4];
    muster_reply_t *reply;
    struct msg m = {.type = MSG_SCHEDULE_PUT};
    column_put_u32(length, 0, (uint32_t)entry.len);
    m.schedule_put.source = slice_str(source);
    m.schedule_put.count = 1;
    m.schedule_put.lengths = slice_of(length, sizeof length);
    m.schedule_put.schedules = entry;
    int error = schedules_ask(cli, &m, &reply);
    int status = error == MUSTER_EOWNED ? owned(cli, name, reply)
                 : error                ? cli_reply_error(cli, error, reply, "")
                                        : 0;
    *ret_changed = !error && field_number(reply_body(reply), "changed") != 0;
    muster_reply_destroy(&reply);
    return status;
}

/* ---- what it is now ---- */

static int print_json(const struct cli *cli, const struct schedule_status *seen, bool changed)
{
    json_t *told = schedule_json(seen, 1);
    if (!told)
        return cli_unreadable(cli);
    (void)json_object_set_new(told, "changed", json_boolean(changed));
    table_print_json(told);
    json_decref(told);
    return EXIT_DONE;
}

static int tell(struct cli *cli, struct zones *zones, const char *name, bool changed)
{
    struct schedule_status seen;
    struct occurrence next;
    muster_reply_t *reply;
    char utc[OCCURRENCE_TEXT_BYTES], local[OCCURRENCE_TEXT_BYTES];
    int status = schedules_find(cli, zones, name, &seen, &reply);
    if (!status && cli->json) {
        status = print_json(cli, &seen, changed);
    } else if (!status) {
        printf("%s %s", changed ? "put" : "unchanged:", name);
        if (seen.stored.paused) {
            printf(", paused\n");
        } else if (schedule_next_occurrence(&seen, &next)) {
            occurrence_format_utc(&next, utc);
            occurrence_format_local(&next, local);
            printf(", next: %s", utc);
            if (next.offset)
                printf(" (%s)", local);
            (void)putchar('\n');
        } else {
            printf(", which has ended\n");
        }
        uint64_t overdue_ms = schedule_overdue(&seen);
        schedule_tell_overdue(cli, overdue_ms != 0, overdue_ms);
    }
    muster_reply_destroy(&reply);
    return status;
}

static void warn(void *user, const struct entry_fault *doubt)
{
    cli_remark(user, "warning: %s", doubt->text);
}

static int put_entry(struct cli *cli, const struct put_values *v, struct zones *zones,
                     const char *name)
{
    char why[ENTRY_WHY_SIZE];
    struct buf entry;
    bool changed;
    buf_init(&entry, ENTRY_BYTES);
    int error = entry_options_read(&v->entry, name, zones, (int64_t)(clock_wall_ms() / 1000),
                                   &entry, why, warn, cli);
    int status = error == MUSTER_EINVAL ? cli_usage(cli, COMMAND, "%s", why)
                 : error                ? cli_error(cli, error, "%s", why)
                                        : cli_open(cli);
    status = status ? status : check_size(cli, buf_slice(&entry));
    if (!status)
        status =
            put(cli, name, v->source ? v->source : SOURCE_OF_PEOPLE, buf_slice(&entry), &changed);
    if (!status)
        status = tell(cli, zones, name, changed);
    buf_fini(&entry);
    return status;
}

static int run(struct cli *cli, const void *values, char **args, int count)
{
    struct zones *zones;
    int status = schedules_check_names(cli, COMMAND, args, count);
    status = status ? status : schedules_zones(cli, &zones);
    if (status)
        return status;
    status = put_entry(cli, values, zones, args[0]);
    zones_free(zones);
    return status;
}

const struct cli_command cmd_schedule_put = {
    .rows = rows,
    .values_size = sizeof(struct put_values),
    .min_args = 1,
    .max_args = 1,
    .run = run,
    .details =
        "Replaces any schedule with the same name and source. Requires --kind and either --cron\n"
        "or --every. To run the schedule, start muster scheduler. New or changed timing applies\n"
        "only to future runs. A schedule paused with muster schedule pause stays paused. The exit\n"
        "status is 1 if the name belongs to another source.",
};
