/* csv_header.c: guesses the delimiter, the header and the names of the columns from the first
 * records. It reports each guess, and fails where two interpretations are equally good. */
#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

#include "client/input/rows.h"
#include "proto/base/map.h"
#include "proto/base/text/utf8.h"
#include "proto/base/text/words.h"
#include "proto/wire/wire.h"

#define SAMPLE_RECORDS 100
#define TITLES_MAX     20
#define MANY_DIGITS    9    /* more than a date in the name of a column has */
#define COLUMN_BYTES   1024 /* the longest name of a column */
#define SHOWN_COLUMNS  5    /* how many names a message shows */
#define SHOWN_BYTES    40   /* the longest name that a message shows */

static const struct {
    char delimiter;
    const char *name;
} delimiters[] = {{',', "commas"}, {';', "semicolons"}, {'\t', "tabs"}, {'|', "bars"}};
enum { DELIMITERS = sizeof delimiters / sizeof delimiters[0] };

/* The first records that are not empty, as one delimiter splits them. */
struct sample {
    struct shape {
        uint64_t line;
        size_t at;                  /* the offset in the text */
        size_t count, used;         /* as in struct csv_record */
        size_t filled;              /* cells that are not blank */
        bool before_empty_row;      /* an empty row follows */
        bool data;                  /* a cell looks like data */
        bool space_after_delimiter; /* a space follows its first delimiter, as in "Berg, Hans" */
        bool label;                 /* its first cell ends with a colon, and its last does not */
    } records[SAMPLE_RECORDS];
    size_t count;
    size_t split; /* records with several fields */
    size_t width,
        width_count;    /* the most frequent number of fields above 1; how many records have it */
    size_t used;        /* the highest `used` among the records of that width */
    uint64_t json_line; /* the first line that looks like JSON, or 0 */
};

/* Whether a cell looks like data rather than a column's name: a number, a date, a mail or web
 * address, or anything with many digits, such as a UUID. */
static bool cell_looks_like_data(struct slice text)
{
    size_t digits = 0, signs = 0;
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] >= '0' && text.data[i] <= '9')
            digits++;
        if (strchr("+-.,:/ $", text.data[i]))
            signs++;
    }
    const uint8_t *at = text.len ? memchr(text.data + 1, '@', text.len - 1) : NULL;
    return (digits && digits + signs == text.len) || digits >= MANY_DIGITS ||
           text_contains(text, "://") ||
           (at && memchr(at, '.', text.len - (size_t)(at - text.data)));
}

static struct shape measure_record_shape(const struct csv_record *c, uint64_t line, size_t at)
{
    struct shape s = {.line = line, .at = at, .count = c->count, .used = c->used};
    bool first_colon = false;
    s.space_after_delimiter =
        c->count > 1 && c->fields[1].text.len && *c->fields[1].text.data == ' ';
    for (size_t i = 0; i < c->used && i < CSV_FIELDS_MAX; i++) {
        struct slice cell = blanks_trim(c->fields[i].text);
        if (!cell.len)
            continue;
        bool colon = cell.data[cell.len - 1] == ':';
        if (s.filled == 0)
            first_colon = colon;
        s.filled++;
        s.label = first_colon && !colon;
        s.data = s.data || cell_looks_like_data(cell);
    }
    return s;
}

static void find_most_common_field_count(struct sample *s)
{
    for (size_t i = 0; i < s->count; i++) {
        size_t width = s->records[i].count, width_count = 0, used = 0;
        for (const struct shape *other = s->records; other < s->records + s->count; other++) {
            if (other->count != width)
                continue;
            width_count++;
            if (other->used > used)
                used = other->used;
        }
        if (width > 1 && width_count > s->width_count) {
            s->width = width;
            s->width_count = width_count;
            s->used = used;
        }
    }
}

