/* expiry.h: the rule that a job must be due before it expires. */
#ifndef PROTO_MODEL_EXPIRY_H
#define PROTO_MODEL_EXPIRY_H

#include <stdint.h>

#include "proto/base/err.h"

#define EXPIRY_WHY_SIZE 200

/* Both times count from the job's creation, and an `expires_in_ms` of 0 means never. Returns
 * MUSTER_EINVAL if the job could never start, with a sentence that gives both times. `due_option`
 * names what makes the job wait, such as "delay". */
int expiry_check(uint64_t expires_in_ms, uint64_t due_in_ms, const char *due_option,
                 char why[EXPIRY_WHY_SIZE]) MUSTER_MUSTCHECK;

#endif
