/* options.c: reads the command line and the environment variables of muster-alerts. */
#include "client/alerts/options.h"

#include <string.h>

#include "client/alerts/send/message.h"
#include "proto/base/limits.h"
#include "proto/settings/program_options.h"

static const char about[] =
    "Sends alerts to a webhook, Slack, a command or a job when jobs fail or are left waiting, "
    "according to the rules in FILE.\v"
    "`check` reports errors in FILE. `test` sends a sample message for RULE.\n\n"
    "Example file:\n"
    "  alerts:\n"
    "    failed:\n"
    "      on: job.parked\n"
    "      slack: {env: SLACK_URL}\n\n"
    "Exit status: 0 success or stopped, 1 error, 2 usage error or invalid FILE.";

static const struct setting rows[] = {
#define SETTING(field, key, kind, def, least, most, flag, value, variable, about)                  \
    {key,   SETTING_##kind, offsetof(struct options, field), def, least, most, "", about, flag,    \
     value, variable},
#include "client/alerts/options.def"
};
static const struct setting_table table = {rows, sizeof rows / sizeof *rows, SECTION_COUNT};

static int set_option(void *options, const struct setting *row, const char *value, char *why,
                      size_t why_size)
{
    struct options *o = options;
    return row->kind == SETTING_ENDPOINTS ? endpoints_add(&o->brokers, value, why, why_size)
                                          : setting_set(o, row, value, why, why_size);
}

static bool parse_positional_argument(void *options, const char *word)
{
    struct options *o = options;
    if (!o->file && o->task == TASK_RUN && strcmp(word, "check") == 0)
        o->task = TASK_CHECK;
    else if (!o->file && o->task == TASK_RUN && strcmp(word, "test") == 0)
        o->task = TASK_TEST;
    else if (!o->file)
        o->file = word;
    else if (o->task == TASK_TEST && !o->rule)
        o->rule = word;
    else
        return false;
    return true;
}

static const struct program program = {
    .name = "muster-alerts",
    .about = about,
    .settings = &table,
    .store = set_option,
    .words = "FILE\ncheck FILE\ntest FILE RULE",
    .add_argument = parse_positional_argument,
};

/* Exits unless the URL can be the base of links. Removes a trailing slash, since links add one. */
static void check_and_trim_page_url(char *url)
{
    size_t len = strlen(url);
    if ((strncmp(url, "https://", 8) != 0 && strncmp(url, "http://", 7) != 0) ||
        len > PAGE_URL_MAX || strpbrk(url, " <>|&?#"))
        program_exit_usage_error(&program, "page must be a URL such as https://jobs.example.org");
    if (url[len - 1] == '/')
        url[len - 1] = '\0';
}

void options_read(int argc, char **argv, struct options *ret)
{
    *ret = (struct options){0};
    if (settings_init_defaults(&table, ret))
        program_exit_usage_error(&program, "out of memory");
    (void)program_options_read(&program, argc, argv, ret, NULL);
    if (!ret->file || (ret->task == TASK_TEST && !ret->rule))
        program_exit_usage_error(&program,
                                 "usage: muster alerts FILE, muster alerts check FILE, or "
                                 "muster alerts test FILE RULE");
    if (ret->page)
        check_and_trim_page_url(ret->page);
}

void options_fini(struct options *o)
{
    endpoints_fini(&o->brokers);
    settings_fini(&table, o);
}
