/* rights.c: the queues that a peer's key includes. To the peer, jobs in other queues do not exist:
 * they are reported as gone, left out of lists, and not changed. */
#include "broker/core/inspect/inner.h"

bool owner_takes(uint64_t *owner, const struct access **access, const struct event *e)
{
    uint64_t who = e->access ? e->access->owner : 0;
    if (*owner && *owner != who)
        return false;
    *owner = who;
    *access = e->access;
    return true;
}

bool access_reaches(const struct core *core, const struct access *access, const struct job *job)
{
    return access_covers(access, lane_at(core, job->head.lane)->queue->name);
}

const struct access *access_for_store(struct core *core, const struct access *access)
{
    if (access_is_whole(access))
        return NULL;
    struct batch *b = core_batch(core);
    struct access *copy = batch_alloc(b, sizeof *copy);
    struct slice *patterns = batch_alloc(b, access->count * sizeof *patterns);
    if (!copy || !patterns) {
        core_fail(core, "out of memory for a request");
        return &access_none;
    }
    for (uint32_t i = 0; i < access->count; i++)
        patterns[i] = core_keep(core, access->patterns[i]);
    *copy = (struct access){.patterns = patterns, .count = access->count};
    return copy;
}
