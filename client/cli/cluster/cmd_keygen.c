/* cmd_keygen.c: creates a key pair: the secret key goes to a file, the public one is printed. */
#include <stdio.h>
#include <string.h>

#include "client/cli/cluster/role_options.h"
#include "client/cli/commands.h"
#include "proto/base/text/text.h"
#include "proto/conn/curve.h"
#include "proto/settings/setting_table.h"

#define BROKER "broker"

struct keygen_values {
    const char *role, *queues, *out;
};

static const struct option_row rows[] = {
    {"role", OPTION_TEXT, "ROLE",
     "worker, client, monitor or admin; or broker, for musterd itself (client)",
     offsetof(struct keygen_values, role), 0, 0},
    {"queue", OPTION_TEXT, "PATTERNS",
     "comma-separated queues that the key may use, such as mail,report.* (all)",
     offsetof(struct keygen_values, queues), 0, 0},
    {"out", OPTION_TEXT, "FILE", "file to write the secret key to (NAME.key)",
     offsetof(struct keygen_values, out), 0, 0},
    {0},
};

static const char *const roles[] = {"worker", "client", "monitor", "admin", BROKER};

/* Prints what others need: the broker's public key, or a line for the keys file. */
static void print_public(const struct cli *cli, const struct curve_identity *identity,
                         const struct keygen_values *v, const struct patterns *queues,
                         const char *out)
{
    char public_key[CURVE_TEXT_BYTES];
    bool broker = strcmp(v->role, BROKER) == 0;
    curve_format(identity->public_key, public_key);
    if (cli->json)
        printf("{\"name\":\"%s\",\"role\":\"%s\",\"public_key\":\"%s\",\"line\":\"", identity->name,
               v->role, public_key);
    if (!broker)
        printf("%s %s ", identity->name, v->role);
    fputs(public_key, stdout);
    for (uint32_t i = 0; i < queues->count; i++)
        printf(" %.*s", SLICE_FMT(queues->each[i]));
    puts(cli->json ? "\"}" : "");
    cli_note(cli, "the secret key is in %s; %s", out,
             broker ? "use the line above for --server-key"
                    : "add the line above to the broker's keys file");
}

static int run_keygen(struct cli *cli, const void *values, char **args, int count)
{
    struct keygen_values v = *(const struct keygen_values *)values;
    const char *out = v.out;
    struct curve_identity identity;
    struct patterns queues;
    size_t role;
    char file[NAME_MAX_BYTES + 8], why[512];
    (void)count;
    if (!name_valid(slice_str(args[0])))
        return cli_usage(cli, "keygen", "invalid name \"%s\": use " NAME_RULE, args[0]);
    v.role = v.role ? v.role : "client";
    int status =
        role_option_parse(cli, "keygen", v.role, roles, sizeof roles / sizeof *roles, &role);
    if (!status)
        status = patterns_option_parse(cli, "keygen", "queue", v.queues, &queues);
    if (status)
        return status;
    if (v.queues && strcmp(v.role, BROKER) == 0)
        return cli_usage(cli, "keygen", "--queue cannot be combined with --role broker");
    if (!out && strchr(args[0], '/'))
        return cli_usage(
            cli, "keygen",
            "a name that contains / cannot be used as a file name; specify a file with --out");
    (void)snprintf(file, sizeof file, "%s.key", args[0]);
    out = out ? out : file;
    if (curve_make(args[0], &identity))
        return cli_error(cli, MUSTER_EIO, "the ZeroMQ library was built without CURVE support");
    if (curve_write(out, &identity, why, sizeof why))
        return cli_error(cli, MUSTER_EIO, "%s", why);
    print_public(cli, &identity, &v, &queues, out);
    explicit_bzero(&identity, sizeof identity);
    return EXIT_DONE;
}

const struct cli_command cmd_keygen = {
    .rows = rows,
    .values_size = sizeof(struct keygen_values),
    .min_args = 1,
    .max_args = 1,
    .run = run_keygen,
    .details =
        "Writes the secret key to a file that only you can read, and never overwrites an\n"
        "existing file. Prints the public key as a line for the broker's keys file. For the\n"
        "broker's own key, it prints the value to pass to --server-key. Example:\n"
        "  muster keygen broker --role broker >> broker.pub\n"
        "  muster keygen alice >> keys",
};
