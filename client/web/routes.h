/* routes.h: the table of API routes. */
#ifndef CLIENT_WEB_ROUTES_H
#define CLIENT_WEB_ROUTES_H

#include "client/web/auth/access.h"
#include "client/web/http/http.h"

enum route_body { ROUTE_NONE, ROUTE_JSON, ROUTE_UPLOAD };

struct api_route {
    const char *method, *path;
    enum right right;
    enum route_body body;
    const char *params; /* NULL: any */
    void (*handle)(struct request *r);
};

extern const struct api_route routes[];
extern const size_t route_count;
/* Whether the request's route is below this path. */
bool route_begins(const struct request *r, const char *path);
/* Adds a Location header to the answer; `path` is relative to the base path. */
void route_lead(struct request *r, const char *path);

/* For struct http_options: finds the route and checks access, or answers. */
void routes_begin(struct request *r);
void routes_refuse(struct request *r, int error);
void routes_end(struct request *r);

#define ROUTE(symbol, method, path, right, body, params) void web_##symbol(struct request *r);
#include "client/web/routes.def"

#endif
