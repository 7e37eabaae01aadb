/* totals.c: merges the rows of several brokers. Counts are added and lists joined; of times and
 * states, the worst one is kept. */
#include "client/cli/cluster/totals.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/brokers_status.h"

/* Merges two brokers' values for a key, and returns a new reference. Percentiles cannot be added,
 * but the highest is an upper bound. The states of a worker get worse in alphabetical order: alive,
 * draining, suspect. */
static json_t *aggregate_broker_values(const char *key, json_t *a, json_t *b)
{
    double x = json_number_value(a), y = json_number_value(b);
    if (json_is_object(a) || json_is_object(b)) {
        x = json_number_value(json_object_get(a, "p95"));
        y = json_number_value(json_object_get(b, "p95"));
    } else if (json_is_number(a) && strncmp(key, "oldest_", strlen("oldest_")) != 0) {
        return json_is_integer(a) && x + y < 0x1p53 ? json_integer((json_int_t)(x + y))
                                                    : json_real(x + y);
    } else if (json_is_string(b)) {
        bool b_is_worse =
            !json_is_string(a) || strcmp(json_string_value(b), json_string_value(a)) > 0;
        return json_incref(b_is_worse ? b : a);
    } else if (json_is_boolean(a) && !json_equal(a, b)) {
        return json_string("partly");
    }
    (void)json_array_extend(a, b);
    return json_incref(y > x ? b : a);
}

void totals_merge_broker_rows(const struct cli *cli, json_t *rows, const char *const *identity)
{
    if (!brokers_endpoint_at(cli->client, 1))
        return;
    size_t i;
    const char *key;
    json_t *row, *value, *totals = json_object();
    json_array_foreach(rows, i, row)
    {
        json_t *own = json_object();
        for (const char *const *one = identity; *one; one++)
            (void)json_object_set(own, *one, json_object_get(row, *one));
        char *name = json_dumps(own, 0);
        json_t *total = json_object_get(totals, name);
        (void)json_object_set_new(row, "brokers", json_integer(1));
        if (!total)
            (void)json_object_set(totals, name, row);
        json_object_foreach(total ? row : NULL, key, value)
        {
            if (!json_object_get(own, key))
                (void)json_object_set_new(
                    total, key, aggregate_broker_values(key, json_object_get(total, key), value));
        }
        json_decref(own);
        free(name);
    }
    (void)json_array_clear(rows);
    json_object_foreach(totals, key, row)
    {
        (void)json_array_append(rows, row);
    }
    json_decref(totals);
}
