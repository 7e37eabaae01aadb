/* api_token.h: the form of a token for muster web: a prefix, and a secret in hex digits. */
#ifndef PROTO_MODEL_API_TOKEN_H
#define PROTO_MODEL_API_TOKEN_H

#define TOKEN_PREFIX     "muster_" /* so that people and secret scanners recognize tokens */
#define TOKEN_DIGITS     64u
#define TOKEN_TEXT_BYTES (sizeof TOKEN_PREFIX + TOKEN_DIGITS) /* with NUL */

#endif
