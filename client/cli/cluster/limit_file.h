/* limit_file.h: the limits in a YAML file, or in the section `limits` of muster.yaml. */
#ifndef CLIENT_CLI_CLUSTER_LIMIT_FILE_H
#define CLIENT_CLI_CLUSTER_LIMIT_FILE_H

#include "proto/settings/yaml/yaml_tree.h"
#include "proto/wire/msg.h"

struct limit_file {
    struct yaml_tree tree;
    struct msg_limit_set *sets; /* they borrow from the tree */
    size_t count;
};

/* Returns 0, or an error; `faults` then has the mistakes. Call limit_file_fini() in any case. */
int limit_file_read(struct limit_file *ret, const char *path, struct yaml_faults *faults);
void limit_file_fini(struct limit_file *file);

#endif
