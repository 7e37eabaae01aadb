/* origin.c: compares hosts without regard to case or to the scheme's default port. */
#include "client/web/auth/origin.h"

#include <strings.h>

static bool equal_ignoring_case(struct slice a, struct slice b)
{
    return a.len == b.len &&
           (!a.len || strncasecmp((const char *)a.data, (const char *)b.data, a.len) == 0);
}

static bool skip_prefix(struct slice *text, const char *begin)
{
    size_t len = strlen(begin);
    if (text->len < len || !equal_ignoring_case(slice_of(text->data, len), slice_of(begin, len)))
        return false;
    slice_skip(text, len);
    return true;
}

/* Removes the port from `host` and returns its digits. Returns an empty slice, and leaves `host` as
 * it is, if there is no port. */
static struct slice cut_off_port(struct slice *host)
{
    size_t at = host->len;
    while (at && host->data[at - 1] >= '0' && host->data[at - 1] <= '9')
        at--;
    if (!at || host->data[at - 1] != ':' || host->len - at > 5)
        return SLICE_EMPTY;
    struct slice port = slice_of(host->data + at, host->len - at);
    host->len = at - 1;
    return port;
}

bool host_is_loopback(struct slice host)
{
    (void)cut_off_port(&host);
    return equal_ignoring_case(host, slice_str("localhost")) || slice_is(host, "127.0.0.1") ||
           slice_is(host, "[::1]");
}

struct slice host_port(struct slice host)
{
    return cut_off_port(&host);
}

/* The scheme, host and port of a URL. The port is empty if it is the scheme's default. */
struct url_origin {
    bool https;
    struct slice host, port;
};

static bool split_url(struct slice url, struct url_origin *ret, struct slice *ret_rest)
{
    ret->https = skip_prefix(&url, "https://");
    if (!ret->https && !skip_prefix(&url, "http://"))
        return false;
    const uint8_t *slash = url.len ? memchr(url.data, '/', url.len) : NULL;
    ret->host = slice_of(url.data, slash ? (size_t)(slash - url.data) : url.len);
    *ret_rest = slice_of(url.data + ret->host.len, url.len - ret->host.len);
    ret->port = cut_off_port(&ret->host);
    if (slice_is(ret->port, ret->https ? "443" : "80"))
        ret->port = SLICE_EMPTY;
    return ret->host.len > 0;
}

static bool is_same_origin(const struct url_origin *a, const struct url_origin *b)
{
    return a->https == b->https && equal_ignoring_case(a->host, b->host) &&
           slice_eq(a->port, b->port);
}

bool origin_matches_host(struct slice origin, struct slice host)
{
    struct url_origin from, here = {.host = host};
    struct slice rest;
    here.port = cut_off_port(&here.host);
    if (slice_is(here.port, "80"))
        here.port = SLICE_EMPTY;
    return split_url(origin, &from, &rest) && !rest.len && is_same_origin(&from, &here);
}

bool origin_matches_url(struct slice origin, const char *url)
{
    struct url_origin from, here;
    struct slice rest, path;
    return split_url(origin, &from, &rest) && !rest.len &&
           split_url(slice_str(url), &here, &path) && is_same_origin(&from, &here);
}

/* Whether the host has only the characters of a name, an IPv4 address, or an IPv6 address in
 * brackets. */
static bool is_valid_host(struct slice host)
{
    bool brackets = host.len > 2 && host.data[0] == '[' && host.data[host.len - 1] == ']';
    size_t margin = brackets ? 1 : 0;
    for (size_t i = margin; i < host.len - margin; i++) {
        uint8_t c = host.data[i];
        bool plain = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        if (!plain && !(brackets ? c == ':' : c == '.' || c == '-' || c == '_'))
            return false;
    }
    return host.len > 0;
}

bool url_valid(const char *url)
{
    struct url_origin place;
    struct slice rest;
    return split_url(slice_str(url), &place, &rest) && is_valid_host(place.host);
}

bool url_is_loopback(const char *url)
{
    struct url_origin place;
    struct slice rest;
    return split_url(slice_str(url), &place, &rest) && host_is_loopback(place.host);
}

struct slice url_path(const char *url)
{
    struct url_origin place;
    struct slice path;
    if (!split_url(slice_str(url), &place, &path))
        return SLICE_EMPTY;
    if (path.len && path.data[path.len - 1] == '/')
        path.len--;
    return path;
}
