/* serve_line.c: writes jobs and reads answers as lines of JSON. */
#include "worker/job_io/serve_line.h"

#include <stdio.h>

#include "proto/base/text/clean.h"
#include "proto/base/text/encoding_detect.h"
#include "proto/base/text/text.h"
#include "proto/base/text/utf8.h"
#include "proto/base/text/words.h"
#include "proto/json/json.h"
#include "proto/model/job_batch_names.h"
#include "proto/wire/wire.h"
#include "worker/lib/handler/job.h"
#include "worker/lib/handler/run.h"

#define LINE_MARGIN 65536u
#define LINE_LEAST  (16u << 20)
#define QUOTE_BYTES 40 /* how much of a key is quoted in an error */

/* ---- a job ---- */

/* Writes up to META_MAX_BYTES as a string, or as base64 if they are not text. */
static int put_text(const char *key, struct slice text, struct buf *out)
{
    struct buf value;
    int err;

    if (!text.len)
        return 0;
    buf_init(&value, META_MAX_BYTES + 8);
    if (utf8_is_text(text))
        wire_str(&value, text);
    else
        wire_bin(&value, text);
    (void)buf_printf(out, ",\"%s\":", key);
    err = value.error ? value.error : msgpack_to_json(buf_slice(&value), out);
    buf_fini(&value);
    return err;
}

/* Only for scheduled jobs. Names contain no characters that JSON would escape. */
static int put_schedule(const muster_run_t *run, struct buf *out)
{
    char time[TIME_TEXT_BYTES];
    size_t len;
    const char *name = muster_run_schedule(run, &len);

    if (!len)
        return 0;
    return buf_printf(out, ",\"schedule\":\"%.*s\",\"nominal_time\":\"%s\"", (int)len, name,
                      run_nominal_time(run, time));
}

static int put_batches(const muster_run_t *run, struct buf *out)
{
    struct slice names;

    names.data = (const uint8_t *)muster_run_batch(run, &names.len);
    if (names.len)
        (void)buf_printf(out, ",\"batch\":\"%.*s\"", SLICE_FMT(names));
    names.data = (const uint8_t *)muster_run_after(run, &names.len);
    for (const char *before = ",\"after\":["; names.len; before = ",") {
        struct slice name = job_batch_names_shift(&names);
        (void)buf_printf(out, "%s\"%.*s\"%s", before, SLICE_FMT(name), names.len ? "" : "]");
    }
    return out->error;
}

static int put_traceparent(const muster_run_t *run, struct buf *out)
{
    size_t len;
    const char *text = muster_run_traceparent(run, &len);

    return len ? buf_printf(out, ",\"traceparent\":\"%.*s\"", (int)len, text) : 0;
}

/* Writes the rest of the line: that reports are accepted, and the checkpoint. */
static int put_checkpoint(const muster_run_t *run, struct buf *out)
{
    size_t len;
    const void *last = muster_run_last_checkpoint(run, &len);

    (void)buf_printf(out, ",\"reports\":1");
    if (!len)
        return out->error;
    (void)buf_printf(out, ",\"checkpoint\":");
    return msgpack_to_json(slice_of(last, len), out);
}

/* The TypeScript library is faster if no nested object comes before the args. */
int serve_line_job(muster_run_t *run, struct buf *out)
{
    char id[MUSTER_RUN_ID_BYTES], token[MUSTER_RUN_TOKEN_BYTES];
    size_t kind_len, queue_len, args_len, meta_len, group_len;
    /* names contain no characters that JSON would escape */
    const char *kind = muster_run_kind(run, &kind_len);
    const char *queue = muster_run_queue(run, &queue_len);
    const void *args = muster_run_args(run, &args_len);
    const void *meta = muster_run_meta(run, &meta_len);
    const char *group = muster_run_group(run, &group_len);
    int err;

    (void)buf_printf(out,
                     "{\"id\":\"%s\",\"kind\":\"%.*s\",\"queue\":\"%.*s\",\"attempt\":%u,"
                     "\"token\":\"%s\",\"run_timeout_ms\":%llu,\"args\":",
                     muster_run_id(run, id), (int)kind_len, kind, (int)queue_len, queue,
                     muster_run_attempt(run), muster_run_token(run, token),
                     (unsigned long long)muster_run_timeout_ms(run));
    err = msgpack_to_json(slice_of(args, args_len), out);
    if (!err)
        err = buf_printf(out, ",\"max_attempts\":%u", muster_run_max_attempts(run));
    if (!err)
        err = put_text("meta", slice_of(meta, meta_len), out);
    if (!err)
        err = put_text("group_key", slice_of(group, group_len), out);
    if (!err)
        err = put_batches(run, out);
    if (!err)
        err = put_schedule(run, out);
    if (!err)
        err = put_traceparent(run, out);
    if (!err)
        err = put_checkpoint(run, out);
    return err ? err : buf_append(out, "}\n", 2); /* also returns earlier errors */
}

