/* query.h: parses the path and parameters in a request's first line. */
#ifndef CLIENT_WEB_HTTP_QUERY_H
#define CLIENT_WEB_HTTP_QUERY_H

#include "client/web/http/http.h"

/* Splits and decodes the text in place, and sets the request's `path` (not decoded) and `params`.
 * MUSTER_EINVAL: a % without two digits, a NUL, or too many parameters. */
int query_parse_path_and_params(char *text, struct request *r) MUSTER_MUSTCHECK;
/* Decodes %XX in place, and + as a space if `plus` is set. MUSTER_EINVAL as above. */
int query_percent_decode(char *text, bool plus) MUSTER_MUSTCHECK;
/* If `text` is an absolute URL, splits it in place: sets *ret_host, and returns the path with its
 * parameters. Returns any other text as it is. */
char *query_split_host(char *text, const char **ret_host);

#endif
