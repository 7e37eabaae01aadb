/* part_args.c: builds the command line of each part. Each program reads its own section of
 * muster.yaml, so the options only connect the parts. This runs in the child process, so nothing
 * needs to be freed. */
#include "client/cli/up/part_args.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/cli/cluster/scope_changes.h"
#include "client/cli/program_exec.h"
#include "client/cli/schedule/schedules.h"
#include "client/cli/up/addresses.h"
#include "client/cli/up/data_dir.h"
#include "client/cli/up/job_lines.h"
#include "client/cli/up/waiting_jobs.h"
#include "client/web/auth/origin.h"
#include "proto/base/os/log_line.h"
#include "proto/conn/curve.h"

#define WORDS_MAX (2 * OPTION_TEXTS_MAX + 20)

struct words {
    char *list[WORDS_MAX];
    size_t count;
    bool no_memory;
};

static void add_word(struct words *w, const char *word)
{
    w->list[w->count] = strdup(word);
    w->no_memory = w->no_memory || !w->list[w->count];
    w->count++;
}

/* Adds --NAME=VALUE, or nothing if the value is NULL. */
static void add_option(struct words *w, const char *name, const char *value)
{
    if (value && asprintf(&w->list[w->count++], "--%s=%s", name, value) < 0)
        w->no_memory = true;
}

/* Every user can read a command line, so a part inherits a key's text in MUSTER_KEY instead. */
static void add_keys(struct words *w, const struct cli *cli)
{
    if (cli->key && !curve_may_be_key_text(cli->key))
        add_option(w, "key", cli->key);
    add_option(w, "server-key", cli->server_key);
}

static bool is_configured(const struct up *up, enum section section, const char *key,
                          const char *variable)
{
    return config_file_env_or_value(&up->config, section, key, variable) != NULL;
}

static void add_program_and_config(struct words *w, const struct up *up, const char *name,
                                   enum section section)
{
    add_word(w, name);
    add_option(w, "config", up->config.hashes[section] ? up->config.path : NULL);
}

static void build_broker_args(struct words *w, const struct up *up)
{
    char room[UP_ADDRESS_BYTES];
    add_program_and_config(w, up, "musterd", SECTION_BROKER);
    add_option(w, "data", up->data);
    for (enum broker_socket i = 0; i < SOCKET_COUNT; i++)
        add_option(w, socket_names[i], address_choose_for_broker_socket(up, i, room));
    if (up->options->standby && !is_configured(up, SECTION_BROKER, "alone", "MUSTERD_ALONE"))
        add_word(w, "--alone");
    if (!up->dev)
        return;
    add_option(w, "log-format", "text");
    /* The worker of an earlier `muster dev` never comes back, so its jobs need not wait long for
     * it. */
    if (!is_configured(up, SECTION_BROKER, "restart-grace", "MUSTERD_RESTART_GRACE"))
        add_option(w, "restart-grace", "2s");
    if (!is_configured(up, SECTION_BROKER, "retain-args", "MUSTERD_RETAIN_ARGS"))
        add_option(w, "retain-args", "256KiB");
}

static void add_web_and_address(struct words *w, const struct up *up)
{
    char fd[16];
    add_program_and_config(w, up, "muster-web", SECTION_WEB);
    add_option(w, "listen", *up->listen ? up->listen : up->options->listen);
    (void)snprintf(fd, sizeof fd, "%d", up->listen_fd);
    if (up->listen_fd >= 0 && fcntl(up->listen_fd, F_SETFD, 0) == 0)
        add_option(w, "fd", fd);
    add_keys(w, up->cli);
}

static void build_standby_args(struct words *w, const struct up *up)
{
    add_web_and_address(w, up);
    add_word(w, "--only-health");
}

static void build_web_args(struct words *w, const struct up *up)
{
    char path[PATH_MAX];
    add_web_and_address(w, up);
    add_option(w, "broker", up->endpoints[SOCKET_FRONTEND]);
    if (up->dev || !is_configured(up, SECTION_WEB, "data", NULL))
        add_option(w, "data", data_dir_file_path(up, DATA_WEB, path));
    if (up->own_tokens)
        add_option(w, "tokens", data_dir_tokens_path(up, path));
}

/* MUSTER_KEY would override the worker's own key, and give the handlers the admin role. */
static void give_worker_its_keys(const struct up *up)
{
    const char *key, *server_key;
    config_file_worker_keys(&up->config, up->cli, &key, &server_key);
    if (config_file_key_variable_is_for_clients(up->cli))
        (void)unsetenv("MUSTER_KEY");
    if (server_key && !is_configured(up, SECTION_WORKER, "server-key", "MUSTER_SERVER_KEY"))
        (void)setenv("MUSTER_SERVER_KEY", server_key, 1);
}

