/* log_part.h: a broker's answer to LOG: part of an attempt's log. */
#ifndef CLIENT_LIB_LOG_PART_H
#define CLIENT_LIB_LOG_PART_H

#include "proto/base/slice.h"
#include "proto/model/job_state.h"

struct log_part {
    enum job_state state; /* the job's state; JOB_STATE_COUNT if the answer is not valid */
    uint32_t attempt;     /* 0 if the attempt does not exist */
    struct slice outcome; /* empty while the attempt is running */
    uint64_t offset;      /* position of the first byte within the whole log */
    struct slice log;
};

/* Parses the body of a reply to LOG. The result borrows from the body. */
struct log_part log_part_parse(struct slice body);

#endif
