/* params.c: parses values in paths and query strings. */
#include "client/web/http/params.h"

#include <inttypes.h>
#include <stdlib.h>

#include "client/lib/limits.h"
#include "client/web/http/problem.h"
#include "proto/base/text/text.h"
#include "proto/base/text/words.h"
#include "proto/model/access.h"
#include "proto/model/job_state.h"
#include "proto/settings/setting_table.h"

#define DIGITS_MAX 19

static bool answer_invalid_param(struct request *r, const char *what, const char *text,
                                 const char *rule)
{
    answer_problem(r, MUSTER_EINVAL, "%s must be %s, not \"%.200s\"", what, rule, text);
    return false;
}

bool param_parse_job_id(struct request *r, const char *what, const char *text, uint64_t *ret)
{
    return !muster_id_parse(text, ret) ||
           answer_invalid_param(r, what, text, "a job ID (13 letters and digits)");
}

/* An ID of 0 becomes 1, since 0 would make the broker list the oldest jobs first. */
bool param_parse_before(struct request *r, uint64_t *ret)
{
    const char *text = http_param(r, "before");
    if (!text)
        return true;
    bool valid = param_parse_job_id(r, "before", text, ret);
    if (*ret == 0)
        *ret = 1;
    return valid;
}

bool param_parse_path_id(struct request *r, uint64_t *ret)
{
    return param_parse_job_id(r, "the ID in the path", r->name, ret);
}

bool param_check_path_name(struct request *r, const char *what)
{
    return name_valid(slice_str(r->name)) || answer_invalid_param(r, what, r->name, NAME_RULE);
}

bool param_number(struct request *r, const char *name, uint64_t least, uint64_t most, uint64_t *ret)
{
    const char *text = http_param(r, name);
    if (!text)
        return true;
    size_t len = strlen(text);
    bool digits = len && len <= DIGITS_MAX && strspn(text, "0123456789") == len;
    uint64_t value = digits ? strtoull(text, NULL, 10) : 0;
    if (digits && value >= least && value <= most) {
        *ret = value;
        return true;
    }
    answer_problem(r, MUSTER_EINVAL,
                   "%s must be a number from %" PRIu64 " to %" PRIu64 ", not \"%.100s\"", name,
                   least, most, text);
    return false;
}

bool param_flag(struct request *r, const char *name, bool *ret)
{
    const char *text = http_param(r, name);
    if (!text)
        return true;
    if (switch_read(slice_str(text), ret))
        return true;
    *ret = strcmp(text, "1") == 0;
    return *ret || strcmp(text, "0") == 0 || answer_invalid_param(r, name, text, "true or false");
}

bool param_duration(struct request *r, const char *name, uint64_t most_ms, uint64_t *ret_ms)
{
    const char *text = http_param(r, name);
    char most[DURATION_TEXT_BYTES];
    if (!text || (!duration_parse(text, ret_ms) && *ret_ms <= most_ms))
        return true;
    duration_format(most_ms, most);
    answer_problem(r, MUSTER_EINVAL,
                   "%s must be a duration such as 10s (at most %s), not \"%.100s\"", name, most,
                   text);
    return false;
}

bool param_time(struct request *r, const char *name, uint64_t *ret_unix_ms)
{
    const char *text = http_param(r, name);
    return !text || !time_parse(text, ret_unix_ms) ||
           answer_invalid_param(r, name, text, "a time such as 2026-11-22T09:15:00Z");
}

bool param_name(struct request *r, const char *name, const char **ret)
{
    *ret = http_param(r, name);
    return !*ret || name_valid(slice_str(*ret)) || answer_invalid_param(r, name, *ret, NAME_RULE);
}

bool param_batch_pattern(struct request *r, const char *name, const char **ret)
{
    *ret = http_param(r, name);
    return !*ret || (**ret && access_pattern_valid(slice_str(*ret))) ||
           answer_invalid_param(r, name, *ret, NAME_RULE ", optionally followed by *");
}

bool param_parse_key_string(struct request *r, const char *name, const char **ret)
{
    *ret = http_param(r, name);
    const char *fault = *ret ? group_key_why_invalid(*ret) : NULL;
    if (fault)
        answer_problem(r, MUSTER_EINVAL, "%s: %s", name, fault);
    return !fault;
}

bool param_failing_flag(struct request *r, uint32_t *ret)
{
    bool failing = false;
    bool valid = param_flag(r, "failing", &failing);
    *ret = failing ? 1 : 0;
    return valid;
}

bool param_job_filter(struct request *r, struct muster_filter *ret)
{
    enum job_state state;
    ret->state = http_param(r, "state");
    if (ret->state && job_state_parse(slice_str(ret->state), &state))
        return answer_invalid_param(r, "state", ret->state,
                                    "scheduled, ready, running, completed, cancelled, expired or "
                                    "parked (failed permanently)");
    return param_name(r, "queue", &ret->queue) && param_name(r, "kind", &ret->kind);
}
