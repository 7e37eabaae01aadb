/* table.h: prints JSON objects as aligned columns for people. */
#ifndef CLIENT_CLI_TERM_TABLE_H
#define CLIENT_CLI_TERM_TABLE_H

#include <jansson.h>

#include "client/cli/cli.h"

#define TABLE_COLUMNS_MAX 16

/* How the values of a column are printed. */
enum table_form {
    TABLE_TEXT,
    TABLE_NUMBER,  /* this and all below: aligned to the right */
    TABLE_RATE,    /* without meaningless digits */
    TABLE_SECONDS, /* "1.5s", "3m20s", "2h05m"; "-" for 0 */
    TABLE_MS       /* the same, from milliseconds: "0.4ms" */
};

struct table_column {
    const char *title; /* NULL ends the columns */
    const char *key;   /* key of the objects; "a.b": key in an object inside them */
    enum table_form form;
};

/* A way to make a table narrower. */
struct table_narrowing {
    const char *key; /* NULL ends the cuts */
    enum { TABLE_DROP, TABLE_SQUEEZE, TABLE_TRIM } how;
    int least; /* as for table_squeeze() and table_trim() */
};

/* Prints a line for each object in the array, with titles first unless it is empty. */
void table_print(const struct cli *cli, const struct table_column *columns, const json_t *array);
/* The same for a part of a long table. `widths` keeps the columns' widths, 0 before the first part,
 * which alone has titles. Later parts may need wider columns. */
void table_print_part(const struct cli *cli, const struct table_column *columns,
                      const json_t *array, int widths[TABLE_COLUMNS_MAX]);
/* Removes the columns with these keys if they would show only "-", 0 or no. NULL ends the keys.
 * Without an array, all of them go. */
void table_drop_unused(struct table_column *columns, const json_t *array, const char *const *keys);
/* Removes the column with this key if the table is too wide for the terminal. */
void table_drop_if_wide(const struct cli *cli, struct table_column *columns, const json_t *array,
                        const char *key);
/* Returns the first layout that fits the terminal, or the last one. Without a terminal, returns the
 * first. */
const struct table_column *table_fit(const struct cli *cli,
                                     const struct table_column *const *layouts, size_t count,
                                     const json_t *array);
/* If the table is too wide for the terminal, cuts the texts of this key in the middle, down to
 * `least` columns. */
void table_squeeze(const struct cli *cli, const struct table_column *columns, const json_t *array,
                   const char *key, int least);
/* The same, at their end. */
void table_trim(const struct cli *cli, const struct table_column *columns, const json_t *array,
                const char *key, int least);
/* Applies cuts in their order until the table fits the terminal. */
void table_narrow(const struct cli *cli, struct table_column *columns, const json_t *array,
                  const struct table_narrowing *cuts);
/* The width of the terminal; INT_MAX if the output is not a terminal. */
int table_room(const struct cli *cli);
/* The text, or "its beginn…" in at most this many columns. */
json_t *table_cut(const char *text, int width);
/* "0.4ms", "1.5s", "3m20s", "2h05m", "4d01h". */
void table_duration(char *text, size_t size, double ms);
/* A value as a cell: text without quotes, lists with commas, null as "-". The caller frees it; NULL
 * when out of memory. */
char *table_cell(const json_t *value);
/* Any value as one line of JSON. Numbers are printed as stored if the tree has them
 * (msgpack_to_printed). The caller frees it; NULL when out of memory. */
char *table_json(const json_t *value);
/* The same as a line on stdout. */
void table_print_json(const json_t *value);
/* Prints entry number `index` of a JSON array after "[" or ",", and takes the reference to it. */
void table_print_entry(json_t *value, uint64_t index);
#define TABLE_FIELD_WIDTH 14 /* for the titles of a job's fields */
/* Prints a line "title value", with the title padded to `width`; nothing without a value. */
void table_print_field(const struct cli *cli, int width, const char *title, const json_t *value);
/* The color of a state or outcome, or "". */
const char *table_state_colour(const struct cli *cli, const char *state);

#endif
