/* fuzz.c: libFuzzer's entry point, and what all fuzzers share. */
#include "tests/fuzz/fuzz.h"

#include <ftw.h>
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

struct slice fuzz_read_until(struct slice *input, char separator)
{
    const uint8_t *end = input->len ? memchr(input->data, separator, input->len) : NULL;
    struct slice line = slice_of(input->data, end ? (size_t)(end - input->data) : input->len);
    slice_skip(input, line.len + (end != NULL));
    return line;
}

struct slice fuzz_read_line(struct slice *input)
{
    return fuzz_read_until(input, '\n');
}

uint8_t fuzz_read_byte(struct slice *input)
{
    uint8_t byte = input->len ? *input->data : 0;
    slice_skip(input, input->len > 0);
    return byte;
}

const char *fuzz_write_memfd(struct slice content)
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

static int remove_entry(const char *path, const struct stat *status, int type, struct FTW *place)
{
    (void)status;
    (void)type;
    (void)place;
    return remove(path);
}

static void remove_temp_folder(void)
{
    (void)nftw(fuzz_temp_folder(), remove_entry, 1, FTW_DEPTH | FTW_PHYS);
}

const char *fuzz_temp_folder(void)
{
    static char pattern[] = "/tmp/muster-fuzz-XXXXXX", *folder;
    if (!folder)
        CHECK((folder = mkdtemp(pattern)) && atexit(remove_temp_folder) == 0);
    return folder;
}

const char *fuzz_unlinked_temp_path(const char *name)
{
    static char path[64];
    snprintf(path, sizeof path, "%s/%s", fuzz_temp_folder(), name);
    (void)unlink(path);
    return path;
}
