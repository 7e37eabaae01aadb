/* fuzz_http.c: what muster web reads. After a first byte o(pen) or t(okens), the input is a request
 * to a server without or with tokens, and goes through the real routes and handlers; no broker
 * answers. After f, it is a file of tokens.
 *
 * A request is "METHOD ADDRESS", lines of headers, an empty line and the body. $operator, $reader,
 * $mailer, $watch and $session stand for valid tokens, and $cookie for the name of the cookie. */
#include <stdio.h>
#include <sys/stat.h>

#include "client/cron/zone/zones.h"
#include "client/web/auth/signed_token.h"
#include "client/web/events/events.h"
#include "client/web/history/sampler.h"
#include "client/web/http/connections.h"
#include "client/web/http/query.h"
#include "client/web/request/pending.h"
#include "client/web/routes.h"
#include "client/web/web.h"
#include "proto/conn/curve.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/http_exchange.h"

#define MAX_BYTES (1 << 20)

static struct web web;
static struct access_rules open_rules = {.open = true};
static struct access_rules token_rules = {.public_url = "https://jobs.example.org/muster"};

enum { OPERATOR, READER, MAILER, WATCH, SESSION, COOKIE, VARIABLES };
static const char *const names[VARIABLES] = {"$operator", "$reader",  "$mailer",
                                             "$watch",    "$session", "$cookie"};
static char values[VARIABLES][TOKEN_TEXT_BYTES];

/* ---- files of tokens ---- */

static struct tokens *load_tokens_from_text(struct slice text)
{
    struct tokens *tokens;
    char why[700] = "";
    const char *path = fuzz_write_memfd(text);
    CHECK(chmod(path, 0600) == 0);
    int error = tokens_read(path, &tokens, why, sizeof why);
    CHECK(error ? error == MUSTER_EINVAL && *why : tokens->by_name.count > 0);
    return tokens;
}

/* Checks that a watch token signed with any token of the file verifies as such, and never as a
 * session token. */
static void check_tokens_sign_and_verify(struct slice text)
{
    struct tokens *tokens = load_tokens_from_text(text);
    size_t cursor = 0;
    for (struct token *token; tokens && (token = strmap_next(&tokens->by_name, &cursor));) {
        struct signed_token written = {slice_u64_at(text, 0), slice_u32_at(text, 2)}, read;
        char pass[SIGNED_TOKEN_TEXT_BYTES];
        signed_token_write(token, SIGNED_TOKEN_WATCH, &written, pass);
        CHECK(!signed_token_verify(tokens, SIGNED_TOKEN_SESSION, slice_str(pass), &read));
        CHECK(signed_token_verify(tokens, SIGNED_TOKEN_WATCH, slice_str(pass), &read) == token);
        CHECK(read.job == written.job && read.until_unix == written.until_unix);
    }
    tokens_free(&tokens);
}

/* ---- the server ---- */

static void set_up_tokens_and_rules(void)
{
    static const char *const rights[][2] = {[OPERATOR] = {"operate", ""},
                                            [READER] = {"read", ""},
                                            [MAILER] = {"submit", "mail* schedule=daily"}};
    struct buf file;
    buf_init(&file, MAX_BYTES);
    for (int i = OPERATOR; i <= MAILER; i++) {
        char hex[CURVE_TEXT_BYTES];
        uint8_t hash[TOKEN_HASH_BYTES];
        snprintf(values[i], sizeof values[i], TOKEN_PREFIX "%064d", i);
        token_hash(slice_str(values[i]), hash);
        curve_format(hash, hex);
        CHECK(!buf_printf(&file, "%s %s %s %s\n", names[i] + 1, rights[i][0], hex, rights[i][1]));
    }
    token_rules.tokens = load_tokens_from_text(buf_slice(&file));
    buf_fini(&file);
    const struct token *all = tokens_find(token_rules.tokens, slice_str(values[OPERATOR]));
    const struct signed_token watch = {.job = 256, .until_unix = UINT32_MAX};
    const struct signed_token session = {.until_unix = UINT32_MAX};
    signed_token_write(all, SIGNED_TOKEN_WATCH, &watch, values[WATCH]);
    signed_token_write(all, SIGNED_TOKEN_SESSION, &session, values[SESSION]);
    access_cookie_name(&token_rules, slice_str("localhost"), values[COOKIE]);
    CHECK(tokens_new_anonymous(NULL, &open_rules.tokens) == 0);
}

static void ignore_faster_polling_request(struct web *w, uint64_t until_ms)
{
    (void)w;
    (void)until_ms;
}

