/* clients.c: client sessions in memory. */
#include "broker/core/clients/clients.h"

#include <stdlib.h>

#include "broker/core/clients/inner.h"

/* Then it leaves memory. Its row is read again at its next HELLO. */
#define CLIENT_IDLE_MS 3600000u
/* Above this number, those that have been silent for longest leave sooner. */
#define CLIENTS_KEPT_MAX 100000u

struct client *client_find(const struct core *core, const uint8_t id[SESSION_ID_BYTES])
{
    return strmap_get(&core->clients_by_id, slice_of(id, SESSION_ID_BYTES));
}

struct client *client_on(const struct core *core, route_t route)
{
    return idmap_get(&core->clients_by_route, route);
}

struct client *client_new(struct core *core, const uint8_t id[SESSION_ID_BYTES])
{
    struct client *c = calloc(1, sizeof *c);
    if (!c)
        return NULL;
    memcpy(c->id, id, SESSION_ID_BYTES);
    list_init(&c->link);
    idmap_init(&c->entries);
    if (strmap_put(&core->clients_by_id, slice_of(c->id, SESSION_ID_BYTES), c) != 0) {
        free(c);
        return NULL;
    }
    list_push_back(&core->clients, &c->link);
    core->client_count++;
    return c;
}

/* The table keeps keys together that count as job IDs do, above the lowest byte. */
static uint64_t entry_key(uint64_t number)
{
    return number << 8 | number >> 56;
}

struct submit_entry *client_entry(const struct client *c, uint64_t number)
{
    return idmap_get(&c->entries, entry_key(number));
}

struct submit_entry *client_entry_add(struct core *core, struct client *c, uint64_t number)
{
    struct submit_entry *e = core->spare_entries;
    if (e)
        core->spare_entries = e->next;
    else
        e = malloc(sizeof *e);
    if (!e || idmap_put(&c->entries, entry_key(number), e) != 0) {
        free(e);
        core_fail(core, "out of memory for a client session");
        return NULL;
    }
    *e = (struct submit_entry){.number = number};
    return e;
}

static void entry_free(struct core *core, struct submit_entry *e)
{
    free(e->outcomes);
    free(e->ids);
    e->next = core->spare_entries;
    core->spare_entries = e;
}

void client_entry_drop(struct core *core, struct client *c, struct submit_entry *e)
{
    idmap_remove(&c->entries, entry_key(e->number));
    entry_free(core, e);
}

void client_entries_fini(struct core *core)
{
    while (core->spare_entries) {
        struct submit_entry *e = core->spare_entries;
        core->spare_entries = e->next;
        free(e);
    }
}

void client_free(struct core *core, struct client *c)
{
    if (c->route)
        idmap_remove(&core->clients_by_route, c->route);
    size_t cursor = 0;
    for (struct submit_entry *e; (e = idmap_next(&c->entries, &cursor, NULL));)
        entry_free(core, e);
    idmap_fini(&c->entries);
    list_remove(&c->link);
    strmap_remove(&core->clients_by_id, slice_of(c->id, SESSION_ID_BYTES));
    core->client_count--;
    free(c);
}

/* A client that only waits for the end of a job writes nothing to its row, which the store deletes
 * after an unused day. */
static void keep_row(struct core *core, struct client *c)
{
    if (c->known && core->wall_ms >= c->read_ms + CLIENT_USE_MS)
        client_load(core, c);
}

void clients_keep(struct core *core)
{
    LIST_FOREACH (it, &core->clients) {
        keep_row(core, CONTAINER_OF(it, struct client, link));
    }
}

void client_touch(struct core *core, struct client *c)
{
    keep_row(core, c);
    c->heard = core->now_ms;
    list_remove(&c->link);
    list_push_back(&core->clients, &c->link);
    if (c->acks_unsent) {
        c->acks_unsent = false;
        acknowledge_again(core, c);
    }
    if (c->done_full) {
        c->done_full = false;
        done_resume(core, c);
    }
}

/* The client's own heartbeats are queued behind the message that is arriving. */
void core_on_client_receiving(struct core *core, const struct event *e)
{
    struct client *c = client_on(core, e->route);
    if (!c)
        return;
    client_touch(core, c);
    core_emit(core, ACT_CLIENT_HEARTBEAT, e->route, 0)->receiving = true;
}

/* If a confirmed SUBMIT is still being stored, its entry is removed when that is done. */
void client_confirm(struct core *core, struct client *c, uint64_t number)
{
    if (number <= c->confirmed)
        return;
    uint64_t known = number - c->confirmed;
    if (known > CLIENT_WINDOW_SUBMITS)
        known = CLIENT_WINDOW_SUBMITS;
    for (uint64_t n = 1; n <= known; n++) { /* the last number may be 2^64-1 */
        struct submit_entry *e = client_entry(c, c->confirmed + n);
        if (e && e->stored)
            client_entry_drop(core, c, e);
    }
    c->confirmed = number;
}

void clients_tick(struct core *core)
{
    LIST_FOREACH_SAFE (it, &core->clients) {
        struct client *c = CONTAINER_OF(it, struct client, link);
        bool idle = core->now_ms - c->heard >= CLIENT_IDLE_MS;
        if (!idle && core->client_count <= CLIENTS_KEPT_MAX)
            break;
        if (c->batch <= core->batch_stored)
            client_free(core, c);
    }
}
