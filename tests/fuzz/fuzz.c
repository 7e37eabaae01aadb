/* fuzz.c: libFuzzer's entry point, and what all fuzzers share. */
#include "tests/fuzz/fuzz.h"

#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    fuzz(slice_of(data, size));
    return 0;
}

void fuzz_fail(const char *file, int line, const char *condition)
{
    fprintf(stderr, "%s:%d: check failed: %s\n", file, line, condition);
    abort();
}

struct slice fuzz_take_line(struct slice *input)
{
    const uint8_t *end = input->len ? memchr(input->data, '\n', input->len) : NULL;
    struct slice line = slice_of(input->data, end ? (size_t)(end - input->data) : input->len);
    slice_skip(input, line.len + (end != NULL));
    return line;
}

const char *fuzz_file(struct slice content)
{
    static int fd = -1;
    static char path[32];
    if (fd < 0) {
        fd = memfd_create("fuzz", MFD_CLOEXEC);
        CHECK(fchmod(fd, 0600) == 0); /* secrets that others can read are refused */
        snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    }
    CHECK(ftruncate(fd, (off_t)content.len) == 0);
    CHECK(content.len == 0 || pwrite(fd, content.data, content.len, 0) == (ssize_t)content.len);
    return path;
}
