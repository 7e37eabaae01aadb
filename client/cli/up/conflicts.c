/* conflicts.c: compares the sections of muster.yaml with each other. */
#include "client/cli/up/conflicts.h"

#include "client/cli/up/addresses.h"
#include "proto/base/text/words.h"

/* A file that cannot be read is left for its part to report. */
static bool is_other_server_key(const char *broker_key, const char *key, const char *server_key)
{
    struct curve_identity broker;
    struct curve_client client;
    char why[512];
    bool given, other = !curve_read(broker_key, &broker, why, sizeof why) &&
                        !curve_client_read(key, server_key, &client, &given, why, sizeof why);
    for (size_t i = 0; other && i < client.server_count; i++)
        other = memcmp(client.server_keys[i], broker.public_key, CURVE_KEY_BYTES) != 0;
    explicit_bzero(&broker, sizeof broker);
    explicit_bzero(&client, sizeof client);
    return other;
}

/* The parts would wait forever for the broker's answer. */
static const char *find_key_conflict(const struct up *up)
{
    const char *key, *server_key;
    const char *broker_key =
        config_file_env_or_value(&up->config, SECTION_BROKER, "key", "MUSTERD_KEY");
    config_file_client_keys(&up->config, up->cli, &key, &server_key);
    if (broker_key && !key)
        return "the broker has a key configured, so the other components need keys too; set `key` "
               "and `server-key` under `web` and `worker`";
    if (key && !broker_key)
        return "the components have a key (MUSTER_KEY, or `key` under `web`), but the broker has "
               "none; remove it, or set `key` and `keys` under `broker`";
    if (key && is_other_server_key(broker_key, key, server_key))
        return "the server key is not the broker's public key; correct MUSTER_SERVER_KEY, or "
               "`server-key` under `web`";
    return NULL;
}

static int refuse_command_line_options(const struct up *up)
{
    static const struct {
        enum section section;
        const char *key;
    } rows[] = {{SECTION_WEB, "just-check"},
                {SECTION_WEB, "only-health"},
                {SECTION_WEB, "fd"},
                {SECTION_WORKER, "only-check"}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const char *value =
            config_file_env_or_value(&up->config, rows[i].section, rows[i].key, NULL);
        bool on = true;
        if (value && strcmp(value, "0") != 0 && (!switch_read(slice_str(value), &on) || on))
            return cli_error(up->cli, MUSTER_EINVAL,
                             "`%s` is only for the command line; remove it from `%s` in %s",
                             rows[i].key, section_names[rows[i].section], up->config.path);
    }
    return 0;
}

int conflicts_check(const struct up *up)
{
    const char *conflict = find_key_conflict(up), *socket = address_find_socket_on_web_port(up);
    if (conflict)
        return cli_error(up->cli, MUSTER_EINVAL, "%s in %s", conflict, up->config.path);
    if (socket)
        return cli_error(up->cli, MUSTER_EINVAL,
                         "muster web and the broker's `%s` have the same address; give each its "
                         "own port",
                         socket);
    return refuse_command_line_options(up);
}
