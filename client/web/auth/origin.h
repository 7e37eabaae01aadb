/* origin.h: checks the names by which browsers know a server: the headers Host and Origin. */
#ifndef CLIENT_WEB_AUTH_ORIGIN_H
#define CLIENT_WEB_AUTH_ORIGIN_H

#include "proto/base/slice.h"

/* Whether a Host always means this machine: localhost, 127.0.0.1 or [::1], with any port. */
bool host_is_loopback(struct slice host);
/* Returns the port of a Host, such as "7680"; "" if it has none. */
struct slice host_port(struct slice host);
/* Whether an Origin is that of a page loaded from this Host via http. */
bool origin_matches_host(struct slice origin, struct slice host);
/* Whether an Origin matches the URL. */
bool origin_matches_url(struct slice origin, const char *url);
/* Whether `url` begins with http:// or https:// and a host without invalid characters. */
bool url_valid(const char *url);
/* Whether the URL's host always means this machine. */
bool url_is_loopback(const char *url);
/* Returns the URL's path without a trailing slash; empty if `url` is NULL. */
struct slice url_path(const char *url);

#endif
