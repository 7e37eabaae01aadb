/* format_hints.c: recognizes other kinds of files, and names the tool that converts them. */
#include "client/input/format_hints.h"

#include <stdio.h>

#include "proto/base/text/encoding_detect.h"
#include "proto/base/text/shell_word.h"
#include "proto/json/json.h"

/* Spreadsheets write UTF-8 with a byte-order mark, or Windows-1252, as which this reads all bytes
 * that are not UTF-8. It prints nothing before it has read everything, so that an error does not
 * leave a part submitted. */
#define CSV(option)                                                                                \
    "python3 -c 'import codecs,csv,json; codecs.register_error(\"1252\",lambda e:"                 \
    "(e.object[e.start:e.end].decode(\"cp1252\"),e.end)); print(*[json.dumps({\"args\":r}) "       \
    "for r in csv.DictReader(open(0,encoding=\"utf-8-sig\",errors=\"1252\")" option                \
    ")],sep=\"\\n\")'"

enum form { ARRAY, INDENTED, COMMAS, CSV_COMMA, CSV_SEMICOLON, CSV_TAB, PLAIN, FORMS };

static const struct {
    const char *what;
    const char *jobs, *rows; /* the command for jobs, and for rows that are the jobs' data */
    const char *from;        /* precedes the file's name */
    char separator;          /* between columns */
} forms[FORMS] = {
    [ARRAY] = {"is a JSON array", "jq -c '.[]'", "jq -c '.[] | {args: .}'", "", 0},
    [INDENTED] = {"has JSON objects that span several lines", "jq -c .", "jq -c '{args: .}'", "",
                  0},
    [COMMAS] = {"has a comma after each object", "sed 's/,[[:space:]]*$//'",
                "sed 's/^ *{/{\"args\":{/; s/}[,[:space:]]*$/}}/'", "", 0},
    [CSV_COMMA] = {"is CSV", NULL, CSV(""), "< ", ','},
    [CSV_SEMICOLON] = {"is CSV with semicolons", NULL, CSV(",delimiter=\";\""), "< ", ';'},
    [CSV_TAB] = {"is CSV with tabs", NULL, CSV(",delimiter=\"\\t\""), "< ", '\t'},
    [PLAIN] = {"is plain text", NULL, "jq -Rc '{args: .}'", "", 0},
};

/* ---- text ---- */

static struct slice pass_blanks(struct slice s)
{
    while (s.len && memchr(" \t\r\n", *s.data, 4))
        slice_skip(&s, 1);
    return s;
}

/* Returns the next line that is not empty, without spaces around it; empty at the end. */
static struct slice take_line(struct slice *text)
{
    *text = pass_blanks(*text);
    const uint8_t *end = text->len ? memchr(text->data, '\n', text->len) : NULL;
    struct slice line = slice_of(text->data, end ? (size_t)(end - text->data) : text->len);
    *text = pass_blanks(slice_of(line.data + line.len, text->len - line.len));
    while (line.len && memchr(" \t\r", line.data[line.len - 1], 3))
        line.len--;
    return line;
}

static bool begins_json(struct slice s)
{
    return s.len && (*s.data == '{' || *s.data == '[');
}

/* ---- forms ---- */

/* An array of numbers is just a wrong line. */
static bool is_array(struct slice s)
{
    struct slice inner = s.len && *s.data == '[' ? pass_blanks(slice_of(s.data + 1, s.len - 1)) : s;
    return inner.len < s.len && (!inner.len || memchr("{]", *inner.data, 2));
}

/* Indented JSON has the first brace on a line of its own. */
static bool is_indented(struct slice s)
{
    struct slice left = s;
    return slice_is(take_line(&left), "{") && memchr(s.data, '\n', s.len);
}

/* Whether all visible lines end with a comma, except the last, which may have none or be cut. */
static bool has_commas(struct slice s)
{
    bool any = false;
    while (s.len) {
        struct slice line = take_line(&s);
        bool comma = *line.data == '{' && line.data[line.len - 1] == ',' && !json_is_open(line);
        if (!comma && s.len)
            return false;
        any = any || comma;
    }
    return any;
}

