/* rows.h: reads the rows of a CSV, TSV or NDJSON file, or of a JSON array, with limited memory. */
#ifndef CLIENT_INPUT_ROWS_H
#define CLIENT_INPUT_ROWS_H

#include "client/input/csv.h"
#include "client/input/decoder.h"

enum quoting { QUOTING_UNKNOWN, QUOTING_ON, QUOTING_OFF /* quotes are plain text */ };

/* The options of `muster import` that say how to read the file; error messages name them. The
 * strings are borrowed. */
struct rows_options {
    const char *encoding, *columns; /* may be NULL */
    char delimiter;                 /* 0 means that the delimiter is guessed */
    enum quoting quoting;
    bool skips; /* whether `skip` is given; if not, lines before the header are guessed */
    uint64_t skip;
    size_t max_bytes; /* the largest row, as msgpack */
    FILE *copy;       /* receives the bytes of the file as they are read; may be NULL */
    /* Is called with each remark for the user, such as what was guessed about the file. */
    void (*say)(void *user, const char *text);
    void *user;
};

/* One row of the file. Its slices are valid until the next row is read. */
struct row {
    uint64_t line;      /* the row's first line; rows that share a line count as one line each */
    struct slice text;  /* as in the file */
    struct slice value; /* as msgpack; for CSV, a map of strings */
};

enum rows_format { ROWS_CSV, ROWS_NDJSON, ROWS_OBJECTS /* of several lines each */, ROWS_ARRAY };

struct rows {
    struct rows_options options; /* with the delimiter that was found */
    struct decoder in;           /* its `why` explains all errors */
    enum rows_format format;
    uint64_t line, last_line; /* the line of the next unread byte, and that of the last row */
    bool closed;              /* the array has ended */
    struct buf value, scratch;
    struct csv_dialect dialect;
    unsigned joins;         /* how many remarks on joined lines were made */
    bool remarked_on_spare; /* the remark about a value in a spare column has been made */
    size_t columns;         /* the number of columns that every row must have */
    /* includes the spare columns, which are unnamed, and empty in the first rows */
    size_t all_columns;
    struct buf names;                 /* msgpack strings */
    size_t name_ends[CSV_FIELDS_MAX]; /* the offset in `names` at which each column's name ends */
    struct csv_record record;
};

/* Finds the format and reads the header. `fd` is borrowed. Call rows_close() in any case. */
int rows_open(struct rows *r, int fd, const struct rows_options *options) MUSTER_MUSTCHECK;
void rows_close(struct rows *r);
/* Returns 0; MUSTER_ENOTFOUND at the end; MUSTER_EINVAL for a bad row, which has no value, and
 * after which the next one can be read. Other errors are final, and `why` then names the line. */
int rows_next(struct rows *r, struct row *ret) MUSTER_MUSTCHECK;

/* ---- between rows.c and csv_header.c ---- */

/* Formats a remark for the user, and passes it to the callback in the options. */
void rows_remark(const struct rows *r, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Consumes the next CSV record that is not empty. Errors are those of rows_next(). */
int rows_read_record(struct rows *r, struct row *ret) MUSTER_MUSTCHECK;
/* Finds the delimiter and the columns, and moves to the first row. */
int rows_read_header(struct rows *r) MUSTER_MUSTCHECK;

#endif
