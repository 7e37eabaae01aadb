/* json_scan.h: finds keys and values in JSON text that a parser would refuse: it may be truncated,
 * deeply nested, or surrounded by other text. */
#ifndef PROTO_JSON_JSON_SCAN_H
#define PROTO_JSON_JSON_SCAN_H

#include "proto/base/slice.h"

/* Finds the next key at any depth, and advances `text` to the start of its value. The key keeps its
 * quotes and escapes. Returns false if there is none. */
bool json_scan_key(struct slice *text, struct slice *ret_key);
/* Consumes the value at the start of `text`. A truncated value reaches to the end of the text. */
struct slice json_scan_value(struct slice *text);
/* Whether an object or an array starts on the first line of `text`, after any indentation. The
 * brackets of log lines, such as "[INFO]" and "[1/5]", do not count. */
bool json_scan_starts_container(struct slice text);

#endif
