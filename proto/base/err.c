/* err.c: names and texts of the error numbers, from err.def. */
#include "proto/base/err.h"

/* The code as on the wire and in JSON; a static string. */
const char *err_code(int error)
{
    switch (error) {
    case MUSTER_OK:
        return "ok";
#define ERR(symbol, number, code, text)                                                            \
    case MUSTER_##symbol:                                                                          \
        return code;
#include "proto/base/err.def"
    default:
        return "unknown";
    }
}

/* A sentence for people; a static string. */
const char *err_text(int error)
{
    switch (error) {
    case MUSTER_OK:
        return "done";
#define ERR(symbol, number, code, text)                                                            \
    case MUSTER_##symbol:                                                                          \
        return text;
#include "proto/base/err.def"
    default:
        return "unknown error";
    }
}

int err_parse(struct slice code)
{
#define ERR(symbol, number, name, text)                                                            \
    if (slice_is(code, name))                                                                      \
        return MUSTER_##symbol;
#include "proto/base/err.def"
    return MUSTER_EINVAL;
}
