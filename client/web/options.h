/* options.h: muster-web's settings from flags, variables or its file, after checking. */
#ifndef CLIENT_WEB_OPTIONS_H
#define CLIENT_WEB_OPTIONS_H

#include "proto/conn/endpoints.h"
#include "proto/settings/setting_table.h"

#define BASE_PATH_BYTES 200

/* The type of each field depends on its kind in options.def. */
struct options {
    char *listen;
    struct endpoints brokers;  /* none: the library's default */
    char *hide;                /* see redact.h; NULL: nothing */
    char *key, *server_key;    /* NULL: none */
    char *tokens, *public_url; /* NULL: none */
    char *base_path;           /* "/muster"; NULL: none */
    char *data;                /* NULL: $STATE_DIRECTORY, if there is one */
    uint64_t watch_ms, listen_fd, standby, only_check;
    uint64_t max_body; /* 0: see body_limit.h */
    uint64_t timeout_ms, max_connections, idle_ms, events_bytes;
};

/* Reads the settings from flags, the environment, the file and the defaults, in this order of
 * precedence. After an error, prints it and exits with status 2. Exits with 0 after --help and
 * --version. */
void options_read(int argc, char **argv, struct options *ret);
void options_fini(struct options *o);
/* Returns --data, or the first directory provided by systemd; NULL if there is none. The caller
 * frees it. */
char *options_data_dir(const struct options *o);

#endif
