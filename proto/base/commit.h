/* commit.h: the commit that a program was built from. */
#ifndef PROTO_BASE_COMMIT_H
#define PROTO_BASE_COMMIT_H

/* The first seven digits of the commit's hash, or "unknown". */
extern const char build_commit[];

#endif
