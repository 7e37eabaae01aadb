/* config_file.h: what `muster up` itself needs from muster.yaml. Each part reads its own
 * section. */
#ifndef CLIENT_CLI_UP_CONFIG_FILE_H
#define CLIENT_CLI_UP_CONFIG_FILE_H

#include "client/cli/cli.h"
#include "proto/settings/sections.h"

struct config_file {
    const char *path; /* borrowed */
    bool required;    /* the file must exist */
    struct yaml_tree tree;
    /* a hash of each section's content; 0 if the section is missing */
    uint64_t hashes[SECTION_COUNT];
};

/* Reads the file again. If it has errors, they are printed unless `quiet`, the result is false, and
 * nothing changes. With `quiet`, `cli` may be NULL. */
bool config_file_read(struct config_file *c, const struct cli *cli, bool quiet);
void config_file_fini(struct config_file *c);
/* Returns a hash of the node's content, which is 0 only if the node is NULL. */
uint64_t config_file_hash(const struct config_file *c, const struct yaml_node *node);

/* Returns the value that the section's program will use: that of the variable (which may be NULL),
 * otherwise that of the key ("" for a list or map), otherwise NULL. It is valid until the file is
 * read again. */
const char *config_file_env_or_value(const struct config_file *c, enum section section,
                                     const char *key, const char *variable);
/* The same for two settings of muster web. */
const char *config_file_web_tokens(const struct config_file *c);
const char *config_file_web_public_url(const struct config_file *c);
/* Returns the path of the broker's key file, or NULL. */
const char *config_file_broker_key(const struct config_file *c);
/* Sets the keys of the parts that are clients: the command's own, or else web's. */
void config_file_client_keys(const struct config_file *c, const struct cli *cli,
                             const char **ret_key, const char **ret_server_key);
/* Whether MUSTER_KEY holds that key. It has the admin role, so the worker must not inherit it. */
bool config_file_key_variable_is_for_clients(const struct cli *cli);
/* Sets the worker's keys: its own, and the clients' server key unless it has one. */
void config_file_worker_keys(const struct config_file *c, const struct cli *cli,
                             const char **ret_key, const char **ret_server_key);

#endif
