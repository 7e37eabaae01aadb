/* ndjson.c: parses a JSON object into a job, and suggests a correction for unknown keys. */
#include "client/input/ndjson.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "client/input/row_hints.h"
#include "proto/base/text/nearest.h"
#include "proto/base/text/utf8.h"
#include "proto/json/json.h"
#include "proto/wire/wire.h"

#define SHOWN_KEY_BYTES 64 /* of an unknown key, in a message */

struct parser {
    struct ndjson_line *line;
    const char *key; /* the key that is being parsed */
    bool near;       /* the key is unknown, but similar to a known one */
    bool delay, at;  /* whether the line itself has set "delay", or "at" */
    char *why;
    size_t why_size;
};

void ndjson_init(struct ndjson_line *l, size_t max_bytes)
{
    *l = (struct ndjson_line){0};
    buf_init(&l->packed, max_bytes);
    buf_init(&l->meta, JOB_OPTION_TEXT_BYTES);
}

void ndjson_fini(struct ndjson_line *l)
{
    buf_fini(&l->packed);
    buf_fini(&l->meta);
}

bool ndjson_is_blank(struct slice line)
{
    /* NUL is not blank: damaged files are full of it. */
    static const char blanks[] = {' ', '\t', '\r'};
    for (size_t i = 0; i < line.len; i++)
        if (!memchr(blanks, line.data[i], sizeof blanks))
            return false;
    return true;
}

__attribute__((format(printf, 3, 4))) static int set_error(struct parser *p, int error,
                                                           const char *format, ...)
{
    int used = p->key ? snprintf(p->why, p->why_size, "%s: ", p->key) : 0;
    va_list args;
    va_start(args, format);
    if (used >= 0 && (size_t)used < p->why_size)
        (void)vsnprintf(p->why + used, p->why_size - (size_t)used, format, args);
    va_end(args);
    return error;
}

/* ---- values ---- */

/* Copies a string value into `to`, with a terminating NUL. */
static int copy_string(struct parser *p, const struct wire_token *t, char *to, size_t size)
{
    if (t->kind != WIRE_STR)
        return set_error(p, MUSTER_EINVAL, "must be a string");
    if (t->bytes.len >= size)
        return set_error(p, MUSTER_ETOOBIG, "must not be longer than %zu bytes", size - 1);
    if (t->bytes.len && memchr(t->bytes.data, 0, t->bytes.len))
        return set_error(p, MUSTER_EINVAL, "contains a NUL character");
    if (t->bytes.len)
        memcpy(to, t->bytes.data, t->bytes.len);
    to[t->bytes.len] = '\0';
    return 0;
}

static int set_kind(struct parser *p, const struct wire_token *t)
{
    char *kind = p->line->kind;
    int error = copy_string(p, t, kind, sizeof p->line->kind);
    if (!error && !name_valid(slice_str(kind)))
        return set_error(p, MUSTER_EINVAL,
                         "\"%s\" is not a valid name (use A-Z a-z 0-9 . _ : / -, starting with a "
                         "letter or digit)",
                         kind);
    p->line->job.kind = kind;
    return error;
}

/* Whether the option gets any other JSON value as JSON text. Meta may be any value. For numbers,
 * times and backoffs, the option's own parser gives the better error message. */
static bool option_accepts_any_json(const struct job_option_row *row)
{
    return row->kind == JOB_OPTION_IS_META || row->kind == JOB_OPTION_IS_BACKOFF ||
           !JOB_OPTION_HAS_TEXT(row->kind);
}

/* Joins an array of batch names with commas. */
static int join_batch_names(struct parser *p, struct slice array, char *text, size_t size)
{
    struct wire_reader r = {array};
    struct wire_token list, name;
    size_t used = 0;
    int error = wire_read(&r, &list);
    text[0] = '\0';
    for (uint32_t i = 0; !error && i < list.count; i++) {
        char why[JOB_BATCH_WHY_SIZE];
        if (wire_read(&r, &name) || name.kind != WIRE_STR)
            return set_error(p, MUSTER_EINVAL, "must be an array of strings");
        if (job_batch_name_check(name.bytes, why))
            return set_error(p, MUSTER_EINVAL, "%s", why);
        if (i == AFTER_NAMES_MAX)
            return set_error(p, MUSTER_EINVAL, AFTER_TOO_MANY);
        used += (size_t)snprintf(text + used, size - used, "%s%.*s", i ? "," : "",
                                 SLICE_FMT(name.bytes));
    }
    return error;
}

