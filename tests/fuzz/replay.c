/* replay.c: stands in for libFuzzer's main(), and gives the fuzzer each input from stdin. An input
 * follows its size, which is a native uint32_t. */
#include <stdio.h>

#include "tests/fuzz/fuzz.h"

int main(void)
{
    uint32_t size;
    for (size_t number = 0; fread(&size, sizeof size, 1, stdin) == 1; number++) {
        /* The copy has exactly the input's size, so that the sanitizer sees a read past its end. */
        uint8_t *data = malloc(size);
        CHECK(data && fread(data, 1, size, stdin) == size);
        fprintf(stderr, "Running: %zu\n", number);
        LLVMFuzzerTestOneInput(data, size);
        free(data);
    }
    return 0;
}
