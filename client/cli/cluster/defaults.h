/* defaults.h: default options as people write them, on the command line or in a file. */
#ifndef CLIENT_CLI_CLUSTER_DEFAULTS_H
#define CLIENT_CLI_CLUSTER_DEFAULTS_H

#include "proto/settings/yaml/yaml_tree.h"
#include "proto/wire/msg.h"
#include "proto/wire/option_fields.h"

#define DEFAULTS_WHY_SIZE 700

/* Reads an option's text into the message, which borrows it. On MUSTER_EINVAL, `why` has the error,
 * and calls the option --max-attempts (`flags`) or max_attempts. */
int defaults_read(struct msg_defaults_set *to, enum job_option option, const char *text, bool flags,
                  char why[DEFAULTS_WHY_SIZE]) MUSTER_MUSTCHECK;

struct defaults_file {
    struct yaml_tree tree;         /* the messages borrow from it */
    struct msg_defaults_set *sets; /* one per kind or queue */
    size_t count;
};

/* Returns 0, MUSTER_EINVAL or another error, with details in `faults`. Call defaults_file_fini() in
 * any case. */
int defaults_file_read(struct defaults_file *ret, const char *path,
                       struct yaml_faults *faults) MUSTER_MUSTCHECK;
void defaults_file_fini(struct defaults_file *file);

#endif
