/* config_file.c: checks the top level of the file, and looks up single keys. */
#include "client/cli/up/config_file.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/map.h"

#define FAULTS_MAX 20

/* Hashes a node's content, without comments and positions. The recursion is safe, since the parser
 * limits the tree's depth. */
static uint64_t hash_node(const struct yaml_tree *t, const struct yaml_node *node)
{
    uint64_t hash = hash_bytes(yaml_text(t, node)) + node->kind;
    struct yaml_pair pair = {0};
    while (node->kind == YAML_MAP && yaml_next_pair(t, node, &pair))
        hash = (hash * 31 + hash_node(t, pair.key)) * 31 + hash_node(t, pair.value);
    for (const struct yaml_node *i = NULL; node->kind == YAML_LIST && (i = yaml_next(t, node, i));)
        hash = hash * 31 + hash_node(t, i);
    return hash;
}

uint64_t config_file_hash(const struct config_file *c, const struct yaml_node *node)
{
    return node ? hash_node(&c->tree, node) | 1ull << 63 : 0;
}

static void read_and_check_yaml(const struct config_file *c, struct yaml_tree *ret,
                                struct yaml_faults *faults)
{
    struct stat about;
    bool found = stat(c->path, &about) == 0;
    if (!found && errno == ENOENT && !c->required) {
        if (access("muster.yml", F_OK) == 0)
            yaml_faults_add(faults, 0, 0, "no such file, but muster.yml exists; rename it");
        return;
    }
    if (found && !S_ISREG(about.st_mode))
        yaml_faults_add(faults, 0, 0,
                        "not a regular file; every component must be able to read it");
    else if (yaml_tree_read(ret, c->path, faults) == 0)
        sections_check(ret, faults);
}

bool config_file_read(struct config_file *c, const struct cli *cli, bool quiet)
{
    struct yaml_tree tree = {0};
    struct yaml_faults faults;
    char line[PATH_MAX + 1000];
    yaml_faults_init(&faults, FAULTS_MAX);
    read_and_check_yaml(c, &tree, &faults);
    yaml_faults_sort(&faults);
    for (uint32_t i = 0; i < faults.count && !quiet; i++) {
        yaml_fault_print(&faults.list[i], c->path, line, sizeof line);
        (void)cli_error(cli, MUSTER_EINVAL, "%s", line);
    }
    bool valid = !yaml_faults_any(&faults);
    yaml_faults_fini(&faults);
    yaml_tree_fini(valid ? &c->tree : &tree);
    if (!valid)
        return false;
    c->tree = tree;
    for (enum section i = 0; i < SECTION_COUNT; i++)
        c->hashes[i] = config_file_hash(c, section_find(&tree, i));
    return true;
}

void config_file_fini(struct config_file *c)
{
    yaml_tree_fini(&c->tree);
}

const char *config_file_env_or_value(const struct config_file *c, enum section section,
                                     const char *key, const char *variable)
{
    const struct yaml_node *map = section_find(&c->tree, section);
    const char *value = variable ? getenv(variable) : NULL;
    struct yaml_pair pair = {0};
    if (value && *value)
        return value;
    while (map && yaml_next_pair(&c->tree, map, &pair))
        if (slice_is(yaml_text(&c->tree, pair.key), key))
            return yaml_cstr(&c->tree, pair.value);
    return NULL;
}

const char *config_file_web_tokens(const struct config_file *c)
{
    return config_file_env_or_value(c, SECTION_WEB, "tokens", "MUSTER_WEB_TOKENS");
}

const char *config_file_web_public_url(const struct config_file *c)
{
    return config_file_env_or_value(c, SECTION_WEB, "public-url", "MUSTER_WEB_PUBLIC_URL");
}

const char *config_file_broker_key(const struct config_file *c)
{
    return config_file_env_or_value(c, SECTION_BROKER, "key", "MUSTERD_KEY");
}

void config_file_client_keys(const struct config_file *c, const struct cli *cli,
                             const char **ret_key, const char **ret_server_key)
{
    *ret_key = cli->key ? cli->key : config_file_env_or_value(c, SECTION_WEB, "key", "MUSTER_KEY");
    *ret_server_key = cli->server_key ? cli->server_key
                                      : config_file_env_or_value(c, SECTION_WEB, "server-key",
                                                                 "MUSTER_SERVER_KEY");
}

bool config_file_key_variable_is_for_clients(const struct cli *cli)
{
    const char *variable = getenv("MUSTER_KEY");
    return variable && (!cli->key || strcmp(cli->key, variable) == 0);
}

void config_file_worker_keys(const struct config_file *c, const struct cli *cli,
                             const char **ret_key, const char **ret_server_key)
{
    const char *variable = config_file_key_variable_is_for_clients(cli) ? NULL : "MUSTER_KEY";
    const char *clients_key, *clients_server_key;
    config_file_client_keys(c, cli, &clients_key, &clients_server_key);
    *ret_key = config_file_env_or_value(c, SECTION_WORKER, "key", variable);
    *ret_server_key =
        config_file_env_or_value(c, SECTION_WORKER, "server-key", "MUSTER_SERVER_KEY");
    if (*ret_key && !*ret_server_key)
        *ret_server_key = clients_server_key;
}
