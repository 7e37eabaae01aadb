/* main.c: muster-alerts, which notifies people when jobs fail or wait, and its commands `check` and
 * `test`. */
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>

#include "client/alerts/files.h"
#include "client/alerts/loop.h"
#include "client/alerts/options.h"
#include "client/alerts/send/sender.h"
#include "client/lib/client.h"
#include "proto/base/os/clock.h"
#include "proto/base/os/notify.h"
#include "proto/base/os/signals.h"
#include "proto/base/text/text.h"
#include "proto/settings/program_options.h"

#define WHY_BYTES 512

/* ---- check ---- */

static void print_name_patterns(const char *key, const struct access *filter)
{
    for (uint32_t i = 0; i < filter->count; i++)
        printf("%s %.*s", i ? " or" : key, SLICE_FMT(filter->patterns[i]));
}

/* Neither URLs nor commands are shown: both may hold secrets. */
static void print_rule(const struct rule *rule)
{
    char time[DURATION_TEXT_BYTES];
    duration_format(rule->for_ms, time);
    printf("%s: on %s", rule->name, triggers[rule->on].name);
    print_name_patterns(", queue", &rule->queues);
    print_name_patterns(", kind", &rule->kinds);
    if (triggers[rule->on].condition)
        printf(", for %s", time);
    if (rule->on == ON_JOB_FAILING)
        printf(", failures %" PRIu64, rule->failures);
    printf(": %s%s", rule->secret_bytes ? "signed " : "", rule_action_name(rule));
    if (rule->action == ACTION_JOB)
        printf(" %s", rule->target);
    printf("%s\n", rule->args ? ", with args" : "");
}

static int print_rules_check_certificates(const struct rules *rules)
{
    const char *why = sender_check_certificates(rules);
    for (size_t i = 0; i < rules->count; i++)
        print_rule(&rules->list[i]);
    if (why)
        fprintf(stderr, "muster-alerts: %s\n", why);
    return why ? MUSTER_EIO : 0;
}

/* ---- test ---- */

struct test_delivery {
    bool ended;
    char *why;
};

static void on_test_delivery_end(void *user, const struct delivery_result *result)
{
    struct test_delivery *t = user;
    const char *why = result->why;
    t->ended = true;
    (void)snprintf(t->why, WHY_BYTES, "%s%s", why ? "not delivered: " : "", why ? why : "");
}

static int send_test_message(const struct rule *rule, muster_client_t *client,
                             struct sender *sender, char why[WHY_BYTES])
{
    char id[MESSAGE_ID_BYTES];
    const struct message_group group = {
        .count = 1,
        .queue = slice_str("default"),
        .kind = slice_str("example"),
        .code = slice_str("test"),
        .error = slice_str("This is a test message from muster alerts. Nothing has failed."),
        .args = slice_str("\x80"), /* an empty map in msgpack */
    };
    const struct message m = {.rule = rule,
                              .id = id,
                              .at_ms = clock_wall_ms(),
                              .count = 1,
                              .test = true,
                              .groups = &group,
                              .group_count = 1};
    struct test_delivery test_delivery = {.why = why};
    (void)snprintf(id, sizeof id, "test_%" PRIu64, clock_read_us(CLOCK_REALTIME));
    int error = sender_start_delivery(sender, &m, on_test_delivery_end, &test_delivery);
    while (!error && !test_delivery.ended) {
        struct pollfd fds[] = {{sender_fd(sender), POLLIN, 0},
                               {muster_client_fd(client), POLLIN, 0}};
        (void)poll(fds, 2, -1);
        (void)muster_client_process(client);
        sender_process(sender);
    }
    return *why ? MUSTER_EIO : error;
}

static int test_rule(const struct options *o, const struct rules *rules, muster_client_t *client,
                     struct sender *sender, char why[WHY_BYTES])
{
    const struct rule *rule = rules->list, *end = rule + rules->count;
    while (rule < end && strcmp(rule->name, o->rule) != 0)
        rule++;
    if (rule == end) {
        (void)snprintf(why, WHY_BYTES,
                       "the file has no rule named \"%.128s\"; to list its rules, run muster "
                       "alerts check FILE",
                       o->rule);
        return MUSTER_EINVAL;
    }
    int error = rule->action == ACTION_JOB ? muster_client_ready(client, o->timeout_ms, NULL) : 0;
    if (error)
        (void)client_trouble(client, why, WHY_BYTES);
    else
        error = send_test_message(rule, client, sender, why);
    if (!error)
        printf("%s: delivered by %s\n", rule->name, rule_action_name(rule));
    return error;
}

/* ---- starting ---- */

static int connect_then_test_or_run(const struct options *o, struct rules *rules)
{
    const struct muster_client_options options = {
        .brokers = (const char *const *)o->brokers.list,
        .broker_count = o->brokers.count,
        .key = o->key,
        .server_key = o->server_key,
        .name = "muster-alerts",
        .own_loop = true,
    };
    muster_client_t *client = NULL;
    char why[WHY_BYTES] = "";
    /* Signals are blocked before the client starts its threads, which inherit that. */
    int signal_fd = o->task == TASK_RUN ? signals_open_fd() : -1;
    int error = muster_client_new(&options, &client, why, sizeof why);
    struct sender *sender = error ? NULL : sender_new(client, o->page);
    if (!error && !sender)
        error = MUSTER_ENOMEM;
    if (!error)
        error = o->task == TASK_TEST
                    ? test_rule(o, rules, client, sender, why)
                    : alerts_run(o, rules, client, sender, signal_fd, why, sizeof why);
    (void)control_chars_mask(why, "");
    if (error)
        fprintf(stderr, "muster-alerts: %s\n", *why ? why : err_text(error));
    (void)muster_client_destroy(&client);
    sender_free(sender);
    return error;
}

int main(int argc, char **argv)
{
    struct options options;
    struct rules rules;
    signals_unignore_and_unblock();
    notify_open();
    (void)signal(SIGPIPE, SIG_IGN);
    options_read(argc, argv, &options);
    int error = rules_load_and_print_faults(options.file, &rules, false);
    if (!error && options.task == TASK_CHECK)
        error = print_rules_check_certificates(&rules);
    if (!error && options.task != TASK_CHECK)
        error = connect_then_test_or_run(&options, &rules);
    rules_fini(&rules);
    options_fini(&options);
    if (error == MUSTER_EINVAL)
        return STATUS_USAGE;
    return error ? EXIT_FAILURE : EXIT_SUCCESS;
}
