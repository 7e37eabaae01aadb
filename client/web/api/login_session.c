/* login_session.c: exchanges a browser's token for a cookie that scripts cannot read. */
#include "client/web/http/problem.h"
#include "client/web/routes.h"
#include "client/web/web.h"
#include "proto/base/os/clock.h"
#include "proto/json/json.h"

static void append_scope_patterns_json(struct buf *text, const char *key,
                                       const struct access *access)
{
    (void)buf_printf(text, ",\"%s\":[", key);
    for (uint32_t i = 0; i < access->count; i++)
        (void)buf_printf(text, "%s\"%.*s\"", i ? "," : "", SLICE_FMT(access->patterns[i]));
    (void)buf_append(text, "]", 1);
}

/* Answers with the token's name, role and scope, so that the page offers only what is allowed.
 * Names and patterns need no JSON escaping. */
void web_session(struct request *r)
{
    const struct token *token = r->grant.token;
    struct buf text;
    buf_init(&text, 1u << 20);
    (void)buf_printf(&text, "{\"name\":\"%s\",\"role\":\"%s\"", token->name,
                     web_role_names[token->role]);
    append_scope_patterns_json(&text, "queues", &token->queues);
    append_scope_patterns_json(&text, "schedules", &token->schedules);
    if (r->web->options.hide)
        (void)buf_printf(&text, ",\"hides_values\":true");
    json_t *user = *r->user ? json_string(r->user) : NULL;
    if (user && !buf_printf(&text, ",\"user\":"))
        (void)!json_print(user, &text); /* the buffer keeps its error */
    json_decref(user);
    (void)buf_append(&text, "}\n", 2);
    if (text.error)
        answer_problem(r, text.error, "%s", "");
    else
        http_answer(r, 200, "application/json", &text);
    buf_fini(&text);
}

static void set_session_cookie(struct request *r, const struct grant *grant)
{
    char cookie[ACCESS_COOKIE_BYTES];
    access_format_cookie(&r->web->rules, slice_str(http_header(r, "Host")), grant,
                         clock_wall_ms() / 1000, cookie);
    http_add_header(r, "Set-Cookie", cookie);
}

void web_session_begin(struct request *r)
{
    web_session(r);
    set_session_cookie(r, &r->grant);
}

void web_session_end(struct request *r)
{
    http_answer_without_copy(r, 200, "application/json", slice_str("{\"ended\":true}\n"));
    set_session_cookie(r, NULL);
}
