/* replay.c: stands in for libFuzzer's main(): gives each file that is named to the fuzzer. */
#include <stdio.h>
#include <sys/stat.h>

#include "tests/fuzz/fuzz.h"

/* The copy has exactly the file's size, so that the sanitizer sees a read past its end. */
static bool replay_file(const char *path)
{
    FILE *file = fopen(path, "rbe");
    if (!file)
        return false;
    struct stat status;
    CHECK(fstat(fileno(file), &status) == 0);
    size_t size = (size_t)status.st_size;
    uint8_t *data = malloc(size);
    bool whole = data && fread(data, 1, size, file) == size;
    fclose(file);
    if (whole)
        LLVMFuzzerTestOneInput(data, size);
    free(data);
    return whole;
}

int main(int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        fprintf(stderr, "Running: %s\n", argv[i]);
        if (!replay_file(argv[i])) {
            fprintf(stderr, "cannot read %s; usage: %s FILE...\n", argv[i], argv[0]);
            return 2;
        }
    }
    return 0;
}
