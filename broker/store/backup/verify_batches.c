/* verify_batches.c: checks batches of jobs, and their results. */
#include "broker/store/backup/verify.h"
#include "broker/store/flow/flow.h"

int verify_batch(struct verify *v, struct slice key, struct slice value)
{
    struct dec d;
    struct job_batch b;
    bool good = frame_open(TABLE_BATCH, key, value, &d) && job_batch_decode(&d, &b);
    return good ? 0 : verify_damaged(v, TABLE_BATCH, key);
}

int verify_unfinished(struct verify *v, struct slice key, struct slice value)
{
    struct dec d;
    bool good = key.len == 8 && frame_open(TABLE_UNFINISHED, key, value, &d);
    return good ? 0 : verify_damaged(v, TABLE_UNFINISHED, key);
}

int verify_result(struct verify *v, struct slice key, struct slice value)
{
    struct dec d;
    struct kept_result r;
    bool good = frame_open(TABLE_RESULT, key, value, &d) && result_decode(&d, key, &r);
    return good ? 0 : verify_damaged(v, TABLE_RESULT, key);
}
