/* project.c: the file in the default data directory that names the project's directory. */
#include "client/cli/up/project.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/base/os/file.h"

#define PROJECT_FILE "project"

static const char *project_file(const char *data, char ret[PATH_MAX])
{
    (void)snprintf(ret, PATH_MAX, "%s/" PROJECT_FILE, data);
    return ret;
}

int project_check(const struct cli *cli, const char *data)
{
    char path[PATH_MAX], first[PATH_MAX], here[PATH_MAX];
    if (!file_read_line(project_file(data, path), first, sizeof first))
        return access(path, F_OK)
                   ? 0
                   : cli_error(cli, MUSTER_EINVAL, "cannot read %s: %s", path, strerror(errno));
    if (file_is_same(first, "."))
        return 0;
    return cli_error(cli, MUSTER_EINVAL,
                     "%s has the jobs of the project in %s, but this is %s. For a separate "
                     "project, choose its own directory with --data DIR. If the project has moved, "
                     "delete %s. If each release has a new directory, add --data %s",
                     data, first, getcwd(here, sizeof here) ? here : "another directory", path,
                     data);
}

int project_remember(const struct cli *cli, const char *data)
{
    char path[PATH_MAX], here[PATH_MAX];
    if (access(project_file(data, path), F_OK) == 0)
        return 0;
    if (getcwd(here, sizeof here) && file_replace_with_line(path, here))
        return 0;
    return cli_error_code(cli, EXIT_FAILURE, err_code(MUSTER_EIO),
                          "cannot save the current directory in %s: %s", path, strerror(errno));
}
