/* totals.c: merges the rows of several brokers, key by key. */
#include "client/cli/cluster/totals.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/brokers_status.h"
#include "proto/base/text/words.h"

#define WORK_RATES                                                                                 \
    "completed_per_s, failed_per_s, completed_per_s_1m, failed_per_s_1m, runs_per_s_1m, "          \
    "busy_slots_1m"

/* Percentiles cannot be added, but the highest is an upper bound. */
const struct totals totals_of_queues = {{
    [TOTAL_IDENTITY] = "queue",
    [TOTAL_SUM] = ("ready, running, scheduled, blocked, failing, parked, completed, failed, lost, "
                   "cancelled, expired, holds, submitted_per_s, completed_per_s, failed_per_s, "
                   "parked_per_s, submitted_per_s_1m, completed_per_s_1m, failed_per_s_1m, "
                   "parked_per_s_1m"),
    [TOTAL_HIGHEST] = "oldest_ready_s, oldest_waiting_s, wait_ms, run_ms, total_ms",
    [TOTAL_PARTLY] = "paused",
}};

const struct totals totals_of_kinds = {{
    [TOTAL_IDENTITY] = "queue, kind",
    [TOTAL_SUM] =
        "ready, running, scheduled, blocked, failing, parked, submitted_per_s, " WORK_RATES,
    [TOTAL_HIGHEST] = "counting, omitted, run_ms",
}};

/* A worker says the same about itself to each broker. Its states get worse in alphabetical order:
 * alive, draining, suspect. */
const struct totals totals_of_workers = {{
    [TOTAL_IDENTITY] = "session, pid, slots, queues, kinds",
    [TOTAL_SUM] = "running, completed, failed, runs, run_s, " WORK_RATES,
    [TOTAL_HIGHEST] = "name, state, drained",
    [TOTAL_JOINED] = "jobs, progress, failing, warnings",
}};

static bool has_rule(const struct totals *rules, enum total_rule rule, const char *key)
{
    return items_include(rules->keys[rule], slice_str(key));
}

static json_t *add_numbers(const json_t *a, const json_t *b)
{
    double sum = json_number_value(a) + json_number_value(b);
    if (!(sum >= 0 && sum < 1e12))
        return json_real(sum);
    if (json_is_integer(a) && json_is_integer(b))
        return json_integer((json_int_t)sum);
    return json_real((double)(uint64_t)(sum * 1e6 + 0.5) / 1e6); /* 0.1 + 0.2 is 0.3 */
}

static bool is_higher(const json_t *a, const json_t *b)
{
    if (json_is_string(a) && json_is_string(b))
        return strcmp(json_string_value(a), json_string_value(b)) > 0;
    if (json_is_object(a))
        return row_number(a, "p95") > row_number(b, "p95");
    return json_is_true(a) || json_number_value(a) > json_number_value(b);
}

/* Combines two brokers' values for a key, and returns a new reference. */
static json_t *combine(const struct totals *rules, const char *key, json_t *a, json_t *b)
{
    bool is_sum = has_rule(rules, TOTAL_SUM, key);
    bool is_highest = has_rule(rules, TOTAL_HIGHEST, key);
    if (!a || ((is_sum || is_highest) && json_is_null(a)))
        return json_incref(b);
    if (is_sum)
        return json_is_null(b) ? json_incref(a) : add_numbers(a, b);
    if (is_highest)
        return json_incref(is_higher(b, a) ? b : a);
    if (has_rule(rules, TOTAL_JOINED, key)) {
        (void)json_array_extend(a, b);
        return json_incref(a);
    }
    if (json_equal(a, b))
        return json_incref(a);
    return has_rule(rules, TOTAL_PARTLY, key) ? json_string("partly") : json_null();
}

/* Returns a text that is the same for rows that belong together. The caller frees it. */
static char *identity_of(json_t *row, const struct totals *rules)
{
    const char *key;
    json_t *value, *identity = json_object();
    json_object_foreach(row, key, value)
    {
        if (has_rule(rules, TOTAL_IDENTITY, key) && !json_is_null(value))
            (void)json_object_set(identity, key, value);
    }
    char *text = json_dumps(identity, JSON_SORT_KEYS);
    json_decref(identity);
    return text;
}

void totals_merge_broker_rows(const struct cli *cli, json_t *rows, const struct totals *rules)
{
    if (!brokers_endpoint_at(cli->client, 1))
        return;
    size_t i;
    const char *key;
    json_t *row, *value, *totals = json_object();
    json_array_foreach(rows, i, row)
    {
        char *identity = identity_of(row, rules);
        json_t *total = json_object_get(totals, identity);
        json_object_foreach(total ? row : NULL, key, value)
        {
            (void)json_object_set_new(total, key,
                                      combine(rules, key, json_object_get(total, key), value));
        }
        if (!total)
            (void)json_object_set(totals, identity, total = row);
        (void)json_object_set_new(total, "brokers",
                                  json_integer((json_int_t)row_number(total, "brokers") + 1));
        free(identity);
    }
    (void)json_array_clear(rows);
    json_object_foreach(totals, key, row)
    {
        (void)json_array_append(rows, row);
    }
    json_decref(totals);
}

/* ---- figures that are derived after merging ---- */

double rows_sum(const json_t *rows, const char *key)
{
    double sum = 0;
    for (size_t i = 0; i < json_array_size(rows); i++)
        sum += row_number(json_array_get(rows, i), key);
    return sum;
}

void totals_take_longest_wait(json_t *queues)
{
    size_t i;
    json_t *queue;
    json_array_foreach(queues, i, queue)
    {
        json_t *waiting = json_object_get(queue, "oldest_waiting_s");
        if (json_number_value(waiting) > row_number(queue, "oldest_ready_s"))
            (void)json_object_set(queue, "oldest_ready_s", waiting);
    }
}

void totals_add_mean_run_time(json_t *workers)
{
    size_t i;
    json_t *worker;
    json_array_foreach(workers, i, worker)
    {
        double runs = row_number(worker, "runs");
        if (runs > 0)
            (void)json_object_set_new(worker, "mean_ms",
                                      json_real(1000 * row_number(worker, "run_s") / runs));
    }
}
