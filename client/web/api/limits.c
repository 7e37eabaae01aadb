/* limits.c: lists, sets and removes limits, and lists the groups of a queue. */
#include "client/lib/limits.h"

#include <stdio.h>

#include "client/web/http/params.h"
#include "client/web/request/audit.h"
#include "client/web/request/pending.h"
#include "client/web/request/token_scope.h"
#include "client/web/routes.h"
#include "proto/base/limits.h"

#define NUMBER_BYTES 24
/* Far more than any limit needs as msgpack. A tree takes hundreds of times its size. */
#define PACKED_MAX_BYTES 65536

void web_limits(struct request *r)
{
    struct ask a = ask_limits();
    pending_ask(r, &a, token_scope_answer_list);
}

/* ---- changing a limit ---- */

/* Checks the limit and the token's scope, and sends the limit to the broker. The client gets the
 * limit as it is afterwards. */
static void check_and_send_limit(struct request *r, const struct limit_texts *limit)
{
    char why[LIMIT_WHY_SIZE];
    struct msg_limit_set set;
    if (limit_parse(limit, false, &set, why)) {
        answer_problem(r, MUSTER_EINVAL, "%s", why);
        return;
    }
    if (limit->kind && !token_scope_require_operator(r, "changing a kind's limit"))
        return;
    bool allowed = limit->kind ? token_scope_require_all_queues(r, "changing a kind's limit")
                               : token_scope_require_queue(r, limit->queue);
    if (!allowed)
        return;
    struct ask a = ask_limit_set(&set);
    pending_ask(r, &a, answer_reply_body);
}

void web_limit_unset(struct request *r)
{
    struct limit_texts limit = {.queue = http_param(r, "queue"),
                                .kind = http_param(r, "kind"),
                                .group_key = http_param(r, "group_key"),
                                .settings = {"none", "none", "none", "none", "none"}};
    if (param_flag(r, "each_group", &limit.each_group))
        check_and_send_limit(r, &limit);
}

/* Stores one key of the body in `to` as text; the text of a number goes into `numbers`. Returns
 * false after answering with an error. */
static bool parse_limit_field(struct request *r, const char *name, const json_t *value,
                              struct limit_texts *to, char numbers[LIMIT_SETTINGS][NUMBER_BYTES])
{
    const struct {
        const char *name, **text;
    } keys[] = {{"concurrency", &to->settings[LIMIT_CONCURRENCY]},
                {"rate", &to->settings[LIMIT_RATE]},
                {"burst", &to->settings[LIMIT_BURST]},
                {"max_waiting", &to->settings[LIMIT_MAX_WAITING]},
                {"hold", &to->settings[LIMIT_HOLD]}, /* the settings come first */
                {"queue", &to->queue},
                {"kind", &to->kind},
                {"group_key", &to->group_key}};
    const char *text = json_string_value(value);
    size_t i = 0, count = sizeof keys / sizeof *keys;
    if (strcmp(name, "each_group") == 0) {
        to->each_group = json_is_true(value);
        if (!json_is_boolean(value))
            answer_problem(r, MUSTER_EINVAL, "each_group must be true or false");
        return json_is_boolean(value);
    }
    while (i < count && strcmp(keys[i].name, name) != 0)
        i++;
    if (i == count) {
        answer_problem(r, MUSTER_EINVAL,
                       "unknown key \"%.100s\"; valid keys: queue, kind, group_key, each_group, "
                       "concurrency, rate, burst, max_waiting, hold",
                       name);
        return false;
    }
    if (json_is_null(value)) {
        text = i < LIMIT_SETTINGS ? "none" : NULL;
    } else if (json_is_integer(value) && i < LIMIT_SETTINGS) {
        (void)snprintf(numbers[i], NUMBER_BYTES, "%lld", json_integer_value(value));
        text = numbers[i];
    } else if (!text || strlen(text) != json_string_length(value)) {
        answer_problem(r, MUSTER_EINVAL, "%s must be a string%s", name,
                       i < LIMIT_SETTINGS ? " or a whole number" : " without NUL characters");
        return false;
    }
    *keys[i].text = text;
    return true;
}

static void parse_and_send_limit(struct request *r, json_t *body)
{
    struct limit_texts limit = {0};
    char numbers[LIMIT_SETTINGS][NUMBER_BYTES];
    for (void *at = json_object_iter(body); at; at = json_object_iter_next(body, at))
        if (!parse_limit_field(r, json_object_iter_key(at), json_object_iter_value(at), &limit,
                               numbers))
            return;
    audit_record_body(r, body);
    check_and_send_limit(r, &limit);
}

void web_limit_set(struct request *r)
{
    char why[256] = "";
    struct buf packed;
    buf_init(&packed, PACKED_MAX_BYTES);
    int error = json_to_msgpack((const char *)r->body.data, r->body.len, &packed, why, sizeof why);
    json_t *body = error ? NULL : msgpack_to_jansson(buf_slice(&packed));
    buf_fini(&packed);
    if (error && error != MUSTER_ETOOBIG && r->body.len)
        answer_problem(r, error, "%s", why);
    else if (!json_is_object(body))
        answer_problem(
            r, MUSTER_EINVAL,
            "the body must be an object such as {\"queue\": \"mail\", \"concurrency\": 20}");
    else
        parse_and_send_limit(r, body);
    json_decref(body);
}

/* ---- groups ---- */

static void on_groups_reply(struct request *r, int error, muster_reply_t *reply)
{
    if (error)
        answer_broker_error(r, error, reply, "");
    else
        answer_list_page(r, "groups", reply_body(reply), reply->more ? reply->after_name : NULL);
}

void web_groups(struct request *r)
{
    const char *group_key, *after;
    bool limited = false;
    uint64_t limit = LIST_DEFAULT;
    if (!param_check_path_name(r, "the queue name") ||
        !param_parse_key_string(r, "group_key", &group_key) ||
        !param_parse_key_string(r, "after", &after) || !param_flag(r, "limited", &limited) ||
        !param_number(r, "limit", 1, LIST_MAX, &limit))
        return;
    struct ask a = ask_groups(&(struct msg_groups){.queue = slice_str(r->name),
                                                   .after = slice_str(after),
                                                   .limit = limit,
                                                   .group_key = slice_str(group_key),
                                                   .limited = limited});
    pending_ask(r, &a, on_groups_reply);
}
