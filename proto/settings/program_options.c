/* program_options.c: makes the options of argp from the table of settings. */
#include "proto/settings/program_options.h"

#include <argp.h>
#include <assert.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/text/text.h"
#include "proto/settings/option_hints.h"

#define SETTINGS_MAX 32 /* a bit each in `given` */

enum { KEY_CONFIG = 'c', KEY_SHORT_HELP = 'h', KEY_FIRST = 256 };

struct reading {
    const struct program *program;
    void *config, *checked;
    uint32_t given; /* rows that an option or variable has set */
    const char *file;
};

void program_refuse(const struct program *p, const char *why)
{
    char text[PATH_MAX + 1024];
    (void)snprintf(text, sizeof text, "%s", why);
    (void)control_mask(text, "\n"); /* it may quote a value or a file's name */
    fprintf(stderr, "%s: %s\n", p->name, text);
    exit(STATUS_USAGE);
}

static int key_of(const struct setting_table *t, size_t row)
{
    return t->rows[row].letter ? t->rows[row].letter : KEY_FIRST + (int)row;
}

static void fill_options(const struct setting_table *t, struct argp_option *options)
{
    static const struct argp_option others[] = {
        {"config", KEY_CONFIG, "FILE", 0,
         "YAML file with the same names as keys; options override it", 0},
        {NULL, KEY_SHORT_HELP, NULL, OPTION_HIDDEN, NULL, 0}, /* as in the other programs */
        {0},
    };
    assert(t->count <= SETTINGS_MAX);
    for (size_t i = 0; i < t->count; i++) {
        const struct setting *row = &t->rows[i];
        options[i] = (struct argp_option){row->key, key_of(t, i), row->value, 0, row->about, 0};
    }
    size_t skipped = t->section == SECTION_COUNT ? 1 : 0;
    memcpy(options + t->count, others + skipped, sizeof others - skipped * sizeof *others);
}

static error_t take_option(int key, char *value, struct argp_state *state)
{
    struct reading *r = state->input;
    const struct setting_table *t = r->program->settings;
    char why[320] = "";
    size_t i = 0;
    if (key == ARGP_KEY_ARG && r->program->take_word && r->program->take_word(r->config, value))
        return 0;
    if (key == ARGP_KEY_ARG) {
        (void)control_mask(value, "");
        argp_error(state, "unexpected word \"%s\"", value);
    }
    if (key == KEY_SHORT_HELP)
        argp_state_help(state, stdout, ARGP_HELP_STD_HELP);
    if (key == KEY_CONFIG) {
        r->file = value;
        return 0;
    }
    while (i < t->count && key_of(t, i) != key)
        i++;
    if (i == t->count)
        return ARGP_ERR_UNKNOWN;
    r->given |= (uint32_t)1 << i;
    int error = r->program->take(r->config, &t->rows[i], value ? value : "true", why, sizeof why);
    if (error == MUSTER_EINVAL) {
        (void)control_mask(why, "\n");
        argp_error(state, "--%s: %s", t->rows[i].key, why);
    }
    if (error)
        argp_failure(state, EXIT_FAILURE, 0, "out of memory");
    return 0;
}

static void read_variables(struct reading *r)
{
    const struct setting_table *t = r->program->settings;
    for (size_t i = 0; i < t->count; i++) {
        const char *name = t->rows[i].variable, *value = *name ? getenv(name) : NULL;
        char why[700] = "", what[800];
        if (r->given >> i & 1 || !value || !*value)
            continue;
        if (r->program->take(r->config, &t->rows[i], value, why, sizeof why)) {
            (void)snprintf(what, sizeof what, "%s: %s", name, why);
            program_refuse(r->program, what);
        }
        r->given |= (uint32_t)1 << i;
    }
}

static int take_from_file(void *user, const struct setting *row, const char *value, char *why,
                          size_t why_size)
{
    struct reading *r = user;
    bool given = r->given >> (row - r->program->settings->rows) & 1;
    return r->program->take(given ? r->checked : r->config, row, value, why, why_size);
}

const char *program_options_read(const struct program *p, int argc, char **argv, void *config,
                                 void *checked)
{
    struct argp_option options[SETTINGS_MAX + 3];
    struct argp parser = {options, take_option, p->words, p->about, NULL, NULL, NULL};
    struct reading r = {.program = p, .config = config, .checked = checked};
    char why[700] = "";
    fill_options(p->settings, options);
    if (!option_hints_check(options, argc, argv, why, sizeof why))
        program_refuse(p, why);
    argp_err_exit_status = STATUS_USAGE;
    argp_parse(&parser, argc, argv, 0, NULL, &r);
    read_variables(&r);
    if (r.file && settings_read_file(p->settings, r.file, take_from_file, &r, why, sizeof why))
        program_refuse(p, why);
    return r.file;
}