static size_t count(struct slice line, char wanted)
{
    size_t found = 0;
    for (size_t i = 0; i < line.len; i++)
        found += line.data[i] == (uint8_t)wanted;
    return found;
}

/* The separator is the character that occurs most in both the column names and the first row. */
static enum form find_table(struct slice s)
{
    struct slice names = take_line(&s), row = take_line(&s);
    enum form best = FORMS;
    size_t most = 0;
    if (begins_json(names) || begins_json(row))
        return FORMS;
    for (unsigned i = 0; i < FORMS; i++) {
        size_t above = forms[i].separator ? count(names, forms[i].separator) : 0;
        size_t below = above ? count(row, forms[i].separator) : 0;
        size_t both = above < below ? above : below;
        best = both > most ? (enum form)i : best;
        most = both > most ? both : most;
    }
    return best;
}

/* Whether no visible line is JSON. A single one may just be wrong. */
static bool is_plain(struct slice s)
{
    size_t lines = 0;
    for (; s.len; lines++) {
        struct slice line = take_line(&s);
        if (*line.data < ' ' || memchr("{[\"", *line.data, 3))
            return false;
    }
    return lines > 1;
}

static enum form find(struct slice text)
{
    enum form table = find_table(text);
    return is_array(text)      ? ARRAY
           : is_indented(text) ? INDENTED
           : has_commas(text)  ? COMMAS
           : table != FORMS    ? table
           : is_plain(text)    ? PLAIN
                               : FORMS;
}

/* ---- the command ---- */

/* Checks what the first object lacks; nothing if it is not completely visible. */
static void look_at_first(struct slice text, bool *ret_no_kind, bool *ret_no_args)
{
    const uint8_t *brace = text.len ? memchr(text.data, '{', text.len) : NULL;
    size_t left = brace ? text.len - (size_t)(brace - text.data) : 0;
    json_t *first =
        brace ? json_loadb((const char *)brace, left, JSON_DISABLE_EOF_CHECK, NULL) : NULL;
    *ret_no_kind = first && !json_object_get(first, "kind");
    *ret_no_args = first && !json_object_get(first, "args");
    json_decref(first);
}

bool format_hint(struct slice begin, const char *file, bool *ret_no_kind,
                 char why[FORMAT_HINT_BYTES])
{
    char word[SHELL_WORD_BYTES];
    struct slice text = pass_blanks(begin);
    enum form form = find(text);
    bool input = strcmp(file, "-") == 0, no_args = true;
    *ret_no_kind = true;
    if (form == FORMS)
        return false;
    if (forms[form].jobs)
        look_at_first(text, ret_no_kind, &no_args);
    (void)snprintf(
        why, FORMAT_HINT_BYTES, "%s, but --file needs one job per line; convert it with: %s%s%s%s",
        forms[form].what, *ret_no_kind && no_args ? forms[form].rows : forms[form].jobs,
        input ? "" : " ", input ? "" : forms[form].from, input ? "" : shell_word(file, word));
    return true;
}

bool format_hint_of_body(struct slice begin, char why[FORMAT_HINT_BYTES])
{
    const char *other = encoding_begin(&begin);
    if (other) {
        (void)snprintf(why, FORMAT_HINT_BYTES, "the body is %s", other);
        return true;
    }
    struct slice text = pass_blanks(begin);
    enum form form = find(text);
    bool no_kind = true, no_args = true;
    if (form == FORMS)
        return false;
    if (forms[form].jobs)
        look_at_first(text, &no_kind, &no_args);
    bool rows = no_kind && no_args;
    const char *tool = rows ? forms[form].rows : forms[form].jobs, *args = strstr(tool, "args");
    size_t before = rows ? (size_t)(args - tool) - (args[-1] == '"') : 0;
    (void)snprintf(why, FORMAT_HINT_BYTES,
                   "the body %s, but this call needs one job per line; convert it with: %.*s%s%s",
                   forms[form].what, (int)before, tool, rows ? "\"kind\":\"KIND\"," : "",
                   tool + before);
    return true;
}
