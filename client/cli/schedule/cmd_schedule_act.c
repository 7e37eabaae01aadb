/* cmd_schedule_act.c: schedule pause, resume and delete. */
#include <stdlib.h>

#include "client/cli/commands.h"
#include "client/cli/schedule/schedules.h"
#include "client/cli/term/table.h"
#include "proto/base/limits.h"
#include "proto/json/json.h"
#include "proto/model/schedule.h"

struct delete_values {
    const char *source;
};

static const struct option_row delete_rows[] = {
    {"source", OPTION_NAME, "NAME", "delete all schedules from this source",
     offsetof(struct delete_values, source), 0, 0},
    {0},
};

static const struct act {
    enum schedule_action action;
    const char *command, *done, *idle; /* idle: it was already in this state */
} acts[] = {
    {SCHEDULE_PAUSE, "schedule pause", "paused", "was already paused"},
    {SCHEDULE_RESUME, "schedule resume", "resumed", "was not paused"},
    {SCHEDULE_DELETE, "schedule delete", "deleted", ""},
};

/* A schedule before it is changed. */
struct before {
    char *source; /* NULL: unknown */
    bool paused;
};

struct acting {
    struct cli *cli;
    const struct act *act;
    const char *source; /* only schedules of this source; NULL: any */
    char **names;
    struct before *before;
    uint32_t told;
    bool missed, single; /* single: only one name was given */
};

/* ---- what they were ---- */

/* If it does not exist, the order itself reports that. */
static void ask_before(struct acting *a, uint32_t at)
{
    if (a->source) {
        a->before[at].source = strdup(a->source);
        return;
    }
    struct schedules_answer answer;
    struct told_schedule told;
    muster_reply_t *reply;
    struct msg m = {.type = MSG_SCHEDULES};
    m.schedules.name = slice_str(a->names[at]);
    if (!schedules_ask(a->cli, &m, &reply) && !schedules_answer_read(reply_body(reply), &answer) &&
        schedules_answer_next(&answer, &told) == 1)
        a->before[at] = (struct before){slice_dup(told.source), told.paused};
    muster_reply_destroy(&reply);
}

/* ---- what became of them ---- */

static bool is_idle(const struct acting *a, const struct before *before)
{
    bool paused = a->act->action == SCHEDULE_PAUSE;
    return a->act->action != SCHEDULE_DELETE && before->source && before->paused == paused;
}

static void tell_done(struct acting *a, const char *name, const struct before *before)
{
    bool idle = is_idle(a, before), deleted = a->act->action == SCHEDULE_DELETE;
    const char *source = deleted ? before->source : NULL;
    bool of_file = source && *source && strcmp(source, SOURCE_OF_PEOPLE) != 0;
    if (a->cli->json) {
        json_t *object = json_pack("{s:s, s:s, s:s*, s:o*}", "name", name, "done", a->act->done,
                                   "source", source, "changed", idle ? json_false() : NULL);
        table_print_entry(object, a->told++);
        return;
    }
    a->told++;
    printf("%s %s", name, idle ? a->act->idle : a->act->done);
    if (of_file && source_is_application(source)) {
        printf("%s", a->source ? "" : "; the application may create it again");
    } else if (of_file && !a->source) { /* if a whole source is deleted, this is reported once */
        printf("; if it is still in the file for source ");
        cli_put(stdout, source, "");
        printf(", a scheduler will create it again when it reads the file");
    }
    (void)putchar('\n');
}

static int tell(struct acting *a, const muster_reply_t *reply, uint32_t at, uint32_t count)
{
    json_t *list = msgpack_to_jansson(reply_body(reply));
    bool good = json_array_size(list) == count;
    int status = 0;
    for (uint32_t i = 0; good && i < count; i++) {
        const char *name = a->names[at + i];
        const char *code = json_string_value(json_object_get(json_array_get(list, i), "code"));
        if (!code) {
            tell_done(a, name, &a->before[at + i]);
            continue;
        }
        a->missed = true;
        if (strcmp(code, err_code(MUSTER_ENOTFOUND)) == 0)
            status = a->single ? schedules_not_found(a->cli, name)
                               : cli_error(a->cli, MUSTER_ENOTFOUND, "%s: no such schedule", name);
        else
            status = cli_error_code(a->cli, EXIT_REFUSED, code, "%s: %s", name, code);
    }
    json_decref(list);
    if (status && status != EXIT_NOT_FOUND)
        return status;
    return good ? 0 : cli_unreadable(a->cli);
}