/* ---- an answer ---- */

/* Why something is not a valid answer. */
struct complaint {
    char *text;
    size_t size;
    bool channel; /* the rules are those of proto/CHANNEL.md */
};

static int complain(const struct complaint *c, const char *what)
{
    snprintf(c->text, c->size, "%s", what);
    return MUSTER_EINVAL;
}

static int complain_is(const struct complaint *c, const char *other)
{
    snprintf(c->text, c->size, "the line is %s", other);
    return MUSTER_EINVAL;
}

static int complain_of(const struct complaint *c, const char *what, struct slice word)
{
    char quoted[QUOTE_BYTES + 1];

    clean_line(word, quoted, sizeof quoted);
    snprintf(c->text, c->size, "%s \"%s\"", what, quoted);
    return MUSTER_EINVAL;
}

/* Copies the text of a token as a string; returns false if it is not a string or does not fit. */
static bool text_of(const struct wire_token *t, char *out, size_t out_size)
{
    if (t->kind != WIRE_STR || t->bytes.len >= out_size)
        return false;
    if (t->bytes.len)
        memcpy(out, t->bytes.data, t->bytes.len);
    out[t->bytes.len] = 0;
    return strlen(out) == t->bytes.len;
}

static bool delay_of(const struct wire_token *t, uint64_t *ret_ms)
{
    char text[DURATION_TEXT_BYTES];
    uint64_t ms;

    if (!text_of(t, text, sizeof text) || duration_parse(text, &ms))
        return false;
    *ret_ms = run_delay_ms(ms);
    return true;
}

static int read_ok(struct wire_reader *r, struct serve_answer *a, const struct complaint *c)
{
    return wire_skip(r, &a->result) ? complain(c, "missing value") : 0;
}

/* Skips a null value, which is the same as an absent key. */
static bool skip_null(struct wire_reader *r)
{
    struct wire_reader ahead = *r;
    struct wire_token value;

    if (wire_read(&ahead, &value) || value.kind != WIRE_NIL)
        return false;
    *r = ahead;
    return true;
}

static bool is_fault_key(const struct serve_answer *a, struct slice key)
{
    return slice_is(key, "code") || slice_is(key, "message") ||
           (a->verdict == SERVE_ERROR && slice_is(key, "retry_after"));
}

/* Reads one pair of {"code", "message", "retry_after"}. */
static int read_fault_pair(struct wire_reader *r, struct serve_answer *a, const struct complaint *c)
{
    struct wire_token key, value;
    struct slice ignored;

    if (wire_read(r, &key))
        return complain(c, "missing key");
    if (skip_null(r))
        return 0;
    if (c->channel && !is_fault_key(a, key.bytes))
        return wire_skip(r, &ignored);
    if (wire_read(r, &value))
        return complain(c, "missing value");
    if (slice_is(key.bytes, "code")) {
        if (value.kind != WIRE_STR || !value.bytes.len)
            return complain(c, "\"code\" must be a non-empty string");
        clean_line(value.bytes, a->code, sizeof a->code);
        return 0;
    }
    if (slice_is(key.bytes, "message")) {
        if (value.kind != WIRE_STR)
            return complain(c, "\"message\" must be a string");
        clean_line(value.bytes, a->message, sizeof a->message);
        return 0;
    }
    if (is_fault_key(a, key.bytes))
        return delay_of(&value, &a->delay_ms)
                   ? 0
                   : complain(c, "\"retry_after\" must be a duration such as \"90s\"");
    return complain_of(c,
                       a->verdict == SERVE_ERROR  ? "\"error\" has an unknown key"
                       : a->verdict == SERVE_PARK ? "\"park\" has an unknown key"
                                                  : "\"discard\" has an unknown key",
                       key.bytes);
}

static int read_fault(struct wire_reader *r, struct serve_answer *a, const struct complaint *c)
{
    struct wire_token map;
    int err;

    if (wire_read(r, &map) || map.kind != WIRE_MAP)
        return complain(
            c, "\"error\", \"park\" and \"failure\" must be objects with \"code\" and \"message\"");
    for (uint32_t i = 0; i < map.count; i++)
        if ((err = read_fault_pair(r, a, c)))
            return err;
    return *a->code
               ? 0
               : complain(c, "\"error\", \"park\", \"discard\" and \"failure\" need a \"code\"");
}

static int read_snooze(struct wire_reader *r, struct serve_answer *a, const struct complaint *c)
{
    struct wire_token value;

    if (wire_read(r, &value) == 0 &&
        ((value.kind == WIRE_BOOL && value.boolean) || delay_of(&value, &a->delay_ms)))
        return 0;
    return complain(c, "\"snooze\" must be a duration such as \"10s\", or true");
}

