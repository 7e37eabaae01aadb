/* program_options.c: reads a program's settings from flags, environment variables and a file, by
 * its table of settings. */
#include "proto/settings/program_options.h"

#include <assert.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/text/text.h"
#include "proto/settings/flags.h"

#define SETTINGS_MAX 32 /* each needs a bit in `given` */

struct option_reader {
    const struct program *program;
    void *config, *checked;
    uint32_t given; /* rows that an option or variable has set */
    const char *file;
};

void program_exit_usage_error(const struct program *p, const char *why)
{
    char text[PATH_MAX + 1024];
    (void)snprintf(text, sizeof text, "%s", why);
    (void)control_chars_mask(text, "\n"); /* the message may quote a value or a file's name */
    fprintf(stderr, "%s: %s\n", p->name, text);
    exit(STATUS_USAGE);
}

/* Fills in a flag for each setting, and --config if the program has a file. Returns their
 * number. */
static size_t build_flags_from_settings(const struct setting_table *t, struct flag *flags)
{
    assert(t->count <= SETTINGS_MAX);
    for (size_t i = 0; i < t->count; i++) {
        const struct setting *row = &t->rows[i];
        flags[i] = (struct flag){row->key, row->letter, row->value, .about = row->about};
    }
    flags[t->count] = (struct flag){
        "config", 'c', "FILE",
        .about = "YAML file whose keys are these option names; command-line options override it"};
    return t->section == SECTION_COUNT ? t->count : t->count + 1;
}

static bool set_flag(void *user, size_t index, const char *value, char *why, size_t why_size)
{
    struct option_reader *r = user;
    const struct setting_table *t = r->program->settings;
    char reason[320] = "";
    if (index == t->count) {
        r->file = value;
        return true;
    }
    r->given |= (uint32_t)1 << index;
    int error = r->program->store(r->config, &t->rows[index], value, reason, sizeof reason);
    if (error && error != MUSTER_EINVAL) {
        fprintf(stderr, "%s: out of memory\n", r->program->name);
        exit(EXIT_FAILURE);
    }
    if (error)
        (void)snprintf(why, why_size, "--%s: %s", t->rows[index].key, reason);
    return !error;
}

static bool add_argument(void *user, const char *argument)
{
    struct option_reader *r = user;
    return r->program->add_argument && r->program->add_argument(r->config, argument);
}

static void read_flags(struct option_reader *r, int argc, char **argv)
{
    const struct program *p = r->program;
    struct flag flags[SETTINGS_MAX + 1];
    char why[700];
    const struct command_line line = {
        .program = p->name,
        .arguments = p->words,
        .about = p->about,
        .flags = flags,
        .count = build_flags_from_settings(p->settings, flags),
        .set_flag = set_flag,
        .add_argument = add_argument,
    };
    enum flags_result result = flags_parse(&line, argc, argv, r, why, sizeof why);
    if (result == FLAGS_PRINTED)
        exit(EXIT_SUCCESS);
    if (result == FLAGS_WRONG)
        program_exit_usage_error(p, why);
}

static void read_environment(struct option_reader *r)
{
    const struct setting_table *t = r->program->settings;
    for (size_t i = 0; i < t->count; i++) {
        const char *name = t->rows[i].variable, *value = *name ? getenv(name) : NULL;
        char why[700] = "", what[800];
        if (r->given >> i & 1 || !value || !*value)
            continue;
        if (r->program->store(r->config, &t->rows[i], value, why, sizeof why)) {
            (void)snprintf(what, sizeof what, "%s: %s", name, why);
            program_exit_usage_error(r->program, what);
        }
        r->given |= (uint32_t)1 << i;
    }
}

static int store_file_value(void *user, const struct setting *row, const char *value, char *why,
                            size_t why_size)
{
    struct option_reader *r = user;
    bool given = r->given >> (row - r->program->settings->rows) & 1;
    return r->program->store(given ? r->checked : r->config, row, value, why, why_size);
}

const char *program_options_read(const struct program *p, int argc, char **argv, void *config,
                                 void *checked)
{
    struct option_reader r = {.program = p, .config = config, .checked = checked};
    char why[700] = "";
    read_flags(&r, argc, argv);
    read_environment(&r);
    if (r.file && settings_read_file(p->settings, r.file, store_file_value, &r, why, sizeof why))
        program_exit_usage_error(p, why);
    return r.file;
}
