/* dev.c: reacts to changed files for `muster dev`. The worker reloads new code, and the scheduler
 * new schedules. A part whose settings have changed is restarted, together with those that depend
 * on it. */
#include "client/cli/up/dev.h"

#include <stdlib.h>
#include <sys/mman.h>

#include "client/cli/up/dev_log.h"
#include "client/cli/up/part.h"
#include "client/cli/up/part_args.h"
#include "proto/base/os/clock.h"

/* Errors in the file are not printed while the scheduler runs, because it prints the same ones. */
static bool read_config(struct up *up)
{
    bool quiet = up->parts[PART_SCHEDULER].state == PART_READY;
    up->config_broken = !config_file_read(&up->config, up->cli, quiet);
    if (up->config_broken && !quiet)
        dev_log(up, "warn", "waiting for %s to be fixed", up->config.path);
    return !up->config_broken;
}

void dev_read_and_watch_config(struct up *up)
{
    static atomic_bool unshared;
    void *shared =
        mmap(NULL, sizeof unshared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    up->code_broken = shared == MAP_FAILED ? &unshared : shared;
    file_watch_begin(&up->config_watch, up->config.path);
    (void)read_config(up);
}

void dev_print_env_variables(const struct up *up)
{
    const char *port = strrchr(up->channel, ':');
    if (!*up->token)
        return;
    printf("Set these variables for your application and its handlers:\n");
    if (up->own_tokens)
        printf("  MUSTER_API_TOKEN=%s\n", up->token);
    if (port)
        printf("  MUSTER_CHANNEL=tcp://127.0.0.1%s\n", port);
    if (port && !getenv("MUSTER_CHANNEL_TOKEN"))
        printf("  MUSTER_CHANNEL_TOKEN=%s\n", up->token);
    if (up->own_tokens)
        printf("The web page asks for MUSTER_API_TOKEN once.\n");
    (void)fflush(stdout);
}

/* ---- muster.yaml ---- */

static void schedule_restart_of_parts_from(struct up *up, enum part_id first)
{
    for (enum part_id id = first; id < PART_COUNT; id++)
        up->parts[id].proven = false;
    if (first < up->stop_from)
        up->stop_from = first;
}

static void rerun_part(struct up *up, enum part_id id)
{
    up->parts[id].proven = false;
    part_stop(up, id);
}

static void reload_and_apply_config(struct up *up)
{
    static const struct {
        enum section section;
        enum part_id part;
    } restarts[] = {
        {SECTION_BROKER, PART_BROKER}, {SECTION_WEB, PART_WEB}, {SECTION_WORKER, PART_WORKER}};
    uint64_t before[SECTION_COUNT];
    memcpy(before, up->config.hashes, sizeof before);
    if (!read_config(up))
        return;
    for (size_t i = 0; i < sizeof restarts / sizeof restarts[0]; i++) {
        enum section section = restarts[i].section;
        if (before[section] == up->config.hashes[section])
            continue;
        dev_log(up, "info", "%s: new settings under `%s`", up->config.path, section_names[section]);
        schedule_restart_of_parts_from(up, restarts[i].part);
        if (section == SECTION_BROKER)
            memset(up->endpoints, 0, sizeof up->endpoints);
        if (section == SECTION_WEB && !up->options->listen)
            up->listen[0] = '\0';
    }
    if (before[SECTION_DEFAULTS] != up->config.hashes[SECTION_DEFAULTS])
        rerun_part(up, PART_DEFAULTS);
    if (before[SECTION_LIMITS] != up->config.hashes[SECTION_LIMITS])
        rerun_part(up, PART_LIMITS);
    for (struct part *p = up->parts; p < up->parts + PART_COUNT; p++) {
        if (p->state == PART_IDLE && !p->proven)
            p->state = PART_DUE;
        if (p->state == PART_DUE) /* The part may have kept failing because of the old file. */
            p->due_ms = p->backoff_ms = 0;
    }
}

/* ---- code ---- */

static void reload_worker_if_sources_changed(struct up *up)
{
    const char *changed = source_watch_poll(&up->sources);
    if (up->sources.warning)
        dev_log(up, "warn", "%s", up->sources.warning);
    up->sources.warning = NULL;
    if (!changed || !up->parts[PART_WORKER].pid)
        return;
    dev_log(up, "info", "%s changed; reloading", changed);
    up->failed_start = (struct failed_start){0};
    *up->code_broken = false;
    part_reload(up, PART_WORKER);
}

uint64_t dev_poll_changes(struct up *up)
{
    if (clock_ms() >= up->config_check_ms) {
        up->config_check_ms = clock_ms() + FILE_WATCH_LOOK_MS;
        if (file_watch_look(&up->config_watch))
            reload_and_apply_config(up);
    }
    /* Handlers that connect over TCP run elsewhere, and are restarted there. */
    bool local = part_is_wanted(up, PART_WORKER) && !up->options->app_listen;
    if (!local && !up->sources.begun)
        return up->config_check_ms;
    reload_worker_if_sources_changed(up);
    return up->sources.due_ms < up->config_check_ms ? up->sources.due_ms : up->config_check_ms;
}
