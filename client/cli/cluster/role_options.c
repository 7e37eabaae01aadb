/* role_options.c: reads roles and patterns, as in the files of brokers and muster web. */
#include "client/cli/cluster/role_options.h"

#include "proto/base/text/words.h"

int role_option_parse(const struct cli *cli, const char *command, const char *role,
                      const char *const *roles, size_t count, size_t *ret)
{
    char why[400];
    int which = access_parse_role_index(slice_str(role), roles, count, why, sizeof why);
    if (which < 0)
        return cli_usage(cli, command, "--role: %s", why);
    *ret = (size_t)which;
    return 0;
}

int patterns_option_parse(const struct cli *cli, const char *command, const char *thing,
                          const char *text, struct patterns *ret)
{
    struct slice pattern;
    ret->count = 0;
    while (item_take(&text, &pattern)) {
        if (!access_pattern_valid(pattern) || pattern.len == 0)
            return cli_usage(cli, command,
                             "--%s: \"%.*s\" is not a %s name or a prefix followed by *", thing,
                             SLICE_FMT(pattern), thing);
        if (ret->count == PATTERNS_MAX)
            return cli_usage(cli, command, "--%s accepts at most %d patterns", thing, PATTERNS_MAX);
        ret->each[ret->count++] = pattern;
    }
    return 0;
}
