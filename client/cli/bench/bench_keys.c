/* bench_keys.c: keys of a private cluster. They are in its folder, and environment variables tell
 * its processes where. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/bench/bench.h"
#include "proto/conn/curve.h"

static const char *const variables[] = {"MUSTER_KEY", "MUSTER_SERVER_KEY", "MUSTERD_KEY",
                                        "MUSTERD_KEYS"};
#define VARIABLES (sizeof variables / sizeof variables[0])

void bench_keys_forget(void)
{
    for (size_t i = 0; i < VARIABLES; i++)
        (void)unsetenv(variables[i]);
}

/* Creates a key pair: the secret key in FOLDER/NAME.key, the public one as text. */
static int make(const struct bench_cluster *c, const char *name, char path[BENCH_PATH_BYTES],
                char public_key[CURVE_TEXT_BYTES])
{
    struct curve_identity identity;
    char why[512];
    if (curve_make(name, &identity))
        return cli_error(c->cli, MUSTER_EIO, "the ZeroMQ library was built without CURVE support");
    (void)snprintf(path, BENCH_PATH_BYTES, "%s/%s.key", c->folder, name);
    curve_format(identity.public_key, public_key);
    int error = curve_write(path, &identity, why, sizeof why);
    explicit_bzero(&identity, sizeof identity);
    return error ? cli_error(c->cli, error, "%s", why) : 0;
}

/* Writes the file of accepted keys. */
static int write_list(const struct bench_cluster *c, const char *path, const char *admin,
                      const char *worker)
{
    FILE *list = fopen(path, "wxe");
    bool written = list && fprintf(list, "admin admin %s\nworker worker %s\n", admin, worker) > 0;
    if (list && fclose(list))
        written = false;
    return written ? 0
                   : cli_error(c->cli, MUSTER_EIO, "cannot write %s: %s", path, strerror(errno));
}

int bench_keys_make(struct bench_cluster *c)
{
    char broker_key[BENCH_PATH_BYTES], admin_key[BENCH_PATH_BYTES], keys[BENCH_PATH_BYTES];
    char broker[CURVE_TEXT_BYTES], admin[CURVE_TEXT_BYTES], worker[CURVE_TEXT_BYTES];
    const char *const values[] = {admin_key, broker, broker_key, keys};
    (void)snprintf(keys, sizeof keys, "%s/keys", c->folder);
    int status = make(c, "broker", broker_key, broker);
    status = status ? status : make(c, "admin", admin_key, admin);
    status = status ? status : make(c, "worker", c->worker_key, worker);
    status = status ? status : write_list(c, keys, admin, worker);
    for (size_t i = 0; i < VARIABLES && !status; i++)
        if (setenv(variables[i], values[i], 1))
            status = cli_error(c->cli, MUSTER_ENOMEM, "out of memory");
    return status;
}
