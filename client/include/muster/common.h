/* muster/common.h: what both sides of the library share: IDs, time, the library's version.
 *
 * Conventions of all headers: times are in milliseconds; strings are UTF-8 and end with NUL; bytes
 * have a length. Arguments are borrowed for the duration of the call, except callbacks and their
 * `user`. Outputs are named ret_... and come last, except for texts, which are optional (NULL, 0).
 * Handles are numbers that look like pointers, so a destroyed one is recognized and never
 * dereferenced. They belong to the process that created them; in a child after fork(), they give
 * MUSTER_ESTATE. */
#ifndef MUSTER_COMMON_H
#define MUSTER_COMMON_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <muster/error.h>

#ifdef __cplusplus
extern "C" {
#endif

#define MUSTER_FOREVER       UINT64_MAX /* as a timeout */
#define MUSTER_ID_TEXT_BYTES 14         /* 13 characters and NUL */

/* The library's version, such as "0.2.0". A static string; any thread. */
MUSTER_API const char *muster_version(void);

/* Job IDs are 64-bit numbers that sort by time. People see 13 characters. These functions work in
 * any thread. */

/* Writes the 13 characters and NUL. Does nothing if `out` is NULL. */
MUSTER_API void muster_id_format(uint64_t id, char out[MUSTER_ID_TEXT_BYTES]);
/* Reads 13 characters in upper or lower case. Returns MUSTER_EINVAL if they are not an ID, or if an
 * argument is NULL; *ret_id is then unchanged. */
MUSTER_API int muster_id_parse(const char *text, uint64_t *ret_id);

#ifdef __cplusplus
}
#endif

#endif