static int read_hold(struct wire_reader *r, struct serve_answer *a, const struct complaint *c)
{
    struct wire_token value;

    if (wire_read(r, &value) == 0 && delay_of(&value, &a->delay_ms))
        return 0;
    return complain(c, "\"hold\" must be a duration such as \"30s\"");
}

static int read_scope(struct wire_reader *r, struct serve_answer *a, const struct complaint *c)
{
    struct wire_token value;

    a->scope =
        wire_read(r, &value) == 0 && value.kind == WIRE_STR ? run_hold_scope(value.bytes) : 0;
    return a->scope ? 0 : complain(c, "\"scope\" must be \"group\", \"kind\" or \"queue\"");
}

static int read_release(struct wire_reader *r, struct serve_answer *a, const struct complaint *c)
{
    struct wire_token value;

    (void)a;
    if (wire_read(r, &value) == 0 && value.kind == WIRE_BOOL && value.boolean)
        return 0;
    return complain(c, "\"release\" must be true or omitted");
}

static int read_discard(struct wire_reader *r, struct serve_answer *a, const struct complaint *c)
{
    struct wire_reader ahead = *r;
    struct wire_token value;

    if (wire_read(&ahead, &value) == 0 && value.kind == WIRE_MAP)
        return read_fault(r, a, c);
    if (wire_read(r, &value) == 0 && value.kind == WIRE_BOOL && value.boolean)
        return 0;
    return complain(c, "\"discard\" must be true or an object with \"code\" and \"message\"");
}

typedef int read_verdict_fn(struct wire_reader *r, struct serve_answer *a,
                            const struct complaint *c);

static const struct verdict_row {
    const char *key;
    read_verdict_fn *read;
} verdict_rows[SERVE_VERDICTS] = {
    [SERVE_OK] = {"ok", read_ok},
    [SERVE_ERROR] = {"error", read_fault},
    [SERVE_SNOOZE] = {"snooze", read_snooze},
    [SERVE_HOLD] = {"hold", read_hold},
    [SERVE_PARK] = {"park", read_fault},
    [SERVE_DISCARD] = {"discard", read_discard},
    [SERVE_RELEASE] = {"release", read_release},
};

static int read_string(struct wire_reader *r, struct slice *ret, const struct complaint *c,
                       const char *rule)
{
    struct wire_token value;

    if (wire_read(r, &value) || value.kind != WIRE_STR)
        return complain(c, rule);
    *ret = value.bytes;
    return 0;
}

/* Any value but true says nothing. */
static int read_flag(struct wire_reader *r, bool *ret)
{
    struct wire_reader ahead = *r;
    struct wire_token value;
    struct slice skipped;

    *ret = wire_read(&ahead, &value) == 0 && value.kind == WIRE_BOOL && value.boolean;
    return wire_skip(r, &skipped);
}

/* Only --app-fd uses "slots", and other workers must ignore it. So an invalid value is not rejected
 * here; parent_set_slots() does that. */
static int read_slots(struct wire_reader *r, struct process_request *ret)
{
    struct wire_reader ahead = *r;
    struct wire_token value;
    struct slice skipped;
    bool valid = !wire_read(&ahead, &value) && value.kind == WIRE_UINT && value.uint <= SLOTS_MAX;

    ret->has_slots = true;
    ret->slots = valid ? (uint32_t)value.uint : SLOTS_MAX + 1;
    return wire_skip(r, &skipped);
}

/* Reads one pair of the answer. */
static int read_pair(struct wire_reader *r, struct serve_answer *a, const struct complaint *c)
{
    struct wire_token key;
    struct slice ignored;

    if (wire_read(r, &key))
        return complain(c, "missing key");
    if (slice_is(key.bytes, "ok"))
        a->result = slice_of(r->left.data, 1); /* null, unless there is another outcome */
    if (skip_null(r))
        return 0;
    if (!c->channel && slice_is(key.bytes, "id"))
        return read_string(r, &a->id, c, "\"id\" must be a string containing the job's ID");
    if (c->channel && slice_is(key.bytes, "token"))
        return read_string(r, &a->id, c, "\"token\" must be a string containing the job's token");
    if (c->channel && slice_is(key.bytes, "log"))
        return read_string(r, &a->log, c, "\"log\" must be a string");
    if (c->channel && slice_is(key.bytes, "draining"))
        return read_flag(r, &a->request.draining);
    if (c->channel && slice_is(key.bytes, "quiet"))
        return read_flag(r, &a->request.quiet);
    if (c->channel && slice_is(key.bytes, "pong"))
        a->request.pong = true;
    if (c->channel && slice_is(key.bytes, "hello"))
        a->request.is_hello = true;
    if (c->channel && slice_is(key.bytes, "slots"))
        return read_slots(r, &a->request);
    if (c->channel && slice_is(key.bytes, "handled"))
        return read_flag(r, &a->handled);
    if (c->channel && slice_is(key.bytes, "requeue"))
        return read_flag(r, &a->requeue);
    if (c->channel && slice_is(key.bytes, "flush"))
        return read_flag(r, &a->flush);
    if (c->channel && slice_is(key.bytes, "failure"))
        return wire_skip(r, &a->failure);
    if (slice_is(key.bytes, "progress"))
        return wire_skip(r, &a->progress);
    if (slice_is(key.bytes, "checkpoint"))
        return wire_skip(r, &a->checkpoint);
    if (slice_is(key.bytes, "scope"))
        return read_scope(r, a, c);
    for (size_t i = 0; i < SERVE_VERDICTS; i++) {
        if (!slice_is(key.bytes, verdict_rows[i].key))
            continue;
        if (a->verdict != SERVE_NOTHING)
            return complain(c, "the line has more than one outcome");
        a->verdict = (enum serve_verdict)i;
        return verdict_rows[i].read(r, a, c);
    }
    return c->channel ? wire_skip(r, &ignored) : complain_of(c, "unknown key", key.bytes);
}

