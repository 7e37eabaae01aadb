/* model_peers.c: the names of steps and batches. */
#include "tests/sim/model/model_peers.h"

#include "proto/model/step.h"

const char *const step_names[STEP_NAMES] = {"s0", "s1", "s2", "s3",
                                            "n4", "n5", "n6", STEP_KEYS_NAME};
char batch_names[JOB_BATCHES][BATCH_NAME_BYTES];

unsigned step_name_index(struct slice name)
{
    return slice_is(name, STEP_KEYS_NAME) ? KEYS_STEP : name.data[1] - (unsigned)'0';
}

int batch_name_index(struct slice name)
{
    if (name.len == strlen("b00"))
        return (name.data[1] - '0') * 10 + name.data[2] - '0';
    for (int n = 0; name.len && n < JOB_BATCHES; n++)
        if (slice_is(name, batch_names[n]))
            return n;
    return NO_NAME;
}
