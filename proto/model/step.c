/* step.c: names of steps, and of their types and states. */
#include "proto/model/step.h"

#include <inttypes.h>
#include <stdio.h>

#include "proto/base/text/text.h"
#include "proto/base/text/words.h"

const char *const step_type_names[STEP_TYPE_COUNT] = {
    [STEP_RUN] = "run", [STEP_SLEEP] = "sleep", [STEP_WAIT] = "wait", [STEP_CALL] = "call"};

const char *const step_state_names[STEP_STATE_COUNT] = {[STEP_OPEN] = "open",
                                                        [STEP_DONE] = "done",
                                                        [STEP_FAILED] = "failed",
                                                        [STEP_TIMEOUT] = "timeout"};

void step_format_run_and_number(uint32_t run, uint32_t number, char out[STEP_ORIGIN_BYTES])
{
    (void)snprintf(out, STEP_ORIGIN_BYTES, "%" PRIu32 ".%" PRIu32, run, number);
}

bool step_name_valid(struct slice name)
{
    if (name.len == 0 || name.len > STEP_NAME_MAX_BYTES)
        return false;
    for (; name.len > 0; slice_skip(&name, 1))
        if (control_char_length(name) > 0)
            return false;
    return true;
}

bool step_signals_valid(struct slice signals)
{
    unsigned count = 0;
    for (struct slice name; line_take(&signals, &name); count++)
        if (!step_name_valid(name))
            return false;
    return count > 0 && count <= STEP_SIGNALS_MAX;
}

bool step_signals_include(struct slice signals, struct slice name)
{
    for (struct slice one; line_take(&signals, &one);)
        if (slice_eq(one, name))
            return true;
    return false;
}