/* Reads the pairs of the line's object, and counts them. */
static int read_object(struct slice line, struct buf *scratch, struct serve_answer *a,
                       const struct complaint *c, uint32_t *ret_count)
{
    const char *no_object =
        c->channel ? "each line must be a single JSON object" : SERVE_STDOUT_RULE;
    struct wire_reader r;
    struct wire_token map;
    const char *other;
    int err;

    buf_reset(scratch);
    if ((other = encoding_check_and_skip_bom(&line)))
        return complain_is(c, other);
    err = json_to_msgpack_near((const char *)line.data, line.len, scratch, c->text, c->size);
    if (err == MUSTER_EINVAL && json_is_unterminated(line))
        return complain(c, SERVE_LINE_RULE " without line breaks, but this line is incomplete");
    if (err == MUSTER_EINVAL && line.len && *line.data != '{')
        return complain(c, no_object);
    if (err)
        return err;
    r.left = buf_slice(scratch);
    *a = (struct serve_answer){.verdict = SERVE_NOTHING, .scope = MUSTER_HOLD_GROUP};
    if (wire_read(&r, &map) || map.kind != WIRE_MAP)
        return complain(c, no_object);
    for (uint32_t i = 0; i < map.count; i++)
        if ((err = read_pair(&r, a, c)))
            return err;
    if (a->verdict == SERVE_NOTHING && a->result.len)
        a->verdict = SERVE_OK;
    *ret_count = map.count;
    r.left = a->failure;
    return a->verdict == SERVE_SNOOZE && a->failure.len ? read_fault(&r, a, c) : 0;
}

static const char no_outcome[] = "missing outcome: expected \"ok\", \"error\", \"snooze\", "
                                 "\"hold\", \"park\", \"discard\" or \"release\"";

static bool says_nothing(const struct serve_answer *a)
{
    return a->verdict == SERVE_NOTHING && !a->progress.len && !a->checkpoint.len && !a->log.len;
}

int serve_line_answer(struct slice line, struct buf *scratch, struct serve_answer *ret, char *why,
                      size_t why_size)
{
    struct complaint c = {why, why_size, false};
    uint32_t count;
    int err = read_object(line, scratch, ret, &c, &count);

    if (err)
        return err;
    if (!ret->id.data)
        return complain(&c, "missing \"id\"");
    return says_nothing(ret) ? complain(&c, no_outcome) : 0;
}

int serve_line_channel(struct slice line, struct buf *scratch, struct serve_answer *ret, char *why,
                       size_t why_size)
{
    struct complaint c = {why, why_size, true};
    uint32_t count = 0;
    int err = read_object(line, scratch, ret, &c, &count);

    if (err)
        return err;
    if (!ret->id.data)
        return says_nothing(ret) ? 0 : complain(&c, "missing \"token\"");
    return count == 1 ? complain(&c, no_outcome) : 0;
}

void serve_line_unended(struct slice line, char *out, size_t out_size)
{
    char begin[QUOTE_BYTES * 2 + 1];

    clean_line(line, begin, sizeof begin);
    snprintf(out, out_size, SERVE_LINE_RULE ", but the trailing newline is missing: %s", begin);
}

bool serve_line_blank(struct slice line)
{
    (void)encoding_check_and_skip_bom(&line);
    for (size_t i = 0; i < line.len; i++)
        if (!is_blank(line.data[i]))
            return false;
    return true;
}

size_t serve_line_max(size_t result_max)
{
    size_t needed = result_max * JSON_GROWTH + LINE_MARGIN;

    return needed > LINE_LEAST ? needed : LINE_LEAST;
}
