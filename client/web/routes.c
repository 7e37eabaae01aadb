/* routes.c: finds the handler of a request, and answers invalid requests. */
#include "client/web/routes.h"
#include "client/lib/reply_fields.h"
#include "client/web/api/schedules.h"
#include "client/web/events/follow_auth_wait.h"
#include "client/web/http/params.h"
#include "client/web/request/token_scope.h"

#include <stdio.h>
#include <strings.h>

#include "client/web/http/problem.h"
#include "client/web/http/query.h"
#include "client/web/http/stream.h"
#include "client/web/page.h"
#include "client/web/request/admission.h"
#include "client/web/request/audit.h"
#include "client/web/request/body_limit.h"
#include "client/web/web.h"
#include "proto/base/text/nearest.h"
#include "proto/base/text/utf8.h"
#include "proto/base/text/words.h"

#define PARAM_BYTES 32

const struct api_route routes[] = {
#define ROUTE(symbol, method, path, right, body, params)                                           \
    {#method, path, RIGHT_##right, ROUTE_##body, params, web_##symbol},
#include "client/web/routes.def"
};
const size_t route_count = sizeof routes / sizeof routes[0];

/* ---- paths ---- */

/* Removes the base path from the request's path, if it is there. Proxies may have removed it
 * already, and local health checks do not know it. */
static void strip_base_path(struct request *r)
{
    const char *base = r->web->options.base_path;
    size_t len = base ? strlen(base) : 0;
    if (len && strncmp(r->path, base, len) == 0 && (r->path[len] == '/' || !r->path[len]))
        r->path += len;
}

/* Whether the path matches the route's pattern `form`. If so, *ret_name is the part that stands for
 * {ID} or {NAME}. */
static bool match_path(const char *form, const char *path, struct slice *ret_name)
{
    while (*form && *path) {
        if (*form == '{') {
            size_t len = strcspn(path, "/");
            if (len == 0)
                return false;
            *ret_name = slice_of(path, len);
            form += strcspn(form, "}") + 1;
            path += len;
        } else if (*form++ != *path++) {
            return false;
        }
    }
    return !*form && !*path;
}

static bool method_matches(const char *ours, const char *theirs)
{
    return strcmp(ours, strcmp(theirs, "HEAD") == 0 ? "GET" : theirs) == 0;
}

/* Decodes the {ID} or {NAME} in place and sets r->name; the path ends there afterwards. ~ stands
 * for /, because some proxies decode %2F. */
static int decode_path_variable(struct request *r, struct slice name)
{
    char *text = (char *)(uintptr_t)name.data;
    if (!text)
        return 0;
    text[name.len] = '\0';
    r->name = text;
    int error = query_percent_decode(text, false);
    while ((text = strchr(text, '~')))
        *text = '/';
    return error;
}

/* Answers a CORS preflight request. Pages of any site may use a watch token, and their browsers ask
 * first if they add a header. */
static void answer_preflight(struct request *r)
{
    r->any_origin = true;
    http_answer(r, 204, NULL, NULL);
    http_add_header(r, "Access-Control-Allow-Methods", "GET");
    http_add_header(r, "Access-Control-Allow-Headers", "Authorization, Last-Event-ID, *");
    http_add_header(r, "Access-Control-Max-Age", "86400");
}

/* Sets r->route. Returns false after answering the request itself, with an error or as a
 * preflight. */
static bool find_route_or_answer(struct request *r)
{
    char allow[128] = "";
    strip_base_path(r);
    r->route = method_matches("GET", r->method) ? page_find_route(r->path) : NULL;
    if (r->route)
        return true;
    for (size_t i = 0; i < route_count; i++) {
        const struct api_route *route = &routes[i];
        struct slice name = SLICE_EMPTY;
        if (!match_path(route->path, r->path, &name))
            continue;
        if (method_matches(route->method, r->method)) {
            r->route = route;
            if (decode_path_variable(r, name)) {
                answer_problem(r, MUSTER_EINVAL,
                               "invalid path: %% must be followed by two hexadecimal digits");
                return false;
            }
            return true;
        }
        if (route->right == RIGHT_WATCH && strcmp(r->method, "OPTIONS") == 0) {
            answer_preflight(r);
            return false;
        }
        size_t used = strlen(allow);
        (void)snprintf(allow + used, sizeof allow - used, "%s%s", used ? ", " : "", route->method);
    }
    if (*allow) {
        answer_problem_with_status(r, 405, "method_not_allowed", "%s accepts %s, not %s", r->path,
                                   allow, r->method);
        http_add_header(r, "Allow", allow);
    } else {
        answer_problem(r, MUSTER_ENOTFOUND,
                       "no such endpoint: %s; see /v1/openapi.json for all endpoints", r->path);
    }
    return false;
}

/* ---- parameters ---- */

/* Copies the next word of a list that is separated by spaces. Returns false at its end. */
static bool next_word(const char **list, char word[PARAM_BYTES])
{
    *list += strspn(*list, " ");
    size_t len = strcspn(*list, " ");
    (void)snprintf(word, PARAM_BYTES, "%.*s", (int)len, *list);
    *list += len;
    return len > 0;
}

/* Whether this parameter is a duplicate; only `topic` may be repeated. */
static bool is_repeated_param(const struct request *r, size_t i)
{
    const char *name = r->params[i].name;
    while (i > 0 && strcmp(r->params[i - 1].name, name) != 0)
        i--;
    return i > 0 && strcmp(name, "topic") != 0;
}

/* Returns false after answering with an error if a parameter is unknown to the route, repeated, or
 * not UTF-8. */
static bool check_params(struct request *r)
{
    if (!r->route->params) /* the page reads the parameters of its views */
        return true;
    for (size_t i = 0; i < r->param_count; i++) {
        char words[HTTP_PARAMS_MAX][PARAM_BYTES];
        const char *list = r->route->params, *name = r->params[i].name;
        struct nearest best;
        char hint[NEAREST_HINT_SIZE];
        bool known = false;
        nearest_init(&best, slice_str(name));
        for (size_t w = 0; w < HTTP_PARAMS_MAX && next_word(&list, words[w]); w++) {
            known = known || strcmp(words[w], name) == 0;
            nearest_offer(&best, words[w]);
        }
        if (known && is_repeated_param(r, i)) {
            answer_problem(r, MUSTER_EINVAL, "the parameter \"%s\" appears twice", name);
            return false;
        }
        if (known && !utf8_is_text(slice_str(r->params[i].value))) {
            answer_problem(r, MUSTER_EINVAL, "the parameter \"%s\" is not valid UTF-8", name);
            return false;
        }
        if (known)
            continue;
        const char *near = nearest_close(&best);
        answer_problem(
            r, MUSTER_EINVAL, "unknown parameter \"%.100s\"%s%s%s", name, nearest_hint(near, hint),
            !near && *r->route->params ? "; valid parameters: " : "", near ? "" : r->route->params);
        return false;
    }
    return true;
}

/* ---- bodies ---- */

/* Returns false after answering with 415 if the body is compressed. Other values of
 * Content-Encoding are ignored, since some clients name a character set there. */
static bool check_content_encoding(struct request *r)
{
    static const char *const codings[] = {"gzip", "x-gzip", "deflate", "br", "zstd", "compress"};
    const char *list = r->route->body == ROUTE_NONE ? NULL : http_header(r, "Content-Encoding");
    for (struct slice one; item_take(&list, &one);) {
        for (size_t i = 0; i < sizeof codings / sizeof codings[0]; i++) {
            if (one.len != strlen(codings[i]) ||
                strncasecmp((const char *)one.data, codings[i], one.len) != 0)
                continue;
            answer_problem_with_status(
                r, 415, err_code(MUSTER_EINVAL),
                "the body is compressed (Content-Encoding: %s); send it uncompressed", codings[i]);
            http_add_header(r, "Accept-Encoding", "identity");
            return false;
        }
    }
    return true;
}

/* ---- the job or schedule in the path, for tokens that are limited to some queues ---- */

/* Calls the route's handler if the job is in the token's scope. The check stays valid when the
 * handler reads the job again, since a job's queue never changes. */
static void dispatch_if_job_in_scope(struct request *r, int error, muster_reply_t *reply)
{
    struct slice job = field_first_entry(reply);
    error = error || job.len ? error : MUSTER_EPROTO;
    if (!job.len && r->route->handle == web_job_events && problem_status(error) >= 503)
        follow_auth_wait_begin(r); /* browsers do not reconnect after a refusal */
    else if (!job.len)
        answer_broker_error(r, error, reply, "");
    else if (token_scope_require_job(r, job, reply))
        r->route->handle(r);
}

/* For steps, the broker checks the token's queues, which saves a question. */
static bool is_scope_checked_by_broker(const struct api_route *route)
{
    return route->handle == web_replay || route->handle == web_step || route->handle == web_signal;
}

static void dispatch_if_schedule_in_scope(struct request *r, int error, muster_reply_t *reply)
{
    struct schedule_status status;
    if (schedule_parse_or_answer_error(r, error, reply, &status))
        r->route->handle(r);
}

/* ---- for http.c ---- */

/* A standby passes health checks, and tells other clients to try again. It reveals nothing, so it
 * asks for no token. */
static void answer_as_standby(struct request *r)
{
    r->any_origin = r->route->right == RIGHT_WATCH;
    if (r->route->handle == web_healthz)
        web_healthz(r);
    else if (r->route->handle == web_job_events) /* Browsers do not reconnect after a refusal. */
        http_answer_without_copy(r, 200, "text/event-stream", slice_str(STREAM_RETRY));
    else
        answer_problem(r, MUSTER_ENOBROKER,
                       "this muster instance is on standby until the active one stops");
    http_add_header(r, "Connection", "close"); /* The next request may be for the successor. */
}

void routes_on_headers(struct request *r)
{
    if (r->web->ending)
        answer_problem(r, MUSTER_ESHUTDOWN, "%s", "");
    else if (!find_route_or_answer(r))
        return;
    else if (r->web->options.standby)
        answer_as_standby(r);
    else if (admission_check(r) && check_params(r) && check_content_encoding(r) &&
             r->route->body == ROUTE_UPLOAD)
        r->route->handle(r);
    /* Some of these routes need no token, so their bodies must take neither memory nor a turn. */
    r->ignores_body = r->route && r->route->body == ROUTE_NONE;
}

void routes_handle(struct request *r)
{
    const struct token *token = r->grant.token;
    bool limited = *r->name && token && !r->grant.job && !access_is_whole(&token->queues);
    uint64_t id;
    if (r->route->right == RIGHT_READ)
        pending_set_missing_shards_header(r);
    if (limited && route_has_prefix(r, "/v1/jobs/") && !is_scope_checked_by_broker(r->route)) {
        if (!param_parse_path_id(r, &id))
            return;
        struct ask a = ask_get(&id, 1);
        ask_preview(&a, PREVIEW_MIN);
        pending_ask(r, &a, dispatch_if_job_in_scope);
    } else if (limited && route_has_prefix(r, "/v1/schedules/") &&
               r->route->right != RIGHT_SCHEDULE) { /* a PUT may create the schedule */
        if (param_check_path_name(r, "the schedule name"))
            schedule_fetch_named_in_url(r, dispatch_if_schedule_in_scope);
    } else {
        r->route->handle(r);
    }
}

void routes_on_request_end(struct request *r)
{
    audit_record_status(r);
    buf_fini(&r->missing_shards);
    grant_release(&r->grant);
}

void routes_answer_error(struct request *r, int error)
{
    if (error == MUSTER_ETOOBIG)
        answer_problem(r, error, "the body must be at most %llu bytes (max-body%s)",
                       (unsigned long long)body_limit(r->web),
                       r->web->options.max_body ? "" : ", derived from the broker's max-payload");
    else if (error == MUSTER_ENOBROKER)
        answer_broker_error(r, error, NULL,
                            "cannot check the body size against the broker's max-payload");
    else if (error == MUSTER_ETIMEOUT) /* 504 would say that the request may have taken effect */
        answer_problem(r, MUSTER_EBUSY,
                       "this server is busy with other large requests, and did not process this "
                       "one; try again");
    else if (error == MUSTER_EINVAL)
        answer_problem(r, error,
                       "invalid URL: at most %d parameters are allowed, and %% must be followed by "
                       "two hexadecimal digits",
                       HTTP_PARAMS_MAX);
    else
        answer_problem(r, error, "%s", "");
}