static int act_on(struct acting *a, uint32_t at, uint32_t count)
{
    struct slice names[SCHEDULES_PER_PUT];
    muster_reply_t *reply;
    struct msg m = {.type = MSG_SCHEDULE_ACT};
    for (uint32_t i = 0; i < count; i++)
        names[i] = slice_str(a->names[at + i]);
    m.schedule_act.action = a->act->action;
    m.schedule_act.names = (struct strs){.items = names, .count = count};
    if (a->source)
        m.schedule_act.source = slice_str(a->source);
    int error = schedules_ask(a->cli, &m, &reply);
    int status = error ? cli_reply_error(a->cli, error, reply, "") : tell(a, reply, at, count);
    muster_reply_destroy(&reply);
    return status;
}

/* The connection must be open. */
static int act_on_all(struct acting *a, int count)
{
    int status = 0;
    a->before = calloc((size_t)count, sizeof *a->before);
    if (!a->before)
        return cli_error(a->cli, MUSTER_ENOMEM, "out of memory");
    for (uint32_t at = 0, some; at < (uint32_t)count && !status; at += some) {
        some = (uint32_t)count - at < SCHEDULES_PER_PUT ? (uint32_t)count - at : SCHEDULES_PER_PUT;
        for (uint32_t i = 0; i < some; i++)
            ask_before(a, at + i);
        status = act_on(a, at, some);
    }
    if (a->cli->json && (a->told || !status))
        printf("%s]\n", a->told ? "" : "[");
    for (int i = 0; i < count; i++)
        free(a->before[i].source);
    free(a->before);
    if (status || !a->missed)
        return status;
    return a->told ? EXIT_JOBS : EXIT_NOT_FOUND;
}

static int run_act(struct cli *cli, const struct act *act, char **names, int count)
{
    struct acting a = {.cli = cli, .act = act, .names = names, .single = count == 1};
    int status = schedules_check_names(cli, act->command, names, count);
    status = status ? status : cli_open(cli);
    return status ? status : act_on_all(&a, count);
}

/* ---- all of a source ---- */

static int no_schedules(struct cli *cli, const char *source)
{
    const char *slash = source_is_application(source) ? NULL : strrchr(source, '/');
    return cli_error(cli, MUSTER_ENOTFOUND, "no schedules found for source %s%s%s", source,
                     slash ? "; for a file, use its base name: " : "", slash ? slash + 1 : "");
}

static int delete_source(struct cli *cli, const char *source)
{
    struct schedules_names names;
    int status = cli_open(cli);
    status = status ? status : schedules_of_source(cli, source, &names);
    if (status)
        return status;
    struct acting a = {.cli = cli, .act = &acts[2], .source = source, .names = names.list};
    status = names.count ? act_on_all(&a, names.count) : no_schedules(cli, source);
    if (a.told && source_is_application(source))
        cli_remark(cli, "these schedules belong to an application, which may create them again");
    else if (a.told && strcmp(source, SOURCE_OF_PEOPLE) != 0)
        cli_remark(cli,
                   "a scheduler that reads the file for source %s will create these schedules "
                   "again; stop the scheduler, or remove them from the file",
                   source);
    schedules_names_fini(&names);
    return status;
}

static int run_pause(struct cli *cli, const void *values, char **args, int count)
{
    (void)values;
    return run_act(cli, &acts[0], args, count);
}

static int run_resume(struct cli *cli, const void *values, char **args, int count)
{
    (void)values;
    return run_act(cli, &acts[1], args, count);
}

static int run_delete(struct cli *cli, const void *values, char **args, int count)
{
    const struct delete_values *v = values;
    const char *command = acts[2].command;
    if (!v->source && count == 0)
        return cli_usage(cli, command, "`muster %s` needs schedule names or --source", command);
    if (v->source && count)
        return cli_usage(cli, command, "--source cannot be combined with names");
    return v->source ? delete_source(cli, v->source) : run_act(cli, &acts[2], args, count);
}

const struct cli_command cmd_schedule_pause = {
    .min_args = 1,
    .max_args = -1,
    .run = run_pause,
    .details =
        "A paused schedule starts no runs until you resume it. Jobs that have already started\n"
        "continue. The pause survives restarts and reloads of the schedules file. If only some\n"
        "of the schedules exist, they are paused and the exit status is 1. If none exist, it\n"
        "is 3.",
};
const struct cli_command cmd_schedule_resume = {
    .min_args = 1,
    .max_args = -1,
    .run = run_resume,
    .details =
        "A schedule does not catch up on runs that it missed while paused. To run them, use\n"
        "muster schedule backfill. If only some of the schedules exist, they are resumed\n"
        "and the exit status is 1. If none exist, it is 3.",
};
const struct cli_command cmd_schedule_delete = {
    .rows = delete_rows,
    .values_size = sizeof(struct delete_values),
    .max_args = -1,
    .run = run_delete,
    .details =
        "Deletes the schedules and their history, but not their jobs. Also remove a schedule from\n"
        "its file, or a scheduler will recreate it. To delete all schedules that came from a\n"
        "file, pass the file's base name to --source. If only some of the schedules exist, they\n"
        "are deleted and the exit status is 1. If none exist, it is 3.",
};
