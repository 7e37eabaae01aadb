/* encoding_detect.h: checks that a file that should be UTF-8 text is not something else. */
#ifndef PROTO_BASE_TEXT_ENCODING_DETECT_H
#define PROTO_BASE_TEXT_ENCODING_DETECT_H

#include "proto/base/slice.h"

/* How many bytes of the beginning encoding_check_and_skip_bom() needs, if there are that many. */
#define ENCODING_CHECK_BYTES 10

/* Removes a byte-order mark from the beginning of *text. Returns NULL if the rest is probably
 * UTF-8, which its reader will check. Otherwise returns what the file is, and what to do, in words
 * that continue "the file is ". */
const char *encoding_check_and_skip_bom(struct slice *text);

#endif
