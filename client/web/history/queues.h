/* queues.h: the past state of queues, in a limited amount of memory: the last hour in fine steps,
 * and three days in coarse ones. Does no I/O; samples come with their time.
 *
 * Each step has a row with a cell for each queue, always in the same column. A queue gets a column
 * when something first happens in it. If none is free, it replaces a queue that was idle for three
 * days. If there is none, it is counted in the first column, together with all others without a
 * column.
 *
 * A second instance keeps the history of kinds, with the name "QUEUE KIND" for each. */
#ifndef CLIENT_WEB_HISTORY_QUEUES_H
#define CLIENT_WEB_HISTORY_QUEUES_H

#include "proto/base/err.h"
#include "proto/base/map.h"
#include "proto/base/text/text.h"

#define QUEUE_HISTORY_QUEUES  500
#define QUEUE_HISTORY_COLUMNS (QUEUE_HISTORY_QUEUES + 1)
#define QUEUE_HISTORY_OTHERS  0 /* the column of all queues without their own */
#define QUEUE_HISTORY_SPANS   2
#define QUEUE_HISTORY_STEPS   (360 + 432) /* rows of both spans */

enum queue_history_figure {
#define QUEUE_HISTORY_FIGURE(symbol, key, part, fold) QUEUE_HISTORY_##symbol,
#include "client/web/history/queues.def"
    QUEUE_HISTORY_FIGURES
};

/* The figures of one queue in one step. NAN stands for an unknown or missing figure. */
struct queue_history_cell {
    float figures[QUEUE_HISTORY_FIGURES];
};

struct queue_history_row {
    uint64_t step; /* its number, counted from 1970; 0: never written */
    uint32_t used; /* number of columns */
    struct queue_history_cell cells[QUEUE_HISTORY_COLUMNS];
};

struct queue_history_column {
    uint64_t since_s; /* Unix time; older rows have another queue's data */
    uint32_t length;  /* of the name; 0: the column is free */
    uint32_t check;
    char name[NAME_MAX_BYTES];
};

/* Returns the queue in a column's name. */
static inline struct slice queue_history_queue_of(const struct queue_history_column *column)
{
    const char *space = memchr(column->name, ' ', column->length);
    return slice_of(column->name, space ? (size_t)(space - column->name) : column->length);
}

/* Returns the kind in a column's name; empty if it has none. */
static inline struct slice queue_history_kind_of(const struct queue_history_column *column)
{
    size_t from = queue_history_queue_of(column).len + 1;
    return from < column->length ? slice_of(column->name + from, column->length - from)
                                 : SLICE_EMPTY;
}

struct queue_history_span {
    const char *name;
    uint32_t step_s, steps, first; /* first: index of its first row */
};
/* The two spans: an hour in fine steps, and three days in coarse ones. */
extern const struct queue_history_span queue_history_spans[QUEUE_HISTORY_SPANS];

struct queue_history {
    struct queue_history_row *rows;
    struct queue_history_column *columns;
    uint64_t busy_s[QUEUE_HISTORY_COLUMNS]; /* when something last happened there */
    /* The column has a new name that is not in the file yet. */
    bool renamed[QUEUE_HISTORY_COLUMNS];
    uint32_t used;       /* columns that have, or had, a name */
    struct strmap names; /* name to column */
    uint64_t now_s;      /* of the last sample; 0: none */
    uint64_t idle_s; /* a column that was idle for longer may be replaced; three days at first */
};

int queue_history_init(struct queue_history *h) MUSTER_MUSTCHECK;
void queue_history_fini(struct queue_history *h);
/* Rebuilds `names`, `used` and `busy_s`. Call it after rows and columns were loaded from the file.
 * Returns 0 or MUSTER_ENOMEM. */
int queue_history_rebuild_index(struct queue_history *h) MUSTER_MUSTCHECK;

/* For each sample, call this with its time, then add each queue, then end it. A queue may be added
 * several times, once per broker. Adding returns its column, which is QUEUE_HISTORY_OTHERS if it
 * has none. */
void queue_history_begin_sample(struct queue_history *h, uint64_t unix_s);
uint32_t queue_history_add(struct queue_history *h, struct slice queue,
                           const struct queue_history_cell *cell);
/* Records that the columns which were not added to this sample had no jobs. */
void queue_history_fill_absent(struct queue_history *h);
void queue_history_update_coarse_row(struct queue_history *h);
/* Returns the index of the span's row for this time. */
uint32_t queue_history_row_index(const struct queue_history_span *span, uint64_t unix_s);

/* A part of a span for a chart, with points of `merged` steps each. Points start at round times, so
 * that they stay the same as time passes. */
struct queue_history_view {
    const struct queue_history_span *span;
    uint64_t begin_s;
    uint32_t points, merged;
};
/* Returns the whole span up to now, with at most this many points. */
struct queue_history_view queue_history_lay_out_points(const struct queue_history *h,
                                                       const struct queue_history_span *span,
                                                       uint64_t unix_s, uint32_t points);
/* Returns a figure of a queue's column at one point of the view, or NAN if it is unknown. */
float queue_history_value_at(const struct queue_history *h, const struct queue_history_view *view,
                             uint32_t point, uint32_t column, enum queue_history_figure figure);

#endif