/* Writes the text that the value would have on the command line. */
static int format_option_value(struct parser *p, enum job_option option, const struct wire_token *t,
                               struct slice value, char *text)
{
    size_t size = option == JOB_OPTION_after ? JOB_OPTION_TEXT_BYTES : META_MAX_BYTES + 1;
    if (option == JOB_OPTION_after && t->kind == WIRE_ARRAY)
        return join_batch_names(p, value, text, size);
    if (t->kind == WIRE_UINT) {
        (void)snprintf(text, size, "%" PRIu64, t->uint);
        return 0;
    }
    if (t->kind == WIRE_STR || !option_accepts_any_json(&job_option_rows[option]))
        return copy_string(p, t, text, size);
    buf_reset(&p->line->meta);
    int error = msgpack_to_json(value, &p->line->meta);
    if (error == MUSTER_EFULL || p->line->meta.len >= size)
        return set_error(p, MUSTER_ETOOBIG, "must not be longer than %zu bytes", size - 1);
    if (error)
        return set_error(p, MUSTER_EINVAL, "cannot be encoded as JSON");
    memcpy(text, p->line->meta.data, p->line->meta.len);
    text[p->line->meta.len] = '\0';
    return 0;
}

/* "delay" and "at" exclude each other, so either of them in the line removes the other one if that
 * came from the command line. */
static void unset_conflicting_start_option(struct parser *p, enum job_option option)
{
    if (option == JOB_OPTION_delay && !p->at)
        job_option_unset(&p->line->job.options, JOB_OPTION_at);
    if (option == JOB_OPTION_at && !p->delay)
        job_option_unset(&p->line->job.options, JOB_OPTION_delay);
    p->delay = p->delay || option == JOB_OPTION_delay;
    p->at = p->at || option == JOB_OPTION_at;
}

static int set_option(struct parser *p, enum job_option option, const struct wire_token *t,
                      struct slice value)
{
    char *text = p->line->texts[option], why[JOB_OPTION_WHY_SIZE];
    int error = format_option_value(p, option, t, value, text);
    if (error)
        return error;
    if (option == JOB_OPTION_idempotency_key && !*text)
        return 0; /* An empty key is like none, so the line gets a key from its number. */
    if (t->kind == WIRE_ARRAY && !*text) {
        /* With an empty "after", the job waits for nothing. */
        job_option_unset(&p->line->job.options, option);
        return 0;
    }
    unset_conflicting_start_option(p, option);
    error = job_option_set(&p->line->job.options, option, text, why);
    return error ? set_error(p, error, "%s", why) : 0;
}

/* ---- keys ---- */

/* Returns muster's name for a key of other job systems, or NULL. */
static const char *translate_other_systems_key(struct slice key)
{
    static const char *const names[][2] = {
        {"data", "args"},
        {"payload", "args"},
        {"params", "args"},
        {"attempts", "max_attempts"},
        {"retry", "max_attempts"},
        {"retries", "max_attempts"},
        {"max_retries", "max_attempts"},
        {"timeout", "run_timeout"},
        {"jobId", "idempotency_key"},
        {"group", "group_key"},
        {"unique", "unique_key"},
        {"depends_on", "after"},
    };
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (slice_is(key, names[i][0]))
            return names[i][1];
    return NULL;
}

static int refuse_unknown_key(struct parser *p, struct slice key)
{
    struct nearest best;
    char hint[NEAREST_HINT_SIZE];
    nearest_init(&best, key);
    nearest_offer(&best, "kind");
    nearest_offer(&best, "args");
    for (unsigned i = 0; i < JOB_OPTIONS; i++)
        nearest_offer(&best, job_option_rows[i].key);
    /* Plain rows of data often have these two keys, too. */
    bool data = slice_is(key, "name") || slice_is(key, "type");
    const char *near = data ? "kind" : translate_other_systems_key(key);
    near = near ? near : nearest_close(&best);
    p->key = NULL;
    p->near = near && !data;
    return set_error(p, MUSTER_EINVAL, "unknown key \"%.*s\"%s", SLICE_FMT(key),
                     nearest_hint(near, hint));
}

static int apply_job_field(struct parser *p, struct slice key, struct slice value)
{
    enum job_option option = job_option_find(key);
    bool kind = slice_is(key, "kind");
    struct wire_reader r = {value};
    struct wire_token token;
    if (slice_is(key, "args")) { /* For args, null is a value like any other. */
        p->line->job.args = value;
        return 0;
    }
    if (!kind && option == JOB_OPTIONS)
        return refuse_unknown_key(p, key);
    p->key = kind ? "kind" : job_option_rows[option].key;
    if (wire_read(&r, &token))
        return set_error(p, MUSTER_EINVAL, "cannot read the value");
    if (token.kind == WIRE_NIL) /* Many programs write null for an absent key. */
        return 0;
    return kind ? set_kind(p, &token) : set_option(p, option, &token, value);
}

