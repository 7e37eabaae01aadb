/* program_exec.c: executes another of muster's programs. It prefers the one in this program's
 * folder, which has the same version and may not be on PATH. */
#include "client/cli/program_exec.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "proto/base/os/file.h"

int program_exec(const struct cli *cli, char **words)
{
    char path[PATH_MAX];
    if (file_beside_program(words[0], path))
        (void)execv(path, words);
    (void)execvp(words[0], words);
    if (errno != ENOENT)
        return cli_error(cli, MUSTER_EIO, "cannot start %s: %s", words[0], strerror(errno));
    return cli_error(cli, MUSTER_ENOTFOUND,
                     "%s not found next to this program or on PATH; it is packaged separately, so "
                     "run `apt install %s`",
                     words[0], words[0]);
}
