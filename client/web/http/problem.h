/* problem.h: errors as application/problem+json (RFC 9457): "status", "title" and "detail" for
 * people, and muster's own "code" for programs. */
#ifndef CLIENT_WEB_HTTP_PROBLEM_H
#define CLIENT_WEB_HTTP_PROBLEM_H

#include "client/web/http/http.h"

/* Answers with an error of err.def. `format` adds details, or is "". */
void answer_problem(struct request *r, int error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Like answer_problem(), but with any status and code, for errors that exist only in HTTP or need
 * another status. */
void answer_problem_with_status(struct request *r, unsigned status, const char *code,
                                const char *format, ...) __attribute__((format(printf, 4, 5)));
/* The HTTP status of an error. */
unsigned problem_status(int error);
/* Like err_text(), but with clearer texts for HTTP clients where needed, as when this server is
 * stopping. */
const char *problem_text(int error);

#endif
