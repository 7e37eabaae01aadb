/* schedule_files.c: knows for each source of schedules which file is current, and which files that
 * one replaced. Several schedulers may have the same source. One that starts with an old file must
 * not undo what a newer file has brought. So it waits until the others have reported, and its file
 * takes effect only if none of them has a newer one. This is how people return to an earlier
 * version. A file that is unrelated to the source's schedules waits in the same way, since it may
 * be another team's file of the same name. */
#include <stdlib.h>

#include "broker/core/schedules/inner.h"
#include "proto/base/text/text.h"

#define FILES_KEPT   16 /* hashes per source; a file that is older than all of them counts as new */
#define SOURCES_KEPT 10000 /* in addition to those of connected schedulers */
#define SCOPE_BYTES  8

struct source {
    struct list link;            /* by last use */
    struct slice key;            /* scope and name; own memory */
    uint64_t hashes[FILES_KEPT]; /* of the current file, then of earlier ones, newest first */
    uint32_t count;
    struct list readers;
    uint64_t batch; /* the last batch that changed the source */
};

/* A scheduler and the file it is running with. */
struct scheduler {
    struct list link;         /* in its source's `readers` */
    struct list waiting_link; /* in `readers_waiting`, while it waits for others to report */
    uint64_t until;           /* when that wait ends, by the serving clock */
    uint8_t session[SESSION_ID_BYTES];
    struct source *source;
    uint64_t hash;
    route_t route; /* where its SCHEDULE_FILE came from */
    uint64_t request, asked_ms;
    bool refused;
};

/* Returns how many files have come after this one: 0 for the current file, s->count for an unknown
 * one. */
static uint32_t count_files_newer_than(const struct source *s, uint64_t hash)
{
    uint32_t at = 0;
    while (at < s->count && s->hashes[at] != hash)
        at++;
    return at;
}

static bool has_current_file(const struct scheduler *r)
{
    return r->source->count && r->source->hashes[0] == r->hash;
}

/* ---- schedulers ---- */

static struct slice session_key(const uint8_t session[SESSION_ID_BYTES])
{
    return slice_of(session, SESSION_ID_BYTES);
}

static void free_scheduler(struct core *core, struct scheduler *r)
{
    strmap_remove(&core->schedules.readers, session_key(r->session));
    list_remove(&r->waiting_link);
    list_remove(&r->link);
    free(r);
}

static struct scheduler *find_scheduler(const struct core *core, route_t route)
{
    const struct client *c = client_on(core, route);
    return c ? strmap_get(&core->schedules.readers, session_key(c->id)) : NULL;
}

static bool was_active_since(const struct core *core, const struct scheduler *r, uint64_t ms)
{
    const struct client *c = client_find(core, r->session);
    return c && c->heard > ms;
}

/* A scheduler has departed when its client session is gone. */
static void remove_departed_schedulers(struct core *core, struct source *s)
{
    LIST_FOREACH_SAFE (it, &s->readers) {
        struct scheduler *r = CONTAINER_OF(it, struct scheduler, link);
        if (!client_find(core, r->session))
            free_scheduler(core, r);
    }
}

static bool is_only_scheduler(const struct core *core, const struct scheduler *r)
{
    uint64_t lease_ms = core->options.lease_ms;
    uint64_t since = core->now_ms > lease_ms ? core->now_ms - lease_ms : 0;
    LIST_FOREACH (it, &r->source->readers) {
        const struct scheduler *other = CONTAINER_OF(it, struct scheduler, link);
        if (other != r && was_active_since(core, other, since))
            return false;
    }
    return true;
}

/* Records the sender as a scheduler with the file that it reports, replacing its earlier record.
 * Returns NULL if the core has failed. */
static struct scheduler *register_scheduler(struct core *core, const struct event *e,
                                            struct source *s)
{
    struct scheduler *r = find_scheduler(core, e->route);
    if (r)
        free_scheduler(core, r);
    r = calloc(1, sizeof *r);
    if (r) {
        *r = (struct scheduler){.source = s,
                                .hash = e->schedule_file.hash,
                                .route = e->route,
                                .request = e->request,
                                .asked_ms = core->now_ms};
        list_init(&r->waiting_link);
        memcpy(r->session, client_on(core, e->route)->id, SESSION_ID_BYTES);
        list_push_back(&s->readers, &r->link);
    }
    if (r && strmap_put(&core->schedules.readers, session_key(r->session), r) == 0)
        return r;
    core_fail(core, "out of memory for a scheduler");
    return NULL;
}

