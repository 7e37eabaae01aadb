/* lmdb_check.h: checks the pages of an LMDB data file before LMDB relies on them.
 *
 * LMDB has no checksums and trusts every number in a page, so a flipped bit could make it crash or
 * overwrite pages in use. Records have their own checksums; this checks the structure around
 * them. */
#ifndef BROKER_STORE_LMDB_LMDB_CHECK_H
#define BROKER_STORE_LMDB_LMDB_CHECK_H

#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"

/* Checks all pages of the file. If those in use exceed `max_bytes`, only checks the two meta pages.
 * A missing or empty file is valid. Returns 0, MUSTER_EDAMAGED, MUSTER_EIO or MUSTER_ENOMEM. */
int lmdb_check(const char *path, uint64_t max_bytes, char *why, size_t why_size) MUSTER_MUSTCHECK;

#endif
