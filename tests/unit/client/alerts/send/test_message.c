/* test_message.c: the signature of a message, and its formats with the most awkward content that a
 * job can have. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "client/alerts/rules/secret.h"
#include "client/alerts/send/delivery.h"
#include "proto/json/json.h"
#include "proto/wire/wire.h"

static char name[] = "failed";

/* The example with which the libraries of Standard Webhooks test themselves. */
static void the_signature_matches_the_standard_webhooks_example(void **state)
{
    (void)state;
    struct rule rule = {0};
    struct yaml_tree tree;
    struct yaml_faults faults;
    char signature[SIGNATURE_BYTES];
    yaml_faults_init(&faults, 1);
    assert_int_equal(setenv("SECRET", "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw", 1), 0);
    assert_int_equal(yaml_tree_parse(&tree, slice_str("env: SECRET"), &faults), 0);
    assert_null(secret_read_key(&tree, yaml_root(&tree), &rule));
    webhook_sign(&rule, "msg_p5jXN8AQM9LWM0D4loKWxJek", 1614265330,
                 slice_str("{\"test\": 2432232314}"), signature);
    assert_string_equal(signature, "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=");
    yaml_tree_fini(&tree);
    yaml_faults_fini(&faults);
}

static json_t *render_as_json(struct message *m)
{
    struct buf out;
    buf_init(&out, MESSAGE_MAX);
    assert_int_equal(message_encode_to_fit(m, "http://page", &out), 0);
    assert_true(!m->max_bytes || out.len <= m->max_bytes || !m->group_count);
    json_t *json = json_loadb((const char *)out.data, out.len, 0, NULL);
    assert_non_null(json);
    buf_fini(&out);
    return json;
}

static json_t *render_groups_as_json(const struct rule *rule, const struct message_group *groups,
                                     size_t count)
{
    return render_as_json(&(struct message){
        .rule = rule, .id = "x", .count = count, .groups = groups, .group_count = count});
}

static const json_t *slack_block_text(const json_t *slack, size_t index)
{
    return json_object_get(json_array_get(json_object_get(slack, "blocks"), index), "text");
}

static const json_t *groups_of(const json_t *message)
{
    return json_object_get(json_object_get(message, "data"), "groups");
}

static void markup_is_escaped_for_slack(void **state)
{
    (void)state;
    const struct rule rule = {.name = name, .action = ACTION_SLACK};
    const struct message_group group = {.count = 1,
                                        .queue = slice_str("mail"),
                                        .kind = slice_str("send"),
                                        .error = slice_str("<!channel> *a* & \x1b[31mb\xff"),
                                        .job = 1};
    json_t *slack = render_groups_as_json(&rule, &group, 1);
    assert_string_equal(json_text(slack, "text"), "A job failed permanently");
    assert_string_equal(
        json_text(slack_block_text(slack, 0), "text"),
        "*A job failed permanently* · rule `failed` · <http://page/job?id=0000000000001|Show>");
    assert_string_equal(json_text(slack_block_text(slack, 1), "type"), "plain_text");
    assert_string_equal(json_text(slack_block_text(slack, 1), "text"),
                        "send in mail\n&lt;!channel&gt; *a* &amp; b\xef\xbf\xbd");
    json_decref(slack);
}

static void a_resolved_error_is_worded_in_the_past_tense(void **state)
{
    (void)state;
    const struct rule rule = {.name = name, .on = ON_BROKER_DOWN, .action = ACTION_SLACK};
    const struct message_group group = {
        .count = 1, .name = slice_str("tcp://a:1"), .error = slice_str("connection refused")};
    json_t *slack = render_as_json(&(struct message){
        .rule = &rule, .id = "x", .count = 1, .over = true, .groups = &group, .group_count = 1});
    assert_string_equal(json_text(slack_block_text(slack, 1), "text"),
                        "tcp://a:1\nThe problem was: connection refused");
    json_decref(slack);
}

