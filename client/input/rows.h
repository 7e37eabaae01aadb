/* rows.h: the rows of a file of CSV, TSV, NDJSON or a JSON array, with limited memory. */
#ifndef CLIENT_INPUT_ROWS_H
#define CLIENT_INPUT_ROWS_H

#include "client/input/csv.h"
#include "client/input/decoder.h"

enum quoting { QUOTING_UNKNOWN, QUOTING_ON, QUOTING_OFF /* quotes are plain text */ };

/* As the options of `muster import`, which the messages name. Texts are borrowed. */
struct rows_options {
    const char *encoding, *columns; /* may be NULL */
    char delimiter;                 /* 0: find it */
    enum quoting quoting;
    bool skips; /* exactly `skip` lines precede the header or the JSON; otherwise, find it */
    uint64_t skip;
    size_t max_bytes; /* of a row as msgpack */
    /* Is told what was found out about the file. */
    void (*say)(void *user, const char *text);
    void *user;
};

/* Valid until the next row is read. */
struct row {
    uint64_t line;      /* where it begins; rows that share a line count as one line each */
    struct slice text;  /* as in the file */
    struct slice value; /* as msgpack; for CSV, a map of strings */
};

enum rows_format { ROWS_CSV, ROWS_NDJSON, ROWS_OBJECTS /* of several lines each */, ROWS_ARRAY };

struct rows {
    struct rows_options options; /* with the delimiter that was found */
    struct decoder in;           /* its `why` explains all errors */
    enum rows_format format;
    uint64_t line, last_line; /* of the next byte; of the last row */
    bool closed;              /* the array has ended */
    struct buf value, scratch;
    struct csv_dialect dialect;
    unsigned joins;     /* how many remarks on joined lines were made */
    bool said_spare;    /* that remark is made once */
    size_t columns;     /* that every row has */
    size_t all_columns; /* with the spare ones: unnamed, and empty in the first rows */
    struct buf names;   /* msgpack strings */
    size_t name_ends[CSV_FIELDS_MAX]; /* in `names` */
    struct csv_record record;
};

/* Finds the format and reads the header. `fd` is borrowed. Call rows_close() in any case. */
int rows_open(struct rows *r, int fd, const struct rows_options *options) MUSTER_MUSTCHECK;
void rows_close(struct rows *r);
/* Returns 0; MUSTER_ENOTFOUND at the end; MUSTER_EINVAL for a bad row, which has no value, and
 * after which the next one can be read. Other errors are final, and `why` then names the line. */
int rows_next(struct rows *r, struct row *ret) MUSTER_MUSTCHECK;

/* ---- between rows.c and csv_header.c ---- */

/* Passes a remark to `say`. */
void rows_remark(const struct rows *r, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Reads the next record that is not empty, and moves behind it. Errors are those of rows_next(). */
int rows_read_record(struct rows *r, struct row *ret) MUSTER_MUSTCHECK;
/* Finds the delimiter and the columns, and moves to the first row. */
int rows_read_header(struct rows *r) MUSTER_MUSTCHECK;

#endif
