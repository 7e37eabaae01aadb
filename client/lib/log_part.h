/* log_part.h: a broker's answer to LOG: part of an attempt's log. */
#ifndef CLIENT_LIB_LOG_PART_H
#define CLIENT_LIB_LOG_PART_H

#include "proto/base/slice.h"
#include "proto/model/job_state.h"

struct log_part {
    enum job_state state; /* of the job; JOB_STATE_COUNT: the answer is not valid */
    uint32_t attempt;     /* 0: it does not exist */
    struct slice outcome; /* empty: it is running */
    uint64_t offset;      /* position of the first byte within the whole log */
    struct slice log;
};

struct log_part log_part_parse(struct slice body);

#endif
