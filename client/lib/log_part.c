/* log_part.c: reads the map in the answer to LOG. */
#include "client/lib/log_part.h"

#include "client/lib/reply_fields.h"

struct log_part log_part_parse(struct slice body)
{
    struct wire_token log = field_wire_token(body, "log");
    return (struct log_part){.state = field_job_state(body),
                             .attempt = (uint32_t)field_number(body, "attempt"),
                             .outcome = field_text(body, "outcome"),
                             .offset = field_number(body, "offset"),
                             .log = log.kind == WIRE_BIN ? log.bytes : SLICE_EMPTY};
}
