/* scope_file.h: reads defaults or limits from a YAML file, or from a section of muster.yaml. A
 * scope is a kind or a queue; each one becomes a message to the broker. */
#ifndef CLIENT_CLI_CLUSTER_SCOPE_FILE_H
#define CLIENT_CLI_CLUSTER_SCOPE_FILE_H

#include "client/cli/cli.h"
#include "proto/base/text/utf8.h"
#include "proto/settings/sections.h"
#include "proto/wire/msg.h"

#define SCOPE_FAULT(f, node, ...)                                                                  \
    yaml_faults_add(&(f)->faults, (node)->line, (node)->column, __VA_ARGS__)
/* The arguments of "%.*s" for a key in such a message. */
#define SCOPE_KEY_BYTES    64
#define SCOPE_KEY_FMT(key) SLICE_FMT(utf8_head(key, SCOPE_KEY_BYTES))

struct scope_file {
    struct yaml_tree tree;
    struct yaml_faults faults;
    struct msg *messages; /* they borrow from the tree */
    size_t count;
};

/* What differs between a file of defaults and a file of limits. */
struct scope_form {
    enum section section;
    const char *example;
    /* Parses the settings of one kind or queue; the other name is empty. */
    void (*parse_scope)(struct scope_file *f, struct slice kind, struct slice queue,
                        const struct yaml_node *map);
};

extern const struct scope_form defaults_form, limits_form;

/* Sends the messages; with `replace`, all other settings are removed. Returns the exit status. */
typedef int scope_send_fn(struct cli *cli, const struct msg *sets, size_t count, bool replace);
/* Reads the file ("-": standard input) and sends it, or reports all its mistakes. Returns the exit
 * status. Without `send`, it only checks the file. */
int scope_file_read_and_send(struct cli *cli, const char *name, const struct scope_form *form,
                             bool replace, scope_send_fn *send);
/* Adds the message for the settings in `map`. Called by a form's parse_scope(). */
void scope_file_add_message(struct scope_file *f, const struct yaml_node *map,
                            const struct msg *message);

#endif