static void the_largest_message_is_within_limits(void **state)
{
    (void)state;
    static char text[100000];
    struct message_group groups[60];
    const struct slice huge = slice_of(memset(text, '&', sizeof text), sizeof text);
    const struct rule rule = {.name = name, .action = ACTION_SLACK};
    for (size_t i = 0; i < 60; i++)
        groups[i] = (struct message_group){1, huge, huge, huge, huge, huge, 1, SLICE_EMPTY};
    json_t *slack = render_groups_as_json(&rule, groups, 60);
    assert_int_equal(json_array_size(json_object_get(slack, "blocks")), 21);
    assert_in_range(strlen(json_text(slack_block_text(slack, 20), "text")), 2000, 3000);
    json_decref(slack);
    memset(text, 1, sizeof text); /* six bytes each as JSON */
    json_t *message = render_groups_as_json(&(struct rule){.name = name}, groups, 60);
    assert_int_equal(json_array_size(groups_of(message)), 20);
    json_decref(message);
}

static void a_shortened_message_loses_text_before_groups(void **state)
{
    (void)state;
    static char text[2000];
    struct message_group groups[30];
    const struct slice error = slice_of(memset(text, 'x', sizeof text), sizeof text);
    for (size_t i = 0; i < 30; i++)
        groups[i] = (struct message_group){.count = 1, .error = error, .args = slice_str("\x80")};
    for (enum rule_action action = ACTION_WEBHOOK; action <= ACTION_SLACK; action++) {
        static const size_t sizes[][3] = {{19999, 20, 20}, {2000, 3, 6}, {1, 0, 0}};
        const struct rule rule = {.name = name, .action = action, .args = true};
        for (size_t i = 0; i < 3; i++) {
            struct message m = {&rule, "x", 0, 30, false, false, groups, 30, sizes[i][0]};
            json_t *json = render_as_json(&m);
            char *all = json_dumps(json, 0);
            assert_in_range(m.group_count, sizes[i][1], sizes[i][2]);
            assert_non_null(strstr(all, "30 jobs failed permanently"));
            assert_non_null(strstr(all, action == ACTION_SLACK ? "shortened" : "ened\": true"));
            assert_null(strstr(all, "args"));
            free(all);
            json_decref(json);
        }
    }
}

static bool message_includes_args(bool wanted, struct slice args)
{
    const struct rule rule = {.name = name, .args = wanted};
    json_t *message = render_groups_as_json(&rule, &(struct message_group){.args = args}, 1);
    bool has = json_object_get(json_array_get(groups_of(message), 0), "args") != NULL;
    json_decref(message);
    return has;
}

/* Args that made the message invalid would block their rule for ever. */
static void args_are_included_only_if_wanted_and_valid(void **state)
{
    (void)state;
    static const uint8_t zeros[5000];
    struct buf args;
    buf_init(&args, 10000);
    assert_true(message_includes_args(true, slice_str("\x80")));
    assert_false(message_includes_args(false, slice_str("\x80")));
    assert_false(message_includes_args(true, slice_str("\x92\x01")));
    wire_bin(&args, slice_of(zeros, sizeof zeros));
    assert_false(message_includes_args(true, buf_slice(&args)));
    for (size_t depth = 1; depth < 70; depth++) {
        buf_reset(&args);
        for (size_t i = 0; i < depth; i++)
            wire_array(&args, 1);
        wire_nil(&args);
        assert_true(message_includes_args(true, buf_slice(&args)) || depth > 28);
    }
    buf_fini(&args);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_signature_matches_the_standard_webhooks_example),
        cmocka_unit_test(markup_is_escaped_for_slack),
        cmocka_unit_test(a_resolved_error_is_worded_in_the_past_tense),
        cmocka_unit_test(the_largest_message_is_within_limits),
        cmocka_unit_test(a_shortened_message_loses_text_before_groups),
        cmocka_unit_test(args_are_included_only_if_wanted_and_valid),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
