/* ring.h: keeps the text of the latest events once for all readers, in a limited amount of memory:
 * new ones replace the oldest. Does no I/O.
 *
 * A place counts bytes since the start and never decreases, so places of dropped records can be
 * recognized. Each record has a number, one higher than the previous, which readers see. */
#ifndef CLIENT_WEB_EVENTS_RING_H
#define CLIENT_WEB_EVENTS_RING_H

#include "proto/base/err.h"
#include "proto/base/slice.h"

struct ring {
    uint8_t *bytes;
    size_t size;
    uint64_t begin, end;  /* places of the oldest and of the next record */
    uint64_t first, last; /* numbers of the oldest and newest record; first > last: empty */
};

struct ring_record {
    uint64_t number;
    struct slice topic, queue; /* `queue` is empty if the event has none */
    struct slice text;
};

enum ring_found {
    RING_RECORD,
    RING_END,   /* there is no newer record */
    RING_BEHIND /* the record at this place was dropped */
};

/* Allocates a ring of `size` bytes. Returns 0 or MUSTER_ENOMEM. */
int ring_init(struct ring *r, size_t size) MUSTER_MUSTCHECK;
void ring_fini(struct ring *r);
/* Copies the record and assigns its number. MUSTER_ETOOBIG: it would take more than a quarter of
 * the ring and is omitted; its readers get RING_BEHIND. */
int ring_add(struct ring *r, struct ring_record *record);
/* Returns the record at this place, and advances the place to the next one. */
enum ring_found ring_read(const struct ring *r, uint64_t *place, struct ring_record *ret);
/* Finds the place after the record with this number. Returns false if records after it were
 * dropped, or the number was not assigned yet. */
bool ring_find_place_after(const struct ring *r, uint64_t number, uint64_t *ret_place);

#endif
