/* totals.h: adds up the rows of several brokers, so that people see one system. */
#ifndef CLIENT_CLI_CLUSTER_TOTALS_H
#define CLIENT_CLI_CLUSTER_TOTALS_H

#include "client/cli/cli.h"

/* With several brokers, merges the rows that have the same values for the keys of `identity`, which
 * ends with NULL. Each row gets "brokers", the number of rows that it stands for. */
void totals_merge_broker_rows(const struct cli *cli, json_t *rows, const char *const *identity);

#endif