/* Splits the first records with this delimiter, without consuming them. Also sets r->dialect. */
static void sample_records(struct rows *r, char delimiter, struct sample *s)
{
    struct csv_record *c = &r->record;
    struct slice all = decoder_unread_text(&r->in), left = all;
    r->dialect = (struct csv_dialect){(uint8_t)delimiter, r->options.quoting == QUOTING_OFF, false};
    *s = (struct sample){0};
    for (uint64_t line = r->line; left.len && s->count < SAMPLE_RECORDS; line += c->lines) {
        csv_split_record(left, r->dialect, c);
        if (c->bytes == left.len && !r->in.end && s->count)
            break;
        bool json = slice_is(c->text, "[") || slice_is(c->text, "{") ||
                    (c->text.len > 2 &&
                     (!memcmp(c->text.data, "{\"", 2) || !memcmp(c->text.data, "[{", 2)));
        if (json && !s->json_line && s->count < TITLES_MAX)
            s->json_line = line;
        if (c->used)
            s->records[s->count++] = measure_record_shape(c, line, all.len - left.len);
        else if (s->count)
            s->records[s->count - 1].before_empty_row = true;
        if (c->used && c->count > 1)
            s->split++;
        slice_skip(&left, c->bytes);
    }
    find_most_common_field_count(s);
}

/* ---- the delimiter ---- */

/* Consumes a first line such as "sep=;", with which Excel names the delimiter. */
static void consume_excel_sep_line(struct rows *r)
{
    size_t bytes;
    struct slice line = csv_first_line(decoder_unread_text(&r->in), &bytes);
    size_t quote = line.len && *line.data == '"' ? 1 : 0;
    if (line.len != strlen("sep=;") + 2 * quote ||
        strncasecmp((const char *)line.data + quote, "sep=", strlen("sep=")) != 0)
        return;
    if (!r->options.delimiter)
        r->options.delimiter = (char)line.data[quote + strlen("sep=")];
    r->in.at += bytes;
    r->line++;
}

/* The best delimiter leaves the fewest records unsplit. In a tie, it is the one that gives the
 * fewest records an unusual number of fields. */
static int find_delimiter(struct rows *r)
{
    struct sample s;
    size_t best = 0, rival = 0, most = 0;
    for (size_t i = 0; i < DELIMITERS; i++) {
        sample_records(r, delimiters[i].delimiter, &s);
        bool fits = s.records[0].count > 1 || (s.split > 1 && 2 * s.split >= s.count);
        size_t whole = s.count - s.split, odd = s.count - s.width_count;
        size_t score = fits ? SIZE_MAX - whole * SAMPLE_RECORDS - odd : 0;
        if (score && score >= most)
            rival = i;
        if (score > most) {
            best = i;
            most = score;
        }
    }
    r->options.delimiter = delimiters[best].delimiter;
    sample_records(r, r->options.delimiter, &s);
    if (s.json_line && !r->options.columns)
        return decoder_fail(&r->in, MUSTER_EPROTO,
                            "line %" PRIu64 " is JSON, but line %" PRIu64 " is not; add --skip "
                            "%" PRIu64 ", or --delimiter if the file is CSV",
                            s.json_line, s.records[0].line, s.json_line - 1);
    if (rival != best)
        return decoder_fail(
            &r->in, MUSTER_EPROTO,
            "line %" PRIu64
            ": both %s and %s could separate the columns; choose one with --delimiter",
            s.records[0].line, delimiters[best].name, delimiters[rival].name);
    return 0;
}

/* The remark lists the columns' names, so that users notice if the wrong line was taken as the
 * header. */
static void report_detected_columns(const struct rows *r, const char *names)
{
    char other[] = {'"', r->options.delimiter, '"', '\0'};
    const char *name = other;
    for (size_t i = 0; i < DELIMITERS; i++)
        name = delimiters[i].delimiter == r->options.delimiter ? delimiters[i].name : name;
    if (r->columns == 1)
        rows_remark(r, "1 column: %s", names);
    else
        rows_remark(r, "%zu columns, separated by %s%s: %s%s", r->columns, name,
                    r->dialect.padded ? " and spaces" : "", names,
                    r->columns > SHOWN_COLUMNS ? ", ..." : "");
}

/* ---- the header ---- */

static int refuse_possible_title(struct rows *r, const struct shape *at)
{
    return decoder_fail(&r->in, MUSTER_EPROTO,
                        "line %" PRIu64 " could be a title or the header; specify the number of "
                        "lines before the header with --skip (%" PRIu64
                        " if this is the header), or use --columns if there is no header",
                        at->line, at->line - 1);
}