/* ---- sources ---- */

/* Keys for different queues see different schedules, so their files with the same name are
 * unrelated. */
static uint64_t hash_access(const struct access *access)
{
    uint64_t scope = 0;
    for (uint32_t i = 0; !access_is_whole(access) && i < access->count; i++)
        scope += hash_bytes(access->patterns[i]);
    return scope;
}

static struct slice source_name(const struct source *s)
{
    return slice_of(s->key.data + SCOPE_BYTES, s->key.len - SCOPE_BYTES);
}

static void add_source_op(struct core *core, struct source *s, bool drop)
{
    uint8_t hashes[FILES_KEPT * sizeof(uint64_t)];
    for (uint32_t i = 0; i < s->count; i++)
        column_put_u64(hashes, i, s->hashes[i]);
    struct slice key = core_keep(core, s->key);
    struct slice column = core_keep(core, slice_of(hashes, s->count * 8));
    struct op *op = core_op(core, OP_SCHEDULE);
    op->schedule.drop = drop;
    op->schedule.source = key;
    op->schedule.definition = column;
    s->batch = core->batch_last;
}

static void source_free(struct core *core, struct source *s)
{
    LIST_FOREACH_SAFE (it, &s->readers) {
        free_scheduler(core, CONTAINER_OF(it, struct scheduler, link));
    }
    strmap_remove(&core->schedules.sources, s->key);
    list_remove(&s->link);
    slice_free_copy(s->key);
    free(s);
}

static void evict_unused_sources(struct core *core)
{
    struct schedule_set *set = &core->schedules;
    LIST_FOREACH_SAFE (it, &set->sources_used) {
        struct source *s = CONTAINER_OF(it, struct source, link);
        if (set->sources.count <= SOURCES_KEPT)
            return;
        remove_departed_schedulers(core, s);
        if (!list_empty(&s->readers))
            continue;
        add_source_op(core, s, true);
        source_free(core, s);
    }
}

static struct source *source_new(struct core *core, struct slice key)
{
    struct source *s = calloc(1, sizeof *s);
    if (s) {
        list_init(&s->link);
        list_init(&s->readers);
        s->key = slice_copy(key);
    }
    if (s && s->key.data && strmap_put(&core->schedules.sources, s->key, s) == 0)
        return s;
    if (s)
        slice_free_copy(s->key);
    free(s);
    core_fail(core, "out of memory for a source of schedules");
    return NULL;
}

static struct source *find_or_create_source(struct core *core, const struct event *e)
{
    uint8_t key[SCOPE_BYTES + NAME_MAX_BYTES];
    struct slice name = e->schedule_file.source;
    column_put_u64(key, 0, hash_access(e->access));
    memcpy(key + SCOPE_BYTES, name.data, name.len);
    struct slice whole = slice_of(key, SCOPE_BYTES + name.len);
    struct source *s = strmap_get(&core->schedules.sources, whole);
    if (!s)
        s = source_new(core, whole);
    if (!s)
        return NULL;
    list_remove(&s->link);
    list_push_back(&core->schedules.sources_used, &s->link);
    remove_departed_schedulers(core, s);
    return s;
}

/* ---- the decision ---- */

static void reply_to_scheduler(struct core *core, struct scheduler *r, int error, const char *text)
{
    uint64_t after = error ? 0 : r->source->batch;
    struct action *a = core_emit_after(core, after, ACT_REPLY_CODE, r->route, r->request);
    a->reply.error = error;
    a->reply.text = text;
    list_remove(&r->waiting_link);
}

/* Also replies to the scheduler, with a refusal if the store has no room. */
static void make_file_current_and_reply(struct core *core, struct scheduler *r)
{
    struct source *s = r->source;
    int refusal = has_current_file(r) ? 0 : store_refusal(core);
    if (refusal) {
        reply_to_scheduler(core, r, refusal, NULL);
        return;
    }
    if (!has_current_file(r)) {
        uint32_t at = count_files_newer_than(s, r->hash);
        if (at == s->count && s->count < FILES_KEPT)
            s->count++;
        if (at == FILES_KEPT)
            at--;
        memmove(&s->hashes[1], &s->hashes[0], at * sizeof s->hashes[0]);
        s->hashes[0] = r->hash;
        add_source_op(core, s, false);
    }
    reply_to_scheduler(core, r, 0, NULL);
}

