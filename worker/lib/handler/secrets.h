/* secrets.h: masks muster's own tokens and keys in what a job leaves behind, which every reader of
 * its queue can see. Only muster-worker turns this on. In a C program, a handler's results are
 * stored as they are. */
#ifndef WORKER_LIB_HANDLER_SECRETS_H
#define WORKER_LIB_HANDLER_SECRETS_H

#include "proto/base/slice.h"
#include "proto/model/api_token.h"

/* When a stream grows, mask it again from this many bytes before its old end. */
#define SECRETS_OVERLAP_BYTES TOKEN_TEXT_BYTES

/* From now on, masks everything that has the form of an API token. Call this and secrets_add()
 * before there is another thread. */
void secrets_enable(void);
/* Also masks this text, which is copied. One of fewer than 16 bytes is ignored, since it could be
 * an ordinary word. */
void secrets_add(struct slice secret);
/* Overwrites secrets with asterisks, even if their end is missing. The length stays, so JSON,
 * msgpack and positions in a log remain valid. */
void secrets_mask(void *data, size_t len);
/* Masks only the strings of a msgpack value, because its small numbers look like digits. */
void secrets_mask_value(void *value, size_t len);

#endif
