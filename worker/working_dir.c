/* working_dir.c: looks at the working directory and its muster.yaml. */
#include "worker/working_dir.h"

#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/settings/sections.h"
#include "worker/job_io/log_out.h"

/* A worker must not send these to the broker, since an old worker would restore old values. */
static const enum section unapplied[] = {SECTION_LIMITS, SECTION_SCHEDULES, SECTION_DEFAULTS,
                                         SECTION_ALERTS};

void working_dir_log_path(void)
{
    char path[PATH_MAX], text[PATH_MAX + 200];

    snprintf(text, sizeof text,
             "SIGHUP: the worker's own working directory is %s; commands run there unless they "
             "change it with cd",
             getcwd(path, sizeof path) ? path : "deleted");
    log_out_line("info", text);
}

static void log_unapplied_sections(const struct yaml_tree *tree)
{
    char names[64], text[300];
    size_t len = 0;

    for (size_t i = 0; i < sizeof unapplied / sizeof *unapplied; i++)
        if (section_find(tree, unapplied[i]))
            len += (size_t)snprintf(names + len, sizeof names - len, "%s%s", len ? ", " : "",
                                    section_names[unapplied[i]]);
    if (!len)
        return;
    snprintf(text, sizeof text,
             "the worker ignores these sections of ./" CONFIG_FILE_NAME
             ": %s; make sure that the muster service itself reads the file, for example with "
             "`muster up --config FILE`",
             names);
    log_out_line("info", text);
}

void working_dir_log_unapplied_sections(void)
{
    struct yaml_faults faults;
    struct yaml_tree tree;
    struct stat about;

    if (stat(CONFIG_FILE_NAME, &about) || !S_ISREG(about.st_mode))
        return;
    yaml_faults_init(&faults, 1);
    if (yaml_tree_read(&tree, CONFIG_FILE_NAME, &faults) == 0)
        log_unapplied_sections(&tree);
    yaml_tree_fini(&tree);
    yaml_faults_fini(&faults);
}
