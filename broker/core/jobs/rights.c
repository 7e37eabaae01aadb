/* rights.c: the queues that a peer's key includes. To the peer, jobs in other queues do not exist:
 * they are reported as gone, left out of lists, and not changed. */
#include "broker/core/state.h"

static bool is_among(const struct event *e, uint64_t owner)
{
    uint32_t from = 0, to = e->revoke.count; /* they are sorted */
    while (from < to) {
        uint32_t middle = from + (to - from) / 2;
        if (e->revoke.owners[middle] == owner)
            return true;
        if (e->revoke.owners[middle] < owner)
            from = middle + 1;
        else
            to = middle;
    }
    return false;
}

static void revoke_clients(struct core *core, const struct event *e)
{
    LIST_FOREACH (it, &core->clients) {
        struct client *c = CONTAINER_OF(it, struct client, link);
        if (!is_among(e, c->owner))
            continue;
        if (c->route) {
            idmap_remove(&core->clients_by_route, c->route);
            waiters_forget(core, c->route);
            logs_forget(core, c->route);
        }
        c->route = 0;
        c->access = &access_none;
    }
}

/* Jobs stay with these sessions until their lease ends, since they may come back with new
 * rights. */
static void revoke_sessions(struct core *core, const struct event *e, struct list *sessions)
{
    LIST_FOREACH (it, sessions) {
        struct session *s = CONTAINER_OF(it, struct session, link);
        if (!is_among(e, s->owner))
            continue;
        session_unroute(core, s);
        session_refresh(core, s);
        s->access = &access_none;
    }
}

void core_on_revoke(struct core *core, const struct event *e)
{
    revoke_clients(core, e);
    schedules_tell_again(core);
    revoke_sessions(core, e, &core->sessions);
    revoke_sessions(core, e, &core->lapsed);
}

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

bool request_reaches(const struct core *core, const struct request *r, struct slice queue)
{
    if (r->whole)
        return true;
    const struct client *c = client_on(core, r->route);
    return c && access_covers(c->access, queue);
}

static bool reaches_view(const struct core *core, const struct request *r,
                         const struct job_view *view)
{
    const struct lane *lane = lane_at(core, view->head.lane);
    return request_reaches(core, r, view->queue.len || !lane ? view->queue : lane->queue->name);
}

/* For an ID that was used but does not exist, the store says "gone". Any other answer would reveal
 * that there is such a job. */
void views_hide(const struct core *core, const struct request *r, struct job_view *views,
                uint32_t count)
{
    for (uint32_t i = 0; i < count && !r->whole; i++)
        if (views[i].error == 0 && !reaches_view(core, r, &views[i]))
            views[i] = (struct job_view){.id = views[i].id, .error = MUSTER_EGONE};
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