static bool has_peer_with_newer_file(const struct core *core, const struct scheduler *r)
{
    uint32_t age = count_files_newer_than(r->source, r->hash);
    LIST_FOREACH (it, &r->source->readers) {
        const struct scheduler *other = CONTAINER_OF(it, struct scheduler, link);
        if (count_files_newer_than(r->source, other->hash) < age &&
            was_active_since(core, other, r->asked_ms))
            return true;
    }
    return false;
}

void core_on_schedule_file(struct core *core, const struct event *e)
{
    if (!request_require_session(core, e))
        return;
    struct scheduler *before = find_scheduler(core, e->route);
    if (before && !list_empty(&before->waiting_link))
        reply_to_scheduler(core, before, MUSTER_ESTATE, "superseded by a newer request");
    /* A file that was held back is the source's own once another scheduler has applied it. */
    bool unrelated = e->schedule_file.unrelated && !(before && has_current_file(before));
    struct source *s = find_or_create_source(core, e);
    struct scheduler *r = s ? register_scheduler(core, e, s) : NULL;
    if (!r)
        return;
    uint64_t now = core_serving_ms(core);
    bool outdated = !e->schedule_file.changed && count_files_newer_than(s, r->hash) < s->count;
    r->until = is_only_scheduler(core, r) ? now : now + core->options.lease_ms;
    if (r->until < core->schedules.files_from)
        r->until = core->schedules.files_from;
    if (!has_current_file(r) && (outdated || unrelated) && now < r->until)
        list_push_back(&core->schedules.readers_waiting, &r->waiting_link);
    else
        make_file_current_and_reply(core, r);
    evict_unused_sources(core);
}

void schedule_files_answer_waiting(struct core *core)
{
    LIST_FOREACH_SAFE (it, &core->schedules.readers_waiting) {
        struct scheduler *r = CONTAINER_OF(it, struct scheduler, waiting_link);
        r->refused = has_peer_with_newer_file(core, r);
        if (r->refused)
            reply_to_scheduler(core, r, MUSTER_ESTATE,
                               "another scheduler has a newer file for this source");
        else if (has_current_file(r) || core_serving_ms(core) >= r->until)
            make_file_current_and_reply(core, r);
    }
}

/* ---- consequences ---- */

bool schedule_file_is_replaced(const struct core *core, route_t route, struct slice source)
{
    const struct scheduler *r = find_scheduler(core, route);
    return r && !has_current_file(r) && slice_eq(source_name(r->source), source);
}

bool schedule_file_has_outdated_peer(const struct core *core, route_t route)
{
    const struct scheduler *r = find_scheduler(core, route);
    uint64_t lease_ms = core->options.lease_ms;
    uint64_t since = core->now_ms > lease_ms ? core->now_ms - lease_ms : 0;
    if (!r || !has_current_file(r))
        return false;
    LIST_FOREACH (it, &r->source->readers) {
        const struct scheduler *other = CONTAINER_OF(it, struct scheduler, link);
        if (other->refused && !has_current_file(other) && was_active_since(core, other, since))
            return true;
    }
    return false;
}

/* ---- start and end ---- */

void schedule_files_boot(struct core *core, const struct boot *boot)
{
    core->schedules.files_from = core_serving_ms(core) + core->options.restart_grace_ms;
    for (uint32_t i = 0; i < boot->source_count; i++) {
        struct source *s = source_new(core, boot->sources[i].source);
        if (!s)
            return;
        list_push_back(&core->schedules.sources_used, &s->link);
        s->count = (uint32_t)(boot->sources[i].hashes.len / 8);
        s->count = s->count < FILES_KEPT ? s->count : FILES_KEPT;
        for (uint32_t at = 0; at < s->count; at++)
            s->hashes[at] = slice_u64_at(boot->sources[i].hashes, at);
    }
}

void schedule_files_fini(struct core *core)
{
    struct schedule_set *set = &core->schedules;
    LIST_FOREACH_SAFE (it, &set->sources_used) {
        source_free(core, CONTAINER_OF(it, struct source, link));
    }
    strmap_fini(&set->sources);
    strmap_fini(&set->readers);
}
