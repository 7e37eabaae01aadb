/* commit.c: the value for test programs, so that a new commit does not link them all again. The
 * programs and libmuster override it with the source that commit.cmake generates. */
#include "proto/base/commit.h"

__attribute__((weak)) const char build_commit[] = "unknown";
