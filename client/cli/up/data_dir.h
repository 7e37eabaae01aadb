/* data_dir.h: the files that `muster up` keeps beside the broker's. */
#ifndef CLIENT_CLI_UP_DATA_DIR_H
#define CLIENT_CLI_UP_DATA_DIR_H

#include "client/cli/up/up.h"

#define DEV_DATA ".muster" /* the default directory of `muster dev` */

#define DATA_WEB     "web"     /* web's own data directory */
#define DATA_ALERTS  "alerts"  /* the data directory of muster alerts */
#define DATA_SOURCES "sources" /* for dev: the list of the application's files */

/* These return 0, or the exit status after printing the error. */

/* Chooses the directory, creates it, sets up->data, and calls data_dir_claim(). */
int data_dir_open(struct up *up);
/* For --only-check: sets up->data if a directory was asked for, and writes nothing. */
int data_dir_check(struct up *up);
/* Locks the directory, sets up->owns_data, and prepares the tokens. With --standby, it returns 0
 * if the directory is in use; call it again until up->owns_data is set. */
int data_dir_claim(struct up *up);

/* Returns `ret` with the path of a file in the directory. */
const char *data_dir_file_path(const struct up *up, const char *name, char ret[PATH_MAX]);
/* Returns `ret` with the path of the file that has the text of up->token. */
const char *data_dir_plain_token_path(const struct up *up, char ret[PATH_MAX]);
/* Returns `ret` with the path of the tokens file for web. */
const char *data_dir_tokens_path(const struct up *up, char ret[PATH_MAX]);
/* Whether web is to use the tokens in the data directory. Unless `tokens` are configured, it does
 * if other hosts can reach it, TOKEN_VARIABLE is set, or it cannot tell which user connects. */
bool data_dir_provides_tokens(const struct up *up);
/* Warns if the directory has a tokens file that web does not read. */
void data_dir_warn_if_tokens_unused(const struct up *up);
void data_dir_close(struct up *up);

#endif
