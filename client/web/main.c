/* main.c: muster-web: an HTTP API for all programs. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>

#include "client/cron/zone/zones.h"
#include "client/web/request/admission.h"
#include "client/web/request/body_limit.h"
#include "client/web/request/redact.h"
#include "client/web/routes.h"
#include "client/web/standby.h"
#include "client/web/web.h"
#include "proto/base/os/log_line.h"
#include "proto/base/os/notify.h"
#include "proto/base/os/signals.h"
#include "proto/conn/listen.h"
#include "proto/settings/program_options.h"

#define STATUS_ERROR 1
#define OWN_FILES    64 /* descriptors that are not for clients */

/* Raises the limit of open files as far as allowed, since each client needs a descriptor. Lowers
 * max-connections if that is not enough. */
static void raise_open_file_limit(struct options *o)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit))
        return;
    limit.rlim_cur = limit.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &limit);
    if (o->max_connections + OWN_FILES > limit.rlim_cur) {
        o->max_connections =
            limit.rlim_cur > 2 * OWN_FILES ? limit.rlim_cur - OWN_FILES : OWN_FILES;
        log_line("warn", "the open file limit allows only %llu concurrent clients",
                 (unsigned long long)o->max_connections);
    }
}

static int open_broker_client(struct web *w, char *why, size_t why_size)
{
    const struct options *o = &w->options;
    struct muster_client_options options = {
        .brokers = (const char *const *)o->brokers.list,
        .broker_count = o->brokers.count,
        .key = o->key,
        .server_key = o->server_key,
        .name = "muster-web",
        .own_loop = true,
    };
    return muster_client_new(&options, &w->client, why, why_size);
}

static int open_http_server(struct web *w, char *why, size_t why_size)
{
    struct http_options options = {
        .listen = w->options.listen,
        .listen_fd = (int)w->options.listen_fd,
        .web = w,
        .max_connections = w->options.max_connections,
        .idle_ms = w->options.idle_ms,
        .body_wait_ms = w->options.timeout_ms,
        .check_body_size = body_limit_check,
        .begin = routes_on_headers,
        .handle = routes_handle,
        .refuse = routes_answer_error,
        .end = routes_on_request_end,
        .may_listen = w->options.standby ? NULL : admission_check_listen_address,
    };
    return http_new(&options, &w->http, why, why_size);
}

static int serve(struct web *w, int signal_fd, char *why, size_t why_size)
{
    if (w->options.standby)
        return standby_run(w, signal_fd);
    int error = open_broker_client(w, why, why_size);
    return error ? error : web_run(w, signal_fd, why, why_size);
}

/* An address that this host lacks is not a usage error, since it may arrive at a failover. */
static int check_listen_address(struct web *w, char *why, size_t why_size)
{
    const struct listen_options where = {
        .address = w->options.listen, .check = admission_check_listen_address, .user = w};
    int error = listen_check(&where, why, why_size);
    return !error || error == MUSTER_ENOTFOUND ? error : MUSTER_EINVAL;
}

static int check_or_serve(struct web *w, int signal_fd, char *why, size_t why_size)
{
    if (w->options.only_check)
        return check_listen_address(w, why, why_size);
    int error = open_http_server(w, why, why_size);
    return error ? error : serve(w, signal_fd, why, why_size);
}

int main(int argc, char **argv)
{
    struct web web = {0};
    char why[512] = "";
    signals_unignore_and_unblock();
    notify_open();
    options_read(argc, argv, &web.options);
    redact_set_hidden_keys(web.options.hide);
    list_init(&web.pending);
    list_init(&web.queued);
    for (size_t i = 0; i < TURNS_KINDS; i++)
        list_init(&web.turns[i].waiting);
    ndjson_init(&web.line, body_limit_ceiling(&web));
    web.line.only = true;
    (void)signal(SIGPIPE, SIG_IGN);
    int signal_fd = signals_open_fd(); /* before there are other threads */
    raise_open_file_limit(&web.options);
    if (web.options.key || web.options.tokens || token_from_environment())
        (void)prctl(PR_SET_DUMPABLE, 0); /* a core dump would contain the secret key */
    int error = admission_load_tokens(&web, why, sizeof why);
    bool wrong_tokens = error != 0;
    error = error ? error : zones_new(&web.zones, NULL);
    error = error ? error : check_or_serve(&web, signal_fd, why, sizeof why);
    if (error)
        fprintf(stderr, "muster-web: %s\n", *why ? why : err_text(error));
    http_free(&web.http);
    (void)muster_client_destroy(&web.client);
    tokens_free(&web.rules.tokens);
    zones_free(web.zones);
    ndjson_fini(&web.line);
    options_fini(&web.options);
    if (wrong_tokens || error == MUSTER_EINVAL)
        return STATUS_USAGE;
    return error ? STATUS_ERROR : EXIT_SUCCESS;
}
