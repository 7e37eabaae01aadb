/* merge.c: combines arrays of msgpack values without interpreting them, except for the IDs of
 * jobs. */
#include "client/lib/merge.h"

#include <stdlib.h>

#include "client/lib/reply_fields.h"
#include "proto/base/text/text.h"
#include "proto/wire/map_writer.h"

#define BODY_MAX_BYTES (1u << 30)

/* The array in a reply, from the first entry that was not taken. */
struct source {
    struct wire_reader at;
    uint32_t left;
    uint64_t id; /* of the next entry, if it is a job */
};

static int open_source(struct source *s, const muster_reply_t *reply)
{
    struct wire_token array;
    if (!reply)
        return 0; /* an empty one */
    s->at = (struct wire_reader){buf_slice(&reply->body)};
    if (wire_read(&s->at, &array) || array.kind != WIRE_ARRAY)
        return MUSTER_EPROTO;
    s->left = array.count;
    s->id = s->left ? field_job_id(s->at.left) : 0;
    return 0;
}

/* Moves the next entry of the source to `out`. */
static int take_entry(struct source *s, struct buf *out)
{
    struct slice entry;
    if (!s->left || wire_skip(&s->at, &entry))
        return MUSTER_EPROTO;
    wire_raw(out, entry);
    s->left--;
    s->id = s->left ? field_job_id(s->at.left) : 0;
    return out->error;
}

static struct source *open_all(muster_reply_t *const *replies, size_t count, int *ret_error)
{
    struct source *sources = calloc(count, sizeof *sources);
    *ret_error = sources ? 0 : MUSTER_ENOMEM;
    for (size_t i = 0; i < count && !*ret_error; i++)
        *ret_error = open_source(&sources[i], replies[i]);
    return sources;
}

/* Creates a reply with an array of these entries, and frees the sources. */
static int give(struct source *sources, int error, uint32_t count, struct buf *entries,
                muster_reply_t **ret)
{
    muster_reply_t *r = error ? NULL : calloc(1, sizeof *r);
    free(sources);
    if (r) {
        buf_init(&r->body, BODY_MAX_BYTES);
        wire_array(&r->body, count);
        (void)buf_append(&r->body, entries->data, entries->len);
        error = entries->error ? entries->error : r->body.error;
    } else if (!error) {
        error = MUSTER_ENOMEM;
    }
    buf_fini(entries);
    if (error)
        muster_reply_destroy(&r);
    *ret = r;
    return error;
}

static bool comes_before(const struct merge *how, uint64_t a, uint64_t b)
{
    return how->newest ? a > b : a < b;
}

/* Returns the source with the next entry; NULL if all are empty. */
static struct source *next_source(const struct merge *how, struct source *sources, size_t count)
{
    struct source *best = NULL;
    for (size_t i = 0; i < count; i++) {
        if (!sources[i].left)
            continue;
        if (!best || (how->sorted && comes_before(how, sources[i].id, best->id)))
            best = &sources[i];
    }
    return best;
}

/* Returns the first ID after which some broker has more. False: none has. */
static bool first_cut(const struct merge *how, muster_reply_t *const *replies, size_t count,
                      uint64_t *ret)
{
    bool any = false;
    for (size_t i = 0; i < count; i++) {
        const muster_reply_t *r = replies[i];
        if (!r || !r->more || (any && !comes_before(how, r->after, *ret)))
            continue;
        *ret = r->after;
        any = true;
    }
    return any;
}

int merge_first(const struct merge *how, muster_reply_t *const *replies, size_t count,
                muster_reply_t **ret)
{
    (void)how;
    size_t first = 0;
    muster_reply_t *r = calloc(1, sizeof *r);
    if (!r)
        return MUSTER_ENOMEM;
    while (first + 1 < count && !replies[first])
        first++;
    buf_init(&r->body, BODY_MAX_BYTES);
    int error = buf_append(&r->body, replies[first]->body.data, replies[first]->body.len);
    if (error)
        muster_reply_destroy(&r);
    *ret = r;
    return error;
}

int merge_counts(const struct merge *how, muster_reply_t *const *replies, size_t count,
                 muster_reply_t **ret)
{
    uint64_t sum = 0;
    int error = merge_first(how, replies, count, ret);
    if (error)
        return error;
    for (size_t i = 0; i < count; i++) {
        sum += replies[i] ? field_number(buf_slice(&replies[i]->body), "count") : 0;
        (*ret)->more |= !replies[i] || replies[i]->more;
    }
    buf_reset(&(*ret)->body);
    struct map_writer map = wire_map_begin(&(*ret)->body);
    put_number(&map, "count", sum);
    wire_map_end(&map);
    error = map.out->error;
    if (error)
        muster_reply_destroy(ret);
    return error;
}

int merge_lists(const struct merge *how, muster_reply_t *const *replies, size_t count,
                muster_reply_t **ret)
{
    int error;
    struct source *sources = open_all(replies, count, &error);
    uint64_t after = 0, last = 0;
    uint32_t taken = 0;
    struct buf entries;
    bool more = first_cut(how, replies, count, &after), cut = false;
    buf_init(&entries, BODY_MAX_BYTES);
    while (!error) {
        struct source *s = next_source(how, sources, count);
        /* after the end of an incomplete answer, its broker has more jobs */
        cut =
            s && how->sorted && (taken == how->limit || (more && comes_before(how, after, s->id)));
        if (!s || cut)
            break;
        last = s->id;
        taken++;
        error = take_entry(s, &entries);
    }
    error = give(sources, error, taken, &entries, ret);
    if (error)
        return error;
    (*ret)->more = cut || more;
    (*ret)->after = more && !(cut && taken == how->limit) ? after : last;
    return 0;
}

/* Adds an entry for a job whose broker does not answer. */
static int put_absent(struct buf *out, uint64_t id)
{
    char text[JOB_ID_TEXT_BYTES];
    job_id_format(id, text);
    struct map_writer map = wire_map_begin(out);
    put_cstr(&map, "id", text);
    struct map_writer error = wire_map_begin(put_key(&map, "error"));
    put_cstr(&error, "code", err_code(MUSTER_ENOBROKER));
    wire_map_end(&error);
    wire_map_end(&map);
    return out->error;
}

int merge_by_ids(const struct merge *how, muster_reply_t *const *replies, size_t count,
                 muster_reply_t **ret)
{
    int error;
    struct source *sources = open_all(replies, count, &error);
    struct buf entries;
    buf_init(&entries, BODY_MAX_BYTES);
    for (size_t i = 0; !error && i < how->id_count; i++) {
        size_t at = 0;
        while (at < count && how->shards[at] != (how->ids[i] & 0xff))
            at++;
        if (at == count)
            error = MUSTER_EPROTO;
        else
            error = replies[at] ? take_entry(&sources[at], &entries)
                                : put_absent(&entries, how->ids[i]);
    }
    return give(sources, error, (uint32_t)how->id_count, &entries, ret);
}
