/* job_id.c: job IDs as people see them. 13 digits of 5 bits have 65 bits, so the first digit is at
 * most `f`. */
#include "proto/base/err.h"
#include "proto/base/text/text.h"

static const char digits[] = "0123456789abcdefghjkmnpqrstvwxyz";

void job_id_format(uint64_t id, char out[JOB_ID_TEXT_BYTES])
{
    for (size_t i = JOB_ID_TEXT_BYTES - 1; i-- > 0; id >>= 5)
        out[i] = digits[id & 31];
    out[JOB_ID_TEXT_BYTES - 1] = '\0';
}

/* 0 to 31, or 32 if it is not a digit. */
static unsigned digit_value(char c)
{
    if (c >= 'A' && c <= 'Z')
        c = (char)(c - 'A' + 'a');
    if (c == 'o')
        c = '0';
    else if (c == 'i' || c == 'l')
        c = '1';
    const char *at = c ? strchr(digits, c) : NULL;
    return at ? (unsigned)(at - digits) : 32;
}

/* Accepts exactly 13 digits whose value fits into 64 bits; otherwise returns MUSTER_EINVAL. */
int job_id_parse(const char *text, uint64_t *ret_id)
{
    uint64_t id = 0;
    size_t i = 0;
    for (; text[i] && i < JOB_ID_TEXT_BYTES - 1; i++) {
        unsigned value = digit_value(text[i]);
        if (value > 31 || id >> 59)
            return MUSTER_EINVAL;
        id = id << 5 | value;
    }
    if (i != JOB_ID_TEXT_BYTES - 1 || text[i])
        return MUSTER_EINVAL;
    *ret_id = id;
    return 0;
}

/* 42 bits for the milliseconds, 14 for jobs of the same millisecond, and 8 for the shard */
#define BELOW_TIME 22

uint64_t job_id_time(uint64_t id)
{
    return id >> BELOW_TIME;
}

uint64_t job_id_at(uint64_t unix_ms)
{
    return unix_ms <= UINT64_MAX >> BELOW_TIME ? unix_ms << BELOW_TIME : UINT64_MAX;
}
