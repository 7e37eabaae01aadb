/* csv.h: splits CSV into records and fields (RFC 4180, with any delimiter and any line end). It
 * does no I/O. */
#ifndef CLIENT_INPUT_CSV_H
#define CLIENT_INPUT_CSV_H

#include "proto/base/buf.h"

#define CSV_FIELDS_MAX   4096
#define CSV_NO_DELIMITER '\xff' /* UTF-8 never has this byte */

enum csv_fault {
    CSV_GOOD,
    CSV_OPEN_QUOTE, /* the text ends within quotes */
    CSV_AFTER_QUOTE /* text follows a closing quote; the record ends with that line */
};

struct csv_dialect {
    uint8_t delimiter;
    bool unquoted; /* quotes are plain text */
    bool padded;   /* spaces before a field are not part of it */
};

struct csv_field {
    struct slice text; /* without the quotes around it */
    bool escaped;      /* the text has doubled quotes, which csv_unescape_field() undoes */
};

struct csv_record {
    struct slice text; /* without its line end */
    size_t bytes;      /* the length including the line end */
    size_t count;      /* the number of fields; those beyond CSV_FIELDS_MAX are not kept */
    size_t used;       /* the number of fields without empty ones at the end; 0 for an empty row */
    uint64_t lines;
    enum csv_fault fault;
    uint64_t quote_line; /* with a fault: the record's lines before the opening quote */
    struct csv_field fields[CSV_FIELDS_MAX];
};

/* Parses the first record of the text; the record borrows from it. A newline must follow the text
 * in memory. If the record reaches the end of the text, it may be incomplete. */
void csv_split_record(struct slice text, struct csv_dialect dialect, struct csv_record *ret);
/* Returns a field's value, which may be in `scratch`. */
struct slice csv_unescape_field(const struct csv_field *field, struct buf *scratch);
/* Returns the first line without its line end, and sets *ret_bytes to the length with it. A newline
 * must follow the text in memory. */
struct slice csv_first_line(struct slice text, size_t *ret_bytes);
/* Counts the line ends in a text. CR LF counts as one. */
uint64_t csv_count_line_ends(struct slice text);

#endif
