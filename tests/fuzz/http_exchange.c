/* http_exchange.c: the functions of http.h that handlers call. */
#include "tests/fuzz/http_exchange.h"

#include <strings.h>

#include "proto/json/json.h"
#include "tests/fuzz/fuzz.h"

static struct exchange *exchange_of(const struct request *r)
{
    return CONTAINER_OF((struct request *)(uintptr_t)r, struct exchange, request);
}

const char *http_header(const struct request *r, const char *name)
{
    const struct exchange *e = exchange_of(r);
    size_t len = strlen(name);
    if (e->host && strcmp(name, "Host") == 0)
        return e->host;
    for (size_t i = 0; i < EXCHANGE_HEADERS && e->headers[i]; i++) {
        const char *header = e->headers[i];
        if (strncasecmp(header, name, len) == 0 && header[len] == ':')
            return header + len + 1 + strspn(header + len + 1, " \t");
    }
    return NULL;
}

bool http_is_proxied(const struct request *r)
{
    return http_header(r, "Forwarded") != NULL;
}

unsigned http_response_status(const struct request *r)
{
    return exchange_of(r)->status;
}

/* No request may get status 500, which would mean an internal error in muster web. */
void http_answer_without_copy(struct request *r, unsigned status, const char *type,
                              struct slice text)
{
    CHECK(!http_response_status(r) && status != 500);
    exchange_of(r)->status = status;
    if (!text.len || !strstr(type, "json") || strcmp(r->path, "/v1/openapi.json") == 0)
        return;
    json_t *value = json_loadb((const char *)text.data, text.len, JSON_ALLOW_NUL, NULL);
    CHECK(value);
    json_decref(value);
}

void http_answer(struct request *r, unsigned status, const char *type, struct buf *body)
{
    http_answer_without_copy(r, status, type, body ? buf_slice(body) : SLICE_EMPTY);
    if (body)
        buf_fini(body);
}

void http_answer_stream(struct request *r, const char *type, http_fill_fn *fill)
{
    http_answer_without_copy(r, 200, type, SLICE_EMPTY);
    exchange_of(r)->fill = fill;
}

void http_add_header(struct request *r, const char *name, const char *value)
{
    CHECK(http_response_status(r) && *name && !strpbrk(value, "\r\n"));
}

/* Only checks that the request has been answered. */
void http_cache_forever(struct request *r)
{
    CHECK(http_response_status(r));
}

/* Does nothing: without a connection, no request is ever suspended. */
void http_resume_request(struct request *r)
{
    (void)r;
}

void http_end_revoked_streams(struct http *h, bool (*is_valid)(const struct request *r))
{
    (void)h;
    (void)is_valid;
}
