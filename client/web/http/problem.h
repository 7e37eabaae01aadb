/* problem.h: errors as application/problem+json (RFC 9457): "status", "title" and "detail" for
 * people, and muster's own "code" for programs. */
#ifndef CLIENT_WEB_HTTP_PROBLEM_H
#define CLIENT_WEB_HTTP_PROBLEM_H

#include "client/web/http/http.h"

/* Answers with an error of err.def. `format` adds details, or is "". */
void answer_problem(struct request *r, int error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The same for errors that only exist in HTTP, or with another code. */
void answer_problem_as(struct request *r, unsigned status, const char *code, const char *format,
                       ...) __attribute__((format(printf, 4, 5)));
/* The HTTP status of an error. */
unsigned problem_status(int error);
/* Returns the text of an error as err_text() does, but for errors that say little here: it is this
 * server that is stopping, and a broker that is too old or not understood. */
const char *problem_text(int error);

#endif
