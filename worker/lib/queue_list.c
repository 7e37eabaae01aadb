/* queue_list.c: finds and adds the queues of a worker. Lists are short and rarely change, so the
 * search is linear. */
#include "worker/lib/queue_list.h"

uint32_t queue_list_index_of(const struct queue_list *l, struct slice name)
{
    uint32_t at = 0;

    while (at < l->count && !slice_eq(l->names[at], name))
        at++;
    return at;
}

bool queue_list_put(struct queue_list *l, struct slice name, uint32_t slots)
{
    uint32_t at = queue_list_index_of(l, name);

    if (at == QUEUES_PER_WORKER)
        return false;
    if (at == l->count) {
        l->names[l->count++] = name;
        l->weights[at] = 1;
    }
    l->slots[at] = slots;
    return true;
}

bool queue_list_merge(struct queue_list *l, const struct queue_list *more)
{
    bool fits = true;

    for (uint32_t i = 0; fits && i < more->count; i++)
        fits = queue_list_put(l, more->names[i], more->slots[i]);
    return fits;
}

uint32_t queue_list_total_slots(const struct queue_list *l, uint32_t shared)
{
    uint32_t own = 0;
    bool shares = false;

    for (uint32_t i = 0; i < l->count; i++) {
        own += l->slots[i];
        shares = shares || !l->slots[i];
    }
    return shares ? own + shared : own;
}