static enum row_hint_pair classify_as_option_or_data(void *line, struct slice key,
                                                     struct slice value)
{
    struct parser trial = {.line = line};
    if (!apply_job_field(&trial, key, value))
        return PAIR_OF_JOB;
    return trial.key || trial.near ? PAIR_WRONG : PAIR_DATA;
}

/* If the line looks like a plain row of data, replaces the error message by an example with that
 * data under "args". That helps more than the name of the first wrong key. */
static int suggest_args_example(struct parser *p, int error)
{
    char example[ROW_HINT_BYTES];
    struct slice first = SLICE_EMPTY;
    if (row_hint_write_example(buf_slice(&p->line->packed), classify_as_option_or_data, p->line,
                               &first, example))
        (void)snprintf(p->why, p->why_size,
                       "unknown key \"%.*s\"; %sput the job's data under args: %s",
                       SLICE_FMT(utf8_head(first, SHOWN_KEY_BYTES)),
                       p->line->alone ? "" : "use `muster import`, or ", example);
    return error;
}

/* Rewrites the JSON parser's message in plainer words, and without the line number, which the
 * caller prints. `body` means that the text is a request's body, whose line ends `curl -d` may have
 * removed. */
static void reword_json_error(char *why, size_t why_size, bool body)
{
    static const char only_line[] = "line 1, ";
    const struct {
        const char *parser, *ours;
    } rows[] = {
        {"expected nothing after the value, found '{'",
         body ? "unexpected second object; put each job on its own line (with curl, use "
                "--data-binary)"
              : "unexpected second object; put each job on its own line"},
        {"expected nothing after the value, found ','",
         "unexpected comma after the object; each line must contain only one object"},
        {"expected a key in double quotes, found \"'\"", "JSON needs double quotes"},
    };
    if (strncmp(why, only_line, sizeof only_line - 1) == 0)
        memmove(why, why + sizeof only_line - 1, strlen(why) - sizeof only_line + 2);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        char *at = strstr(why, rows[i].parser);
        if (at)
            (void)snprintf(at, why_size - (size_t)(at - why), "%s", rows[i].ours);
    }
}

int ndjson_parse(struct ndjson_line *l, const char *text, size_t len,
                 const struct new_job *defaults, char *why, size_t why_size)
{
    struct parser p = {.line = l, .why = why, .why_size = why_size};
    l->job = *defaults;
    buf_reset(&l->packed);
    int error = json_to_msgpack(text, len, &l->packed, why, why_size);
    if (error) {
        char reason[512];
        (void)snprintf(reason, sizeof reason, "%s", why);
        if (!l->alone)
            reword_json_error(why, why_size, l->only);
        else if (error == MUSTER_EINVAL)
            (void)snprintf(why, why_size, "not valid JSON: %s", reason);
        return error;
    }
    struct wire_reader r = {buf_slice(&l->packed)};
    struct wire_token map;
    if (wire_read(&r, &map) || map.kind != WIRE_MAP)
        return set_error(&p, MUSTER_EINVAL, "not a JSON object");
    for (uint32_t i = 0; i < map.count; i++) {
        struct wire_token key;
        struct slice value;
        if (wire_read(&r, &key) || key.kind != WIRE_STR || wire_skip(&r, &value))
            return set_error(&p, MUSTER_EINVAL, "not a JSON object");
        error = apply_job_field(&p, key.bytes, value);
        if (error)
            return p.near ? error : suggest_args_example(&p, error);
    }
    p.key = NULL;
    char conflict[JOB_OPTIONS_CONFLICT_SIZE];
    /* A key from a header or a flag is added later, and is all that idempotency_until needs. */
    struct job_options checked = l->job.options;
    if (l->gets_key)
        job_option_unset(&checked, JOB_OPTION_idempotency_until);
    if (job_options_check_conflicts(&checked, false, conflict))
        return set_error(&p, MUSTER_EINVAL, "%s", conflict);
    return l->job.kind ? 0
                       : set_error(&p, MUSTER_EINVAL, "missing \"kind\"%s",
                                   l->only ? "" : "; set it in this line or on the command line");
}
