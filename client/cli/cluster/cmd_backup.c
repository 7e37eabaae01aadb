/* cmd_backup.c: requests a backup from the broker, and waits for it. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "client/cli/commands.h"
#include "client/cli/term/progress.h"
#include "proto/base/os/clock.h"
#include "proto/json/json.h"

#define PATH_BYTES   4096
#define HOLD_MS      10000
#define HOLD_SHOW_MS 250 /* if there is a progress bar */

/* Whether a path means the same directory for us and for the broker. */
static bool on_this_host(const char *endpoint)
{
    static const char *const prefixes[] = {"ipc://", "tcp://127.",
                                           "tcp://localhost:", "tcp://[::1]:"};
    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++)
        if (strncmp(endpoint, prefixes[i], strlen(prefixes[i])) == 0)
            return true;
    return false;
}

static int make_absolute(struct cli *cli, const char *path, char ret[PATH_BYTES])
{
    char here[PATH_BYTES];
    int len = 0;
    if (*path == '\0')
        return cli_usage(cli, "backup", "the directory name is empty");
    if (*path == '/')
        len = snprintf(ret, PATH_BYTES, "%s", path);
    else if (!on_this_host(cli->broker))
        return cli_usage(cli, "backup",
                         "\"%s\" must be an absolute path, because the backup is written on the "
                         "broker's host, which may be another machine",
                         path);
    else if (!getcwd(here, sizeof here))
        return cli_error(cli, MUSTER_EIO, "cannot determine the current directory");
    else
        len = snprintf(ret, PATH_BYTES, "%s/%s", here, path);
    if (len >= PATH_BYTES)
        return cli_usage(cli, "backup", "the path is longer than %d bytes", PATH_BYTES - 1);
    return 0;
}

static uint64_t number_of(const json_t *tree, const char *key)
{
    return (uint64_t)json_integer_value(json_object_get(tree, key));
}

static void print_done(const struct cli *cli, const muster_reply_t *reply, const json_t *tree)
{
    if (cli->json) {
        cli_print_json(reply_body(reply));
        return;
    }
    fputs("backup in ", stdout);
    cli_put(stdout, json_string_value(json_object_get(tree, "directory")), "");
    printf(": %" PRIu64 " ready, %" PRIu64 " scheduled and %" PRIu64 " parked jobs; %" PRIu64
           " bytes in %.1f s\n",
           number_of(tree, "ready"), number_of(tree, "scheduled"), number_of(tree, "parked"),
           number_of(tree, "bytes"), json_number_value(json_object_get(tree, "seconds")));
    if (json_is_true(json_object_get(tree, "in_memory")))
        fprintf(stderr, "muster: the backup directory is in memory (tmpfs); the backup will be "
                        "lost when the machine shuts down\n");
}

/* Handles an answer: whether the backup is done, and its progress if not. */
static int look(struct cli *cli, struct progress *bar, const muster_reply_t *reply, bool *ret_over)
{
    json_t *tree = msgpack_to_jansson(reply_body(reply));
    const char *state = json_string_value(json_object_get(tree, "state"));
    int status = 0;
    *ret_over = state && strcmp(state, "done") == 0;
    if (!state) {
        status = cli_unreadable(cli);
    } else if (*ret_over) {
        progress_clear(bar);
        print_done(cli, reply, tree);
    } else {
        uint64_t records = number_of(tree, "records");
        bar->total = number_of(tree, "records_total");
        progress_show(bar, records, records, "records", clock_ms());
    }
    json_decref(tree);
    return status;
}

/* Answers arrive at the latest after a fixed time, so this asks again with the same token. */
static int follow(struct cli *cli, const char *directory, uint64_t token)
{
    uint64_t wait_ms = cli_wait_ms(cli), begun_ms = clock_ms();
    struct progress bar;
    bool over = false;
    int status = 0;
    progress_begin(&bar, !cli->json, 0, begun_ms);
    while (!over && !status) {
        uint64_t passed_ms = clock_ms() - begun_ms, hold_ms = bar.shown ? HOLD_SHOW_MS : HOLD_MS;
        if (passed_ms >= wait_ms) {
            progress_clear(&bar);
            return cli_error(
                cli, MUSTER_ETIMEOUT,
                "timed out waiting for the backup, which is still running on the broker");
        }
        if (hold_ms > wait_ms - passed_ms)
            hold_ms = wait_ms - passed_ms;
        muster_reply_t *reply;
        int error = muster_backup(cli->client, directory, token, hold_ms,
                                  hold_ms + CLIENT_TIMEOUT_MS, &reply);
        if (error) {
            progress_clear(&bar);
            status = cli_reply_error(cli, error, reply, "");
        } else {
            status = look(cli, &bar, reply, &over);
        }
        muster_reply_destroy(&reply);
    }
    return status;
}

static int run_backup(struct cli *cli, const void *values, char **args, int count)
{
    (void)values;
    (void)count;
    char directory[PATH_BYTES];
    uint64_t token;
    int status = make_absolute(cli, args[0], directory);
    if (status)
        return status;
    if (getrandom(&token, sizeof token, 0) != (ssize_t)sizeof token)
        return cli_error(cli, MUSTER_EIO, "cannot get random bytes from the system");
    status = cli_open_one(cli, "backup");
    return status ? status : follow(cli, directory, token);
}

const struct cli_command cmd_backup = {
    .min_args = 1,
    .max_args = 1,
    .finds_up = true,
    .run = run_backup,
    .details = "DIR is a new or empty directory on the broker's host. The broker keeps serving\n"
               "during the backup, which contains everything acknowledged before it began. If\n"
               "disk space runs low, the backup is aborted and removed. To check and restore a\n"
               "backup:\n"
               "  musterd --verify --data DIR\n"
               "  musterd --restore DIR --data NEW"};
