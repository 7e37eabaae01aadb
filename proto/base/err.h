/* err.h: the error numbers of err.def. Functions return 0 or one of these. */
#ifndef PROTO_BASE_ERR_H
#define PROTO_BASE_ERR_H

#include "proto/base/slice.h"

/* The public header muster/error.h has the same names. A file that includes both gets them once. */
#ifndef MUSTER_ERRORS_DEFINED
#define MUSTER_ERRORS_DEFINED
enum {
    MUSTER_OK = 0,
#define ERR(symbol, number, code, text) MUSTER_##symbol = -(number),
#include "proto/base/err.def"
};
#endif

#define MUSTER_MUSTCHECK __attribute__((warn_unused_result))

const char *err_code(int error); /* "not_found"; "ok" for 0, "unknown" for an unknown one */
const char *err_text(int error);
/* The number of a code from a broker; MUSTER_EINVAL if it is unknown. */
int err_parse(struct slice code);

#endif
