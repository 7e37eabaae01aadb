/* wire_read.h: checks and reads one msgpack value, such as a body, args or a result. */
#ifndef PROTO_BASE_WIRE_READ_H
#define PROTO_BASE_WIRE_READ_H

#include "proto/base/err.h"
#include "proto/base/slice.h"

/* Returns 0 if `bytes` are exactly one valid msgpack value, nested at most 32 levels deep and
 * without ext types; otherwise MUSTER_EPROTO. */
int wire_value_check(struct slice bytes) MUSTER_MUSTCHECK;
/* Like wire_value_check(), for a reply body, which contains such values a few levels deeper. */
int wire_reply_body_check(struct slice bytes) MUSTER_MUSTCHECK;

/* A pull reader for untrusted msgpack. Every call checks how much is left. */
enum wire_kind {
    WIRE_NIL,
    WIRE_BOOL,
    WIRE_UINT,
    WIRE_INT,
    WIRE_FLOAT,
    WIRE_STR,
    WIRE_BIN,
    WIRE_ARRAY,
    WIRE_MAP
};

struct wire_token {
    enum wire_kind kind;
    union {
        bool boolean;
        uint64_t uint; /* WIRE_UINT: not negative */
        int64_t sint;  /* WIRE_INT: negative */
        double real;
        struct slice bytes; /* STR, BIN */
        uint32_t count;     /* ARRAY: entries that follow; MAP: pairs */
    };
};

struct wire_reader {
    struct slice left;
};

/* Returns 0, or MUSTER_EPROTO at the end and for anything malformed. The entries of containers are
 * returned by the following calls. */
int wire_read(struct wire_reader *r, struct wire_token *ret) MUSTER_MUSTCHECK;
/* Skips one whole value or reply body, and returns its bytes; `ret_bytes` may be NULL. */
int wire_skip(struct wire_reader *r, struct slice *ret_bytes) MUSTER_MUSTCHECK;

#endif
