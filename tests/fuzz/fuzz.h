/* fuzz.h: what a fuzzer defines, and what all fuzzers share. */
#ifndef TESTS_FUZZ_FUZZ_H
#define TESTS_FUZZ_FUZZ_H

#include "proto/base/slice.h"

#define FUZZ_NOW_MS    UINT64_C(1800000000000) /* in January 2027; fuzzers read no clock */
#define FUZZ_NO_FOLDER "/nonexistent"          /* as the folder of time zones, it leaves only UTC */

/* Each fuzzer defines this. It must free what it allocates, and depend on nothing but its input. */
void fuzz(struct slice input);

/* Aborts unless the condition holds, so that the fuzzer reports the input. */
#define CHECK(condition) ((condition) ? (void)0 : fuzz_fail(__FILE__, __LINE__, #condition))
_Noreturn void fuzz_fail(const char *file, int line, const char *condition);

/* Removes the first line from the input, and returns it without its line feed. */
struct slice fuzz_read_line(struct slice *input);
/* Returns the path of a file in memory with this content, valid until the next call. */
const char *fuzz_write_memfd(struct slice content);

/* Removes the first byte, and returns it; 0 if there is none. */
uint8_t fuzz_read_byte(struct slice *input);
/* Like fuzz_read_line(), with another separator. */
struct slice fuzz_read_until(struct slice *input, char separator);
/* A temporary folder, which is removed when the program exits. */
const char *fuzz_temp_folder(void);
/* Deletes the file `name` in that folder, if any. Returns its path, valid until the next call. */
const char *fuzz_unlinked_temp_path(const char *name);

/* Called by libFuzzer, or by replay.c. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#endif