static void start_web(void)
{
    static char base_path[] = "/muster";
    char endpoint[128], why[256];
    snprintf(endpoint, sizeof endpoint, "ipc://%s", fuzz_unlinked_temp_path("no-broker"));
    const struct muster_client_options client = {
        .brokers = (const char *[]){endpoint}, .broker_count = 1, .own_loop = true};
    web.options = (struct options){
        .base_path = base_path, .timeout_ms = 5000, .max_body = MAX_BYTES, .events_bytes = 65536};
    web.hurry = ignore_faster_polling_request;
    list_init(&web.pending);
    list_init(&web.queued);
    for (size_t i = 0; i < TURNS_KINDS; i++)
        list_init(&web.turns[i].waiting);
    ndjson_init(&web.line, MAX_BYTES);
    web.line.only = true;
    set_up_tokens_and_rules();
    CHECK(muster_client_new(&client, &web.client, why, sizeof why) == 0);
    CHECK(!zones_new(&web.zones, NULL) && !events_init(&web) && !samplers_init(&web));
}

/* ---- requests ---- */

/* Removes a line, and returns it with its variables replaced; the caller frees it. */
static char *read_line_substituting_tokens(struct slice *input)
{
    struct buf text;
    buf_init(&text, MAX_BYTES);
    for (struct slice line = fuzz_read_line(input); line.len;) {
        struct slice part = slice_of(line.data, 1), value = part;
        for (size_t i = 0; i < VARIABLES && *line.data == '$'; i++) {
            size_t len = strlen(names[i]);
            if (len <= line.len && memcmp(line.data, names[i], len) == 0) {
                part.len = len;
                value = slice_str(values[i]);
            }
        }
        CHECK(buf_append(&text, value.data, value.len) == 0);
        slice_skip(&line, part.len);
    }
    CHECK(buf_append(&text, "", 1) == 0);
    return (char *)text.data;
}

static bool contains_valid_token(const char *text)
{
    for (size_t i = OPERATOR; text && i <= SESSION; i++)
        if (strstr(text, values[i]))
            return true;
    return false;
}

/* Checks that a server with tokens serves a protected route only if the request contains a valid
 * token. */
static void check_protected_route_has_token(const struct request *r)
{
    CHECK(web.rules.open || r->route->right == RIGHT_ANYONE ||
          contains_valid_token(http_header(r, "Authorization")) ||
          contains_valid_token(http_header(r, "Cookie")) ||
          contains_valid_token(http_param(r, "token")));
}

/* Passes the request to the routes, as client/web/http/http.c does. */
static void route_request(struct exchange *e, char *address, struct slice body)
{
    struct request *r = &e->request;
    r->body_size = body.len;
    if (query_parse_path_and_params(query_split_host(address, &e->host), r))
        routes_answer_error(r, MUSTER_EINVAL);
    else
        routes_on_headers(r);
    if (e->status)
        return;
    check_protected_route_has_token(r);
    if (!r->on_body) {
        r->body = body;
        routes_handle(r);
    } else if ((!body.len || r->on_body(r, body) == body.len) && !e->status) {
        (void)r->on_body(r, SLICE_EMPTY);
    }
}

static void finish_request(struct exchange *e)
{
    char block[16384];
    pending_end_for_shutdown(&web, true);
    if (e->fill)
        (void)e->fill(&e->request, block, sizeof block);
    if (e->request.on_end)
        e->request.on_end(&e->request);
    routes_on_request_end(&e->request);
    events_tick(&web, UINT64_MAX / 2);
}

static void parse_and_serve_request(struct slice input)
{
    char *lines[1 + EXCHANGE_HEADERS] = {read_line_substituting_tokens(&input)},
                    *address = lines[0];
    struct connection peer = {.user = {.verdict = LOCAL_ADMITTED}};
    struct exchange e = {
        .request = {.web = &web, .peer = &peer, .method = strsep(&address, " "), .name = ""}};
    for (size_t i = 0; i < EXCHANGE_HEADERS && input.len && *input.data != '\n'; i++)
        e.headers[i] = lines[1 + i] = read_line_substituting_tokens(&input);
    (void)fuzz_read_byte(&input);
    if (address) {
        route_request(&e, address, input);
        finish_request(&e);
    }
    for (size_t i = 0; i <= EXCHANGE_HEADERS; i++)
        free(lines[i]);
}

void fuzz(struct slice input)
{
    uint8_t what = fuzz_read_byte(&input);
    if (!web.client)
        start_web();
    web.rules = what == 'o' ? open_rules : token_rules;
    if (what == 'o' || what == 't')
        parse_and_serve_request(input);
    else if (what == 'f')
        check_tokens_sign_and_verify(input);
}
