/* ring.c: stores records one after the other; none continues across the end of the memory. */
#include "client/web/events/ring.h"

#include <stdlib.h>

#define ALIGN  8u
#define FILLER UINT32_MAX

/* The header of a record. If the next record does not fit before the end of the memory, that space
 * becomes a filler, whose header has only `bytes` and `text`. */
struct record_header {
    uint32_t bytes; /* total, including all data after it */
    uint32_t text;  /* the text's length, or FILLER */
    uint64_t number;
    uint32_t topic, queue;
};

int ring_init(struct ring *r, size_t size)
{
    size -= size % ALIGN;
    *r = (struct ring){.bytes = malloc(size), .size = size, .first = 1};
    return r->bytes ? 0 : MUSTER_ENOMEM;
}

void ring_fini(struct ring *r)
{
    free(r->bytes);
    r->bytes = NULL;
}

static struct record_header *header_at(const struct ring *r, uint64_t place)
{
    return (struct record_header *)(void *)(r->bytes + place % r->size);
}

/* Drops a filler together with the record after it, since a reader that waits for that record may
 * be positioned before the filler. */
static void drop_oldest(struct ring *r)
{
    const struct record_header *h = header_at(r, r->begin);
    if (h->text == FILLER) {
        r->begin += h->bytes;
        h = header_at(r, r->begin);
    }
    r->first++;
    r->begin += h->bytes;
}

/* Drops records until this many bytes are free after the end. */
static void drop_until_free(struct ring *r, size_t bytes)
{
    while (r->end + bytes - r->begin > r->size)
        drop_oldest(r);
}

/* Starts the next record at the beginning of the memory if it does not fit before the end. */
static void wrap_if_needed(struct ring *r, size_t bytes)
{
    size_t left = r->size - r->end % r->size;
    if (left >= bytes)
        return;
    drop_until_free(r, left);
    header_at(r, r->end)->bytes = (uint32_t)left;
    header_at(r, r->end)->text = FILLER;
    r->end += left;
}

static uint8_t *copy_slice(uint8_t *to, struct slice from)
{
    if (from.len)
        memcpy(to, from.data, from.len);
    return to + from.len;
}

int ring_add(struct ring *r, struct ring_record *record)
{
    size_t bytes =
        sizeof(struct record_header) + record->topic.len + record->queue.len + record->text.len;
    bytes += (ALIGN - bytes % ALIGN) % ALIGN;
    record->number = ++r->last;
    if (bytes > r->size / 4) {
        while (r->begin < r->end)
            drop_oldest(r);
        r->end += ALIGN; /* so that the next record gets a new place */
        r->begin = r->end;
        r->first = r->last + 1;
        return MUSTER_ETOOBIG;
    }
    wrap_if_needed(r, bytes);
    drop_until_free(r, bytes);
    struct record_header *h = header_at(r, r->end);
    *h = (struct record_header){.bytes = (uint32_t)bytes,
                                .text = (uint32_t)record->text.len,
                                .number = record->number,
                                .topic = (uint32_t)record->topic.len,
                                .queue = (uint32_t)record->queue.len};
    uint8_t *to = copy_slice((uint8_t *)(h + 1), record->topic);
    to = copy_slice(to, record->queue);
    (void)copy_slice(to, record->text);
    r->end += bytes;
    return 0;
}

enum ring_found ring_read(const struct ring *r, uint64_t *place, struct ring_record *ret)
{
    if (*place < r->begin)
        return RING_BEHIND;
    if (*place < r->end && header_at(r, *place)->text == FILLER)
        *place += header_at(r, *place)->bytes;
    if (*place >= r->end)
        return RING_END;
    const struct record_header *h = header_at(r, *place);
    const uint8_t *at = (const uint8_t *)(h + 1);
    *ret = (struct ring_record){.number = h->number,
                                .topic = slice_of(at, h->topic),
                                .queue = slice_of(at + h->topic, h->queue),
                                .text = slice_of(at + h->topic + h->queue, h->text)};
    *place += h->bytes;
    return RING_RECORD;
}

/* The search goes record by record, since the number comes from a client and says nothing about the
 * place. */
bool ring_find_place_after(const struct ring *r, uint64_t number, uint64_t *ret_place)
{
    struct ring_record record;
    *ret_place = number == r->last ? r->end : r->begin;
    if (number > r->last || number + 1 < r->first)
        return false;
    while (*ret_place < r->end && number >= r->first) {
        if (ring_read(r, ret_place, &record) != RING_RECORD || record.number == number)
            break;
    }
    return true;
}