static void build_worker_args_and_env(struct words *w, const struct up *up)
{
    const struct up_options *o = up->options;
    add_program_and_config(w, up, "muster-worker", SECTION_WORKER);
    add_option(w, "broker", *up->endpoints[SOCKET_BACKEND] ? up->endpoints[SOCKET_BACKEND] : NULL);
    give_worker_its_keys(up);
    add_option(w, "app", up->app);
    add_option(w, "app-listen", *up->channel ? up->channel : o->app_listen);
    add_option(w, "slots", o->slots);
    add_option(w, "processes", o->processes);
    add_option(w, "max-memory", o->max_memory);
    for (size_t i = 0; i < o->queues.count; i++)
        add_option(w, "queue", o->queues.list[i]);
    for (size_t i = 0; i < o->queue_slots.count; i++)
        add_option(w, "queue-slots", o->queue_slots.list[i]);
    /* Jobs that are submitted without a definition go to the queue "default", so the worker serves
     * it. A worker with a key may not be allowed to. */
    if (!is_configured(up, SECTION_WORKER, "with-default-queue", NULL) &&
        !is_configured(up, SECTION_WORKER, "key", "MUSTER_KEY"))
        add_word(w, "--with-default-queue");
    /* These variables are for handlers that submit jobs. */
    (void)setenv("MUSTER_URL", up->url, 1);
    (void)setenv("MUSTER_BROKER", up->endpoints[SOCKET_FRONTEND], 1);
    if ((up->own_tokens || !up->dev) && *up->token && !getenv("MUSTER_API_TOKEN"))
        (void)setenv("MUSTER_TOKEN", up->token, 0);
    if (o->app_listen)
        (void)setenv("MUSTER_CHANNEL_TOKEN", up->token, 0);
    if (up->dev)
        (void)setenv("MUSTER_DEV_SOURCES", up->sources.imports.list, 1);
}

/* Points the command line's own client at the broker, with web's key unless it has one. */
static void set_cli_broker_and_keys(const struct up *up)
{
    up->cli->broker = up->endpoints[SOCKET_FRONTEND];
    config_file_client_keys(&up->config, up->cli, &up->cli->key, &up->cli->server_key);
}

static void add_muster_command(struct words *w, const struct up *up, const char *command)
{
    set_cli_broker_and_keys(up);
    add_word(w, "muster");
    add_option(w, "broker", up->cli->broker);
    add_keys(w, up->cli);
    add_word(w, command);
}

static const struct scope_form *scope_form_of(enum part_id id)
{
    return id == PART_LIMITS ? &limits_form : &defaults_form;
}

static int apply_section(const struct up *up, const struct scope_form *form)
{
    set_cli_broker_and_keys(up);
    const char *path = up->config.hashes[form->section] ? up->config.path : NULL;
    return scope_changes_apply(up->cli, path, form);
}

/* In production, a file that is missing or empty by mistake must not delete the schedules. */
static void build_scheduler_args(struct words *w, const struct up *up)
{
    add_muster_command(w, up, "scheduler");
    if (!up->dev && !sections_are_used(&up->config.tree, SECTION_COUNT))
        return;
    add_option(w, "source", CONFIG_FILE_NAME);
    add_word(w, "--force"); /* this broker has no other scheduler with the file */
    if (up->dev)
        add_word(w, "--optional");
    add_word(w, "--");
    add_word(w, up->config.path);
}

static void build_alerts_args(struct words *w, const struct up *up)
{
    char path[PATH_MAX];
    const char *page = config_file_web_public_url(&up->config);
    add_muster_command(w, up, "alerts");
    add_option(w, "page", page ? page : up->url);
    add_option(w, "data", data_dir_file_path(up, DATA_ALERTS, path));
    add_word(w, "--");
    add_word(w, up->config.path);
}

bool part_is_wanted(const struct up *up, enum part_id id)
{
    if (id == PART_STANDBY)
        return up->listen_fd >= 0;
    if (id == PART_DEFAULTS || id == PART_LIMITS) /* A missing file is treated as for schedules. */
        return up->dev || sections_are_used(&up->config.tree, SECTION_COUNT);
    if (id == PART_ALERTS) /* A developer's failures must not wake whoever is on call. */
        return !up->dev && up->config.hashes[SECTION_ALERTS];
    return id != PART_WORKER || up->app || up->options->app_listen ||
           is_configured(up, SECTION_WORKER, "app", NULL) ||
           is_configured(up, SECTION_WORKER, "app-listen", NULL) ||
           is_configured(up, SECTION_WORKER, "exec", NULL) ||
           is_configured(up, SECTION_WORKER, "serve", NULL);
}

