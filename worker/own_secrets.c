/* own_secrets.c: collects the worker's keys and its channel token. API tokens need no list, since
 * they are recognized by their form. */
#include "worker/own_secrets.h"

#include <stdlib.h>

#include "proto/conn/curve.h"
#include "worker/app/app.h"
#include "worker/lib/handler/secrets.h"

/* `key` is a file, or NULL for MUSTER_KEY. A key that the worker needs was checked before. */
static void add_key(const char *key, const char *server_key)
{
    struct curve_client curve;
    char text[CURVE_TEXT_BYTES], why[1];
    bool given;

    if (!curve_client_read(key, server_key, &curve, &given, why, sizeof why) && given) {
        curve_format(curve.own.secret_key, text);
        secrets_add(slice_str(text));
    }
    explicit_bzero(&curve, sizeof curve);
    explicit_bzero(text, sizeof text);
}

void own_secrets_mask_from_now(const struct config *config)
{
    const char *variable = getenv("MUSTER_KEY");

    secrets_enable();
    secrets_add(slice_str(getenv(APP_TOKEN_VARIABLE)));
    add_key(config->key, config->server_key);
    /* Handlers inherit MUSTER_KEY even if the worker uses another key. */
    if (variable && config->key && strcmp(variable, config->key) != 0)
        add_key(NULL, config->server_key);
}
