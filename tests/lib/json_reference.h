/* json_reference.h: converts JSON to msgpack through a jansson tree, as released versions do.
 * Stored keys are hashes of these bytes, so muster's parser must give the same. */
#ifndef TESTS_LIB_JSON_REFERENCE_H
#define TESTS_LIB_JSON_REFERENCE_H

#include "proto/base/slice.h"

/* Whether json_to_msgpack() and json_to_msgpack_near() give the reference's errors and bytes, in a
 * buffer with room for `max` bytes. */
bool json_agrees_with_reference(struct slice text, size_t max);

#endif
