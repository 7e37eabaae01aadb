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
    json_t *settings; /* the same as text: {SCOPE: {NAME: TEXT}} */
};

struct scope {
    struct slice kind, queue; /* one of them is empty */
    bool each_group;
};

#define SCOPE_LABEL_BYTES (NAME_MAX_BYTES + 32)
/* Writes how people and the stored records name the scope, such as "queue mail". */
void scope_format(struct scope scope, char ret[SCOPE_LABEL_BYTES]);
/* The reverse. The scope borrows from the label, and has no name if the label is unknown. */
struct scope scope_parse(const char *label);

/* What differs between a file of defaults and a file of limits. */
struct scope_form {
    enum section section;
    const char *example;
    /* Parses the settings of one kind or queue; the other name is empty. */
    void (*parse_scope)(struct scope_file *f, struct slice kind, struct slice queue,
                        const struct yaml_node *map);
    enum applied_section applied;
    enum msg_type list_request;
    /* Returns a message that changes nothing in the scope yet. */
    struct msg (*new_message)(struct scope scope);
    /* Adds a setting to such a message, which borrows the text; NULL removes the setting. Returns
     * false if the name or the text is invalid. */
    bool (*add_setting)(struct msg *to, const char *name, const char *text);
};

extern const struct scope_form defaults_form, limits_form;

/* Reads the file ("-": standard input), or reports all its mistakes. Returns the exit status. Call
 * scope_file_fini() whatever the result. */
int scope_file_read(struct scope_file *f, const struct cli *cli, const char *name,
                    const struct scope_form *form);
void scope_file_fini(struct scope_file *f);

/* Sends the messages; with `replace`, all other settings are removed. Returns the exit status. */
typedef int scope_send_fn(struct cli *cli, const struct msg *sets, size_t count, bool replace);
/* Reads the file and sends it. Returns the exit status. Without `send`, it only checks the file. */
int scope_file_read_and_send(struct cli *cli, const char *name, const struct scope_form *form,
                             bool replace, scope_send_fn *send);
/* Adds the message for the settings in `map`. Called by a form's parse_scope(). */
void scope_file_add_message(struct scope_file *f, const struct yaml_node *map, struct scope scope,
                            const struct msg *message);

#endif
