/* conflicts.c: compares the sections of muster.yaml with each other. */
#include "client/cli/up/conflicts.h"

#include "client/cli/up/addresses.h"
#include "client/cli/up/part_args.h"
#include "proto/base/text/words.h"
#include "proto/settings/access_file.h"

enum listing { KEYS_UNKNOWN, KEYS_NONE, KEYS_OTHERS, KEYS_FOR_CLIENT, KEYS_FOR_WORKER };

/* Parts that share a key, and what to say about each way in which that key can be wrong. */
struct key_user {
    void (*get_keys)(const struct config_file *c, const struct cli *cli, const char **ret_key,
                     const char **ret_server_key);
    enum listing wrong_listing;
    const char *missing, *needless, *wrong_server, *unlisted, *wrong_role;
};

#define NEW_WORKER_KEY                                                                             \
    "create one with `muster keygen worker --role worker >> KEYS_FILE`, and set "                  \
    "`key` under `worker` to the full path of worker.key"

static const struct key_user clients = {
    .get_keys = config_file_client_keys,
    .wrong_listing = KEYS_FOR_WORKER,
    .missing = "the broker has a key configured, so the other components need keys too; set `key` "
               "and `server-key` under `web` and `worker`",
    .needless = "the components have a key (MUSTER_KEY, or `key` under `web`), but the broker has "
                "none; remove it, or set `key` and `keys` under `broker`",
    .wrong_server = "the server key is not the broker's public key; correct MUSTER_SERVER_KEY, or "
                    "`server-key` under `web`",
    .unlisted = "muster's own key is not in the broker's keys file; add it there, or name a key "
                "from that file in MUSTER_KEY, or as `key` under `web`",
    .wrong_role = "muster's own key has the `worker` role; name a key with the `admin` role in "
                  "MUSTER_KEY or under `web`, and the worker's key under `worker`",
};

static const struct key_user worker = {
    .get_keys = config_file_worker_keys,
    .wrong_listing = KEYS_FOR_CLIENT,
    .missing =
        "the worker needs a key of its own, since an admin key cannot run jobs; " NEW_WORKER_KEY,
    .needless = "the worker has a key, but the broker has none; remove it, or set `key` and `keys` "
                "under `broker`",
    .wrong_server = "the worker's server key is not the broker's public key; correct `server-key` "
                    "under `worker`",
    .unlisted =
        "the worker's key is not in the broker's keys file; add it there, or " NEW_WORKER_KEY,
    .wrong_role = "the worker's key lacks the `worker` role; " NEW_WORKER_KEY,
};

/* A line has the form NAME ROLE PUBLIC-KEY. The broker reports any other. */
static enum listing match_keys_line(struct slice line, const uint8_t *public_key)
{
    uint8_t key[CURVE_KEY_BYTES];
    (void)word_take(&line);
    struct slice role = word_take(&line);
    if (curve_parse(word_take(&line), key))
        return KEYS_UNKNOWN;
    if (memcmp(key, public_key, sizeof key) != 0)
        return KEYS_OTHERS;
    return slice_is(role, "worker") ? KEYS_FOR_WORKER : KEYS_FOR_CLIENT;
}

/* Looks for a public key in the broker's keys file. With NULL, any entry counts as another one. */
static enum listing search_keys_file(const struct up *up, const uint8_t *public_key)
{
    const char *path =
        config_file_env_or_value(&up->config, SECTION_BROKER, "keys", "MUSTERD_KEYS");
    struct access_file file;
    char why[512];
    enum listing found = KEYS_NONE;
    if (!path)
        return KEYS_UNKNOWN;
    int error = access_file_load(&file, path, why, sizeof why);
    for (struct slice line; !error && (found == KEYS_NONE || found == KEYS_OTHERS) &&
                            access_file_next_line(&file, &line, &error);)
        found = public_key ? match_keys_line(line, public_key) : KEYS_OTHERS;
    access_file_wipe_and_free(&file);
    return error ? KEYS_UNKNOWN : found;
}

bool conflicts_broker_admits_nobody(const struct up *up)
{
    return search_keys_file(up, NULL) == KEYS_NONE;
}

static bool knows_server(const struct curve_client *client, const struct curve_identity *server)
{
    for (size_t i = 0; i < client->server_count; i++)
        if (memcmp(client->server_keys[i], server->public_key, CURVE_KEY_BYTES) == 0)
            return true;
    return false;
}

/* A file that cannot be read is left for its part to report. */
static const char *compare_key_files(const struct up *up, const char *broker_key, const char *key,
                                     const char *server_key, const struct key_user *user)
{
    const char *conflict = NULL;
    struct curve_identity broker;
    struct curve_client client;
    char why[512];
    bool given, readable = !curve_read(broker_key, &broker, why, sizeof why) &&
                           !curve_client_read(key, server_key, &client, &given, why, sizeof why);
    enum listing listing = readable ? search_keys_file(up, client.own.public_key) : KEYS_UNKNOWN;
    if (readable && !knows_server(&client, &broker))
        conflict = user->wrong_server;
    else if (listing == KEYS_OTHERS)
        conflict = user->unlisted;
    else if (listing == user->wrong_listing)
        conflict = user->wrong_role;
    explicit_bzero(&broker, sizeof broker);
    explicit_bzero(&client, sizeof client);
    return conflict;
}

/* The parts would wait forever for the broker's answer. */
static const char *find_key_conflict(const struct up *up, const struct key_user *user)
{
    const char *key, *server_key;
    const char *broker_key = config_file_broker_key(&up->config);
    user->get_keys(&up->config, up->cli, &key, &server_key);
    if (!key)
        return broker_key ? user->missing : NULL;
    return broker_key ? compare_key_files(up, broker_key, key, server_key, user) : user->needless;
}

static int refuse_command_line_options(const struct up *up)
{
    static const struct {
        enum section section;
        const char *key;
    } rows[] = {{SECTION_WEB, "only-check"},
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
    const char *conflict = find_key_conflict(up, &clients);
    const char *socket = address_find_socket_on_web_port(up);
    if (!conflict && part_is_wanted(up, PART_WORKER))
        conflict = find_key_conflict(up, &worker);
    if (conflict)
        return cli_error(up->cli, MUSTER_EINVAL, "%s in %s", conflict, up->config.path);
    if (socket)
        return cli_error(up->cli, MUSTER_EINVAL,
                         "muster web and the broker's `%s` have the same address; give each its "
                         "own port",
                         socket);
    return refuse_command_line_options(up);
}
