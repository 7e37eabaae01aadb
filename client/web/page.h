/* page.h: serves the web page, client/web/page/, which is part of the program. */
#ifndef CLIENT_WEB_PAGE_H
#define CLIENT_WEB_PAGE_H

#include "client/web/routes.h"

/* Returns the route that serves this path; NULL if it is not part of the page. */
const struct api_route *page_find_route(const char *path);

#endif
