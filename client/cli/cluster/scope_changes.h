/* scope_changes.h: applies the limits or defaults in muster.yaml for `muster up` and `muster dev`.
 * Only what has changed in the file is sent, so settings that operators and applications have made
 * survive a deploy. */
#ifndef CLIENT_CLI_CLUSTER_SCOPE_CHANGES_H
#define CLIENT_CLI_CLUSTER_SCOPE_CHANGES_H

#include "client/cli/cluster/scope_file.h"

/* Applies the file to cli's only broker, and logs where that broker still differs from it. If
 * `path` is NULL, the file has no such section, so what it set earlier is removed. Returns the exit
 * status. */
int scope_changes_apply(struct cli *cli, const char *path, const struct scope_form *form);

#endif
