/* commit.c: a fixed build_commit for test programs, so that they are not all linked again after
 * each commit. The programs and libmuster override it with the source that commit.cmake
 * generates. */
#include "proto/base/commit.h"

__attribute__((weak)) const char build_commit[] = "unknown";