/* Whether `muster dev` would use the database in muster.yaml, which is meant for production. It
 * would become a standby of that broker, and could run its jobs. */
static bool dev_would_use_production_store(const struct up *up)
{
    const char *own = getenv("MUSTERD_STORE");
    return up->dev && !(own && *own) && is_configured(up, SECTION_BROKER, "store", NULL);
}

int part_exec(struct up *up, enum part_id id)
{
    static void (*const fill[PART_COUNT])(struct words *, const struct up *) = {
        [PART_BROKER] = build_broker_args,       [PART_WEB] = build_web_args,
        [PART_SCHEDULER] = build_scheduler_args, [PART_WORKER] = build_worker_args_and_env,
        [PART_ALERTS] = build_alerts_args,       [PART_STANDBY] = build_standby_args,
    };
    static struct words w; /* lasts until the process ends or is replaced */
    if (id != PART_WEB && id != PART_STANDBY)
        (void)unsetenv(TOKEN_VARIABLE);
    if (id == PART_BROKER && dev_would_use_production_store(up))
        return cli_error(
            up->cli, MUSTER_EINVAL,
            "`muster dev` does not use the `store` setting in %s; set MUSTERD_STORE to a "
            "development database, or remove `store` and set MUSTERD_STORE in production",
            up->config.path);
    if (id == PART_JOB_LINES) {
        set_cli_broker_and_keys(up);
        return up->dev ? job_lines_run(up->cli, up->url, up->code_broken)
                       : waiting_jobs_poll_forever(up->cli, part_is_wanted(up, PART_WORKER));
    }
    if (id == PART_DEFAULTS || id == PART_LIMITS)
        return apply_section(up, scope_form_of(id));
    fill[id](&w, up);
    return w.no_memory ? cli_error(up->cli, MUSTER_ENOMEM, "out of memory")
                       : program_exec(up->cli, w.list);
}

/* Whether tokens may be all that `public-url` lacks. The start's --listen, which the check may not
 * have been given, can turn them on. */
static bool warn_if_tokens_depend_on_listen(const struct up *up)
{
    const char *url = config_file_web_public_url(&up->config);
    if (!up->options->only_check || up->options->listen || config_file_web_tokens(&up->config) ||
        !url || !url_valid(url) || url_is_loopback(url))
        return false;
    log_line("warn",
             "public-url: %s requires tokens, so muster will start only with a public --listen "
             "address; give this check the same --listen as the start",
             url);
    return true;
}

/* A token that nobody knows stands in for the one that the start would create. */
static void build_web_check_args(struct words *w, const struct up *up)
{
    char path[PATH_MAX], token[TOKEN_TEXT_BYTES];
    uint8_t hash[TOKEN_HASH_BYTES];
    bool own = data_dir_provides_tokens(up);
    add_web_and_address(w, up);
    add_word(w, "--only-check");
    if (own && up->data && access(data_dir_tokens_path(up, path), F_OK) == 0)
        add_option(w, "tokens", path);
    else if ((own || warn_if_tokens_depend_on_listen(up)) && !token_from_environment() &&
             !token_generate(token, hash))
        (void)setenv(TOKEN_VARIABLE, token, 1);
}

int part_exec_check(struct up *up, enum part_id id)
{
    static struct words w;
    if ((id == PART_DEFAULTS || id == PART_LIMITS) && up->config.hashes[scope_form_of(id)->section])
        return scope_file_read_and_send(up->cli, up->config.path, scope_form_of(id), true, NULL);
    if (id == PART_SCHEDULER && up->config.hashes[SECTION_SCHEDULES])
        return schedules_check_for_start(up->cli, up->config.path);
    if (id == PART_BROKER || id == PART_WORKER) {
        (id == PART_BROKER ? build_broker_args : build_worker_args_and_env)(&w, up);
        add_word(&w, "--only-check");
    } else if (id == PART_WEB) {
        build_web_check_args(&w, up);
    } else if (id == PART_ALERTS) {
        add_word(&w, "muster");
        add_word(&w, "alerts");
        add_word(&w, "check");
        add_word(&w, up->config.path);
    }
    return w.count && !w.no_memory ? program_exec(up->cli, w.list) : 0;
}