/* Whether a record stands out as a header: it has no data, and most of those below it have. */
static bool looks_like_header(const struct sample *s, const struct shape *at)
{
    size_t below = 0, data = 0;
    for (const struct shape *other = at + 1; other < s->records + s->count; other++, below++)
        if (other->data)
            data++;
    return !at->data && 2 * data > below;
}

/* Spreadsheets pad a title to the table's width, so the width does not reveal it. A record may be a
 * title if a later one would be a better header: that one names more columns, or stands out after
 * an empty row or in a single column. */
static bool may_be_title(const struct sample *s, const struct shape *at)
{
    const struct shape *next = at + 1, *end = s->records + s->count;
    for (const struct shape *other = next; other < end && other - at <= TITLES_MAX; other++) {
        bool far_fuller = other->filled > 2 && other->filled >= 2 * at->filled;
        if (other->count == s->width && other->filled > at->filled && (far_fuller || !other->data))
            return true;
    }
    bool rival = next < end && next->filled == at->filled && looks_like_header(s, next);
    return at->label || (rival && (!s->split || (at->before_empty_row && !next->before_empty_row)));
}

/* A title is narrower than the table, and has one cell or an empty row below it. Such a line could
 * also be a row, or the header of a single column. So it is skipped only if the header below is
 * clearly one, or is set apart by an empty row. */
static int skip_title_rows(struct rows *r, const struct sample *s, bool guessed)
{
    const struct shape *first = s->records, *at = first;
    bool apart = false;
    for (; at + 1 < first + s->count && at->used < s->used; at++) {
        if (at->used > 1 && (!at->before_empty_row || at->count == s->width))
            break;
        bool like_header = at->count == 2 && s->width == 2 && !at->before_empty_row;
        if (like_header || at - first == TITLES_MAX)
            return refuse_possible_title(r, at);
        apart = apart || (at->before_empty_row && !at[1].before_empty_row);
    }
    if (s->split && (s->split < 2 || 2 * s->split < s->count))
        return 0;
    bool unsure = at > first && !looks_like_header(s, at) && (!apart || at->space_after_delimiter);
    if (unsure && guessed && first->count == 1)
        return decoder_fail(&r->in, MUSTER_EPROTO,
                            "line %" PRIu64 " could be the header of a single column, or a title; "
                            "add --delimiter none, or --skip %" PRIu64 " if line %" PRIu64
                            " is the header (also add --columns if it is a data row)",
                            first->line, at->line - 1, at->line);
    if (may_be_title(s, at))
        return refuse_possible_title(r, at);
    if (unsure && first->count > 1)
        return refuse_possible_title(r, first);
    for (const struct shape *title = first; title < at; title++)
        rows_remark(r, "skipped the title on line %" PRIu64 "; the header is line %" PRIu64,
                    title->line, at->line);
    r->in.at += at->at;
    r->line = at->line;
    return 0;
}

/* The header shows how the file is written: with quotes, or with a space after each delimiter. */
static void detect_quoting_and_padding(struct rows *r)
{
    struct slice text = r->record.text;
    if (*text.data == '"' && text.data[text.len - 1] == '"' && !r->options.quoting)
        r->options.quoting = QUOTING_ON;
    r->dialect.padded = r->record.used > 1;
    for (size_t i = 0; i + 1 < text.len; i++)
        if (text.data[i] == r->dialect.delimiter && text.data[i + 1] != ' ')
            r->dialect.padded = false;
}

/* The names of the columns so far. A repeated name gets a suffix: name_2, name_3 and so on. */
struct column_names {
    struct idmap by_hash; /* maps the hash of each name to its entry in `numbers` */
    /* the last suffix that was given to a repetition of each name */
    unsigned numbers[CSV_FIELDS_MAX];
    char shown[SHOWN_COLUMNS * (SHOWN_BYTES + sizeof ", ")];
};

static uint64_t hash_column_name(const char *name)
{
    return hash_bytes(slice_str(name)) | 1;
}

