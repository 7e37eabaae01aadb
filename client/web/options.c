/* options.c: reads muster-web's settings. Flags override environment variables, which override the
 * file. */
#include "client/web/options.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/web/auth/tokens.h"
#include "proto/base/limits.h"
#include "proto/base/os/log_line.h"
#include "proto/conn/curve.h"
#include "proto/settings/program_options.h"
#include "proto/settings/setting_name.h"
#include "proto/settings/variables.h"

static const char about[] =
    "Serves the web page, the HTTP API and the metrics of one or more muster brokers.\v"
    "/v1/openapi.json describes all endpoints.\n\n"
    "Example: muster web --listen 127.0.0.1:7680, then\n"
    "  curl -d '{\"kind\": \"email.send\", \"args\": {\"to\": \"ann\"}}' \\\n"
    "    http://127.0.0.1:7680/v1/jobs\n\n"
    "On SIGTERM, the server responds to pending requests and exits.\n\n"
    "Exit status: 0 stopped, 1 error, 2 usage error.";

static const struct setting rows[] = {
#define SETTING(field, key, kind, def, least, most, flag, value, variable, about)                  \
    {key,   SETTING_##kind, offsetof(struct options, field), def, least, most, "", about, flag,    \
     value, variable},
#include "client/web/options.def"
};
static const struct setting_table table = {rows, sizeof rows / sizeof *rows, SECTION_WEB};

static int append_keys_to_redact(struct options *o, const char *keys, char *why, size_t why_size)
{
    char *all;
    if (!*keys) {
        (void)snprintf(why, why_size, "the list of keys must not be empty");
        return MUSTER_EINVAL;
    }
    if (asprintf(&all, "%s,%s", o->hide ? o->hide : "", keys) < 0)
        return MUSTER_ENOMEM;
    free(o->hide);
    o->hide = all;
    return 0;
}

static int set_option(void *options, const struct setting *row, const char *value, char *why,
                      size_t why_size)
{
    struct options *o = options;
    if (row->kind == SETTING_KEYS)
        return append_keys_to_redact(o, value, why, why_size);
    return row->kind == SETTING_ENDPOINTS ? endpoints_add(&o->brokers, value, why, why_size)
                                          : setting_set(o, row, value, why, why_size);
}

static const struct program program = {"muster-web", about, &table, set_option, NULL, NULL};

/* The keys are read again when the client is created. Checking them here reports a mistake as a
 * usage error. */
static void check_curve_keys(const struct options *o)
{
    struct curve_client curve;
    char why[512];
    bool given;
    if (curve_client_read(o->key, o->server_key, &curve, &given, why, sizeof why))
        program_exit_usage_error(&program, why);
    explicit_bzero(&curve, sizeof curve);
}

/* Exits if the base path is invalid. Removes its trailing slash, since all paths appended to it
 * start with one. */
static void normalize_base_path(struct options *o)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~/";
    char *path = o->base_path;
    size_t len = path ? strlen(path) : 0;
    if (!path)
        return;
    if (*path != '/' || len >= BASE_PATH_BYTES || strspn(path, plain) != len || strstr(path, "//"))
        program_exit_usage_error(
            &program, "base-path must be a path such as /muster, using only A-Z a-z 0-9 - . _ ~ /");
    if (path[len - 1] == '/')
        path[len - 1] = '\0';
}

static void warn_of_unknown_variables(void)
{
    struct variable found;
    for (size_t cursor = 0; variables_next(&table, "MUSTER_WEB_", &cursor, &found);) {
        if (strcmp(found.name, found.nearest->variable) != 0 &&
            strcmp(found.name, TOKEN_VARIABLE) != 0)
            log_line("warn",
                     "ignoring the unknown environment variable %s; most settings have no "
                     "variable, so use %s",
                     found.name, flag_or_key("an option or --config", "a key under `web`"));
    }
}

void options_read(int argc, char **argv, struct options *ret)
{
    struct options checked = {0};
    *ret = (struct options){0};
    if (settings_init_defaults(&table, ret))
        program_exit_usage_error(&program, "out of memory");
    (void)program_options_read(&program, argc, argv, ret, &checked);
    options_fini(&checked);
    warn_of_unknown_variables();
    normalize_base_path(ret);
    check_curve_keys(ret);
}

char *options_data_dir(const struct options *o)
{
    const char *state = getenv("STATE_DIRECTORY");
    /* A standby's directory may still belong to the active server, and a check writes nothing. */
    if (o->standby || o->only_check)
        return NULL;
    if (o->data)
        return strdup(o->data);
    /* there may be several, separated by colons */
    return state && *state ? strndup(state, strcspn(state, ":")) : NULL;
}

void options_fini(struct options *o)
{
    endpoints_fini(&o->brokers);
    free(o->hide);
    settings_fini(&table, o);
}
