/* json_mistake.h: what can be wrong with JSON text, and how to tell a user. Only for json*.c. */
#ifndef PROTO_JSON_JSON_MISTAKE_H
#define PROTO_JSON_JSON_MISTAKE_H

#include "proto/base/slice.h"

enum json_mistake {
    JSON_NO_MISTAKE,
    JSON_EXPECTED_VALUE,
    JSON_EXPECTED_KEY,
    JSON_EXPECTED_COLON,
    JSON_EXPECTED_ARRAY_END,
    JSON_EXPECTED_OBJECT_END,
    JSON_EXPECTED_STRING_END,
    JSON_EXPECTED_TEXT_END,
    JSON_BAD_ESCAPE,
    JSON_LONE_SURROGATE,
    JSON_BAD_NUMBER,
    JSON_INTEGER_OVERFLOW,
    JSON_FLOAT_OVERFLOW,
    JSON_NUL_IN_KEY,
    JSON_DUPLICATE_KEY,
    JSON_TOO_DEEP
};

/* Writes "line L, column C: " and what is wrong `at` bytes into the text. */
void json_mistake_describe(enum json_mistake mistake, struct slice text, size_t at, char *why,
                           size_t why_size);

#endif
