/* revoke_keys.c: when keys are removed or changed, disconnects their sessions, which then have to
 * send HELLO again. */
#include "broker/core/hooks.h"
#include "broker/core/requests/inner.h"

static bool is_key_revoked(const struct event *e, uint64_t owner)
{
    uint32_t from = 0, to = e->revoke.count; /* the owners are sorted */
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

static void disconnect_revoked_clients(struct core *core, const struct event *e)
{
    LIST_FOREACH (it, &core->clients) {
        struct client *c = CONTAINER_OF(it, struct client, link);
        if (!is_key_revoked(e, c->owner))
            continue;
        if (c->route) {
            idmap_remove(&core->clients_by_route, c->route);
            waiters_forget(core, c->route);
            logs_drop_client_questions(core, c->route);
        }
        c->route = 0;
        c->access = &access_none;
    }
}

/* Jobs stay with these worker sessions until their leases end, since the workers may come back with
 * new rights. */
static void disconnect_revoked_workers(struct core *core, const struct event *e,
                                       struct list *sessions)
{
    LIST_FOREACH (it, sessions) {
        struct session *s = CONTAINER_OF(it, struct session, link);
        if (!is_key_revoked(e, s->owner))
            continue;
        session_unroute(core, s);
        session_refresh(core, s);
        s->access = &access_none;
    }
}

void core_on_revoke(struct core *core, const struct event *e)
{
    disconnect_revoked_clients(core, e);
    schedules_tell_again(core);
    disconnect_revoked_workers(core, e, &core->sessions);
    disconnect_revoked_workers(core, e, &core->lapsed);
}
