/* origin.c: compares hosts without regard to case or to the scheme's default port. */
#include "client/web/auth/origin.h"

#include <strings.h>

static bool equal(struct slice a, struct slice b)
{
    return a.len == b.len &&
           (!a.len || strncasecmp((const char *)a.data, (const char *)b.data, a.len) == 0);
}

static bool take(struct slice *text, const char *begin)
{
    size_t len = strlen(begin);
    if (text->len < len || !equal(slice_of(text->data, len), slice_of(begin, len)))
        return false;
    slice_skip(text, len);
    return true;
}

/* Removes the port and returns it: "" to ":65535". Leaves anything that is not a port. */
static struct slice split_port(struct slice *host)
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
    (void)split_port(&host);
    return equal(host, slice_str("localhost")) || slice_is(host, "127.0.0.1") ||
           slice_is(host, "[::1]");
}

struct slice host_port(struct slice host)
{
    return split_port(&host);
}

/* "https://HOST:PORT/and/more" */
struct place {
    bool https;
    struct slice host, port;
};

static bool split_url(struct slice url, struct place *ret, struct slice *ret_rest)
{
    ret->https = take(&url, "https://");
    if (!ret->https && !take(&url, "http://"))
        return false;
    const uint8_t *slash = url.len ? memchr(url.data, '/', url.len) : NULL;
    ret->host = slice_of(url.data, slash ? (size_t)(slash - url.data) : url.len);
    *ret_rest = slice_of(url.data + ret->host.len, url.len - ret->host.len);
    ret->port = split_port(&ret->host);
    if (slice_is(ret->port, ret->https ? "443" : "80"))
        ret->port = SLICE_EMPTY;
    return ret->host.len > 0;
}

static bool same_place(const struct place *a, const struct place *b)
{
    return a->https == b->https && equal(a->host, b->host) && slice_eq(a->port, b->port);
}

bool origin_matches_host(struct slice origin, struct slice host)
{
    struct place from, here = {.host = host};
    struct slice rest;
    here.port = split_port(&here.host);
    if (slice_is(here.port, "80"))
        here.port = SLICE_EMPTY;
    return split_url(origin, &from, &rest) && !rest.len && same_place(&from, &here);
}

bool origin_matches_url(struct slice origin, const char *url)
{
    struct place from, here;
    struct slice rest, path;
    return split_url(origin, &from, &rest) && !rest.len &&
           split_url(slice_str(url), &here, &path) && same_place(&from, &here);
}

/* A name, an IPv4 address, or an IPv6 address in brackets. */
static bool host_valid(struct slice host)
{
    bool brackets = host.len > 2 && host.data[0] == '[' && host.data[host.len - 1] == ']';
    for (size_t i = brackets; i < host.len - brackets; i++) {
        uint8_t c = host.data[i];
        bool plain = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        if (!plain && !(brackets ? c == ':' : c == '.' || c == '-' || c == '_'))
            return false;
    }
    return host.len > 0;
}

bool url_valid(const char *url)
{
    struct place place;
    struct slice rest;
    return split_url(slice_str(url), &place, &rest) && host_valid(place.host);
}

bool url_is_loopback(const char *url)
{
    struct place place;
    struct slice rest;
    return split_url(slice_str(url), &place, &rest) && host_is_loopback(place.host);
}

struct slice url_path(const char *url)
{
    struct place place;
    struct slice path;
    if (!split_url(slice_str(url), &place, &path))
        return SLICE_EMPTY;
    path.len -= path.len && path.data[path.len - 1] == '/';
    return path;
}
