/* worker_scope.c: lists workers for a limited token, without anything about other queues. */
#include "client/web/celery/worker_scope.h"

#include "client/lib/reply_fields.h"
#include "proto/wire/map_writer.h"

#define CONTROL_SUFFIX ".control"

typedef bool entry_filter_fn(const struct grant *g, struct slice entry);

bool worker_scope_is_control_queue(struct slice queue)
{
    if (queue.len < strlen(CONTROL_SUFFIX))
        return false;
    slice_skip(&queue, queue.len - strlen(CONTROL_SUFFIX));
    return slice_is(queue, CONTROL_SUFFIX);
}

bool worker_scope_has_control_queue(const struct grant *g)
{
    const struct access *queues = &g->token->queues;
    for (uint32_t i = 0; i < queues->count; i++)
        if (worker_scope_is_control_queue(queues->patterns[i]))
            return grant_reaches_queue(g, queues->patterns[i]);
    return grant_reaches_queue(g, slice_str("celery" CONTROL_SUFFIX));
}

static bool is_visible_queue(const struct grant *g, struct slice entry)
{
    return grant_reaches_queue(g, field_text_of(entry));
}

/* A worker does not say which kind belongs to which queue, so the application's own kinds are left
 * out. The kinds of commands begin with their control queue and a slash. */
static bool is_visible_kind(const struct grant *g, struct slice entry)
{
    struct slice kind = field_text_of(entry);
    /* The libraries recognize Sidekiq's and Celery's workers by these, as before a move. */
    if (slice_is(kind, "*") || slice_is(kind, "celery.cancelled"))
        return true;
    for (size_t i = 0; i < kind.len; i++) {
        struct slice queue = slice_of(kind.data, i);
        if (kind.data[i] == '/' && worker_scope_is_control_queue(queue))
            return grant_reaches_queue(g, queue);
    }
    return false;
}

/* Sharing only the control queue is not enough, or `inspect` would ask other teams' workers for
 * their tasks. A worker that has no other queue is listed, so that add_consumer can reach it. */
static bool is_visible_worker(const struct grant *g, struct slice worker)
{
    struct field_list queues = field_entries_of(field_value(worker, "queues"));
    bool serves_others = false;
    for (struct slice queue; field_list_next(&queues, &queue);) {
        if (!is_visible_queue(g, queue))
            serves_others = true;
        else if (!worker_scope_is_control_queue(field_text_of(queue)))
            return true;
    }
    return !serves_others;
}

static uint32_t count_visible(const struct grant *g, struct field_list entries,
                              entry_filter_fn *is_visible)
{
    uint32_t count = 0;
    for (struct slice entry; field_list_next(&entries, &entry);)
        count += is_visible(g, entry);
    return count;
}

static void copy_visible(const struct grant *g, struct slice array, entry_filter_fn *is_visible,
                         struct buf *to)
{
    struct field_list entries = field_entries_of(array);
    wire_array(to, count_visible(g, entries, is_visible));
    for (struct slice entry; field_list_next(&entries, &entry);)
        if (is_visible(g, entry))
            wire_raw(to, entry);
}

static void write_worker(const struct grant *g, struct slice worker, struct buf *to)
{
    struct map_writer map = wire_map_begin(to);
    put_value(&map, "name", field_value(worker, "name"));
    put_value(&map, "state", field_value(worker, "state"));
    copy_visible(g, field_value(worker, "queues"), is_visible_queue, put_key(&map, "queues"));
    copy_visible(g, field_value(worker, "kinds"), is_visible_kind, put_key(&map, "kinds"));
    wire_map_end(&map);
}

void worker_scope_filter_list(const struct grant *g, struct slice array, struct buf *to)
{
    struct field_list workers = field_entries_of(array);
    wire_array(to, count_visible(g, workers, is_visible_worker));
    for (struct slice worker; field_list_next(&workers, &worker);)
        if (is_visible_worker(g, worker))
            write_worker(g, worker, to);
}