static int add_column(struct rows *r, struct column_names *column_names, struct slice written,
                      bool spare)
{
    char name[COLUMN_BYTES + 32];
    size_t index = r->all_columns;
    if (written.len > COLUMN_BYTES || index == CSV_FIELDS_MAX || !utf8_is_text(written))
        return decoder_fail(&r->in, MUSTER_EPROTO,
                            "the header must have at most %d columns, and each name must be valid "
                            "UTF-8 of at most %d bytes",
                            CSV_FIELDS_MAX, COLUMN_BYTES);
    int len = written.len ? snprintf(name, sizeof name, "%.*s", SLICE_FMT(written))
                          : snprintf(name, sizeof name, "column_%zu", index + 1);
    unsigned *last = idmap_get(&column_names->by_hash, hash_column_name(name));
    while (last && idmap_get(&column_names->by_hash, hash_column_name(name)))
        (void)snprintf(name + len, sizeof name - (size_t)len, "_%u", ++*last);
    if (!spare && (last || !written.len))
        rows_remark(r, "column %zu has %s; naming it %s", index + 1,
                    written.len ? "a duplicate name" : "no name", name);
    size_t shown = strlen(column_names->shown);
    if (!spare && index < SHOWN_COLUMNS)
        (void)snprintf(column_names->shown + shown, sizeof column_names->shown - shown, "%s%.*s",
                       shown ? ", " : "", SHOWN_BYTES, strlen(name) > SHOWN_BYTES ? "..." : name);
    wire_cstr(&r->names, name);
    unsigned *own = &column_names->numbers[index];
    *own = 1;
    r->name_ends[r->all_columns++] = r->names.len;
    if (!spare)
        r->columns++;
    if (idmap_put(&column_names->by_hash, hash_column_name(name), own) || r->names.error)
        return decoder_fail(&r->in, MUSTER_ENOMEM, "out of memory");
    return 0;
}

/* Adds a column for each field of the header. Unnamed columns at the end are "spare" if the first
 * rows have no values in them: rows need not have them. */
static int read_column_names(struct rows *r, struct column_names *column_names,
                             const struct sample *s)
{
    const struct csv_record *c = &r->record;
    struct row header;
    char why[DECODER_WHY_BYTES];
    bool warned = false;
    int error = rows_read_record(r, &header);
    if (error == MUSTER_EINVAL) {
        memcpy(why, r->in.why, sizeof why);
        return decoder_fail(&r->in, MUSTER_EPROTO, "line %" PRIu64 ": %s", header.line, why);
    }
    if (!error)
        detect_quoting_and_padding(r);
    for (size_t i = 0; !error && i < c->count; i++) {
        struct slice name = SLICE_EMPTY;
        bool spare = i >= c->used && i >= s->used;
        if (i < CSV_FIELDS_MAX)
            name = blanks_trim(csv_unescape_field(&c->fields[i], &r->scratch));
        else if (spare)
            break;
        if (r->options.skip && cell_looks_like_data(name) && !warned) {
            rows_remark(r,
                        "using line %" PRIu64 " as the header; if it is a data row, add --columns",
                        header.line);
            warned = true;
        }
        if (!r->options.skips && cell_looks_like_data(name))
            return decoder_fail(&r->in, MUSTER_EPROTO,
                                "line %" PRIu64
                                ": \"%.*s\" looks like data, not a column name; specify the names "
                                "with --columns, or add --skip %" PRIu64 " if this is the header",
                                header.line, SLICE_FMT(name), header.line - 1);
        error = add_column(r, column_names, name, spare);
    }
    return error;
}

int rows_read_header(struct rows *r)
{
    struct sample s;
    struct column_names column_names = {0};
    struct slice name;
    const char *list = r->options.columns;
    consume_excel_sep_line(r);
    bool guessed = !r->options.delimiter;
    int error = guessed ? find_delimiter(r) : 0;
    if (error)
        return error;
    sample_records(r, r->options.delimiter, &s);
    idmap_init(&column_names.by_hash);
    if (!list && !r->options.skips)
        error = skip_title_rows(r, &s, guessed);
    if (!list && !error)
        error = read_column_names(r, &column_names, &s);
    while (!error && item_take(&list, &name))
        error = add_column(r, &column_names, name, false);
    idmap_fini(&column_names.by_hash);
    if (!error)
        report_detected_columns(r, column_names.shown);
    return error == MUSTER_ENOTFOUND ? 0 : error;
}
