/* answers.h: reads the replies to SCHEDULES and FIRE. Slices are borrowed from the body. */
#ifndef CLIENT_SCHEDULES_ANSWERS_H
#define CLIENT_SCHEDULES_ANSWERS_H

#include "proto/base/err.h"
#include "proto/base/limits.h"
#include "proto/wire/msg.h"
#include "proto/wire/wire.h"

/* A page of SCHEDULES. */
struct schedules_answer {
    uint64_t now_ms;          /* the broker's clock, Unix ms */
    uint64_t epoch, revision; /* `after` for the next question */
    uint64_t newest;          /* the highest revision: `since` if this is continued */
    bool reset;               /* discard everything known so far */
    bool outdated;            /* another scheduler has an old copy of our file */
    struct wire_reader items; /* schedules_answer_next() */
    uint32_t left;
};

/* Reads all schedules page by page. Start with zeros. */
struct schedules_cursor {
    struct msg_schedules at; /* the next question */
    uint64_t now_ms;         /* of the last page */
    unsigned restarts;
};

struct told_schedule {
    struct slice name, source, definition;
    uint64_t revision, through_ms;
    bool deleted, paused;
};

struct fire_answer {
    uint64_t now_ms;
    struct slice verdicts, through_ms, jobs; /* COL8, COL64, COL64: one entry per nominal time */
};

/* 0 or MUSTER_EPROTO. */
int schedules_answer_read(struct slice body, struct schedules_answer *ret) MUSTER_MUSTCHECK;
/* Returns 1 with the next schedule, 0 if there are no more, or MUSTER_EPROTO. */
int schedules_answer_next(struct schedules_answer *a, struct told_schedule *ret) MUSTER_MUSTCHECK;
/* Moves behind a page; `more`: there are further ones. Returns 0, or MUSTER_EPROTO if the pages
 * would never end. */
int schedules_cursor_advance(struct schedules_cursor *c, const struct schedules_answer *page,
                             bool more) MUSTER_MUSTCHECK;
/* `count`: nominal times in the FIRE. 0 or MUSTER_EPROTO. */
int fire_answer_read(struct slice body, uint32_t count, struct fire_answer *ret) MUSTER_MUSTCHECK;

#endif
