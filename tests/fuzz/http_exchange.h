/* http_exchange.h: one HTTP request without a connection. It stands in for client/web/http/http.c,
 * which is libmicrohttpd's part, and checks each answer. */
#ifndef TESTS_FUZZ_HTTP_EXCHANGE_H
#define TESTS_FUZZ_HTTP_EXCHANGE_H

#include "client/web/http/http.h"

#define EXCHANGE_HEADERS 16

struct exchange {
    struct request request;
    const char *headers[EXCHANGE_HEADERS]; /* "Name: value"; NULL after the last one */
    const char *host;                      /* named in the address; or NULL */
    unsigned status;                       /* 0: not answered yet */
    http_fill_fn *fill;                    /* of a stream */
};

#endif
