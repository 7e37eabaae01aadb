/* routes.h: the table of API routes. */
#ifndef CLIENT_WEB_ROUTES_H
#define CLIENT_WEB_ROUTES_H

#include <string.h>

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
static inline bool route_has_prefix(const struct request *r, const char *path)
{
    return strncmp(r->route->path, path, strlen(path)) == 0;
}

/* Called when a request's headers have arrived. Finds the route and checks access and parameters,
 * or answers with an error. */
void routes_on_headers(struct request *r);
/* Calls the route's handler. If the token is limited to some queues, first checks that the path's
 * job or schedule belongs to one of them; if not, answers that it does not exist. */
void routes_handle(struct request *r);
/* Answers a request whose URL or body the HTTP server could not accept. */
void routes_answer_error(struct request *r, int error);
/* Releases what a request holds, once it has ended. */
void routes_on_request_end(struct request *r);

#define ROUTE(symbol, method, path, right, body, params) void web_##symbol(struct request *r);
#include "client/web/routes.def"

#endif
