/* steps.c: a run reads and writes the durable steps of its job, and others signal them. The
 * functions that return a bool have answered with a problem if it is false. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/lib/reply_fields.h"
#include "client/web/http/params.h"
#include "client/web/request/audit.h"
#include "client/web/request/pending.h"
#include "client/web/request/redact.h"
#include "client/web/routes.h"
#include "proto/base/text/text.h"
#include "proto/base/text/utf8.h"
#include "proto/base/text/words.h"
#include "proto/model/step.h"
#include "proto/wire/wire.h"

/* A request's body. The message for the broker borrows from its buffers. */
struct body {
    struct request *request;
    uint64_t id;       /* of the job in the path */
    struct buf packed; /* the object as msgpack */
    struct slice name; /* the step's name; empty unless it is valid */
    struct buf code, message, signals;
};

__attribute__((format(printf, 2, 3))) static bool refuse_body(const struct body *b,
                                                              const char *format, ...)
{
    char why[512];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(why, sizeof why, format, args);
    va_end(args);
    if (b->name.len)
        answer_problem(b->request, MUSTER_EINVAL, "step %.*s: %s", SLICE_FMT(b->name), why);
    else
        answer_problem(b->request, MUSTER_EINVAL, "%s", why);
    return false;
}

/* ---- the keys of a body ---- */

/* Returns the body's value for a key. A missing key gives WIRE_NIL, so it means the same as
 * null. */
static struct wire_token body_field(const struct body *b, const char *key)
{
    return field_wire_token(buf_slice(&b->packed), key);
}

/* Checks that `object` is an object with no other keys than `keys`, which are separated by
 * commas. */
static bool check_allowed_keys(const struct body *b, const char *what, struct slice object,
                               const char *keys)
{
    struct field_list pairs = field_pairs_of(object);
    if (!pairs.left.data)
        return refuse_body(b, "%s must be a JSON object with the keys %s", what, keys);
    for (struct slice key, value; field_pair_next(&pairs, &key, &value);)
        if (!items_include(keys, key))
            return refuse_body(b, "%s has an unknown key \"%.*s\"; valid keys: %s", what,
                               key.len < 100 ? (int)key.len : 100, (const char *)key.data, keys);
    return true;
}

/* Parses the body as an object with these keys. JSON that needs a repair, such as a broken
 * character, is parsed too, so that its refusal can name the step. Only a body that reports an
 * error is accepted after a repair: a broken character in its message must not park the job. */
static bool parse_body_object(struct body *b, const char *keys)
{
    char why[256] = "";
    struct slice text = b->request->body;
    int error = text.len ? json_to_msgpack_near((const char *)text.data, text.len, &b->packed, why,
                                                sizeof why)
                         : 0;
    if (error == MUSTER_ENOMEM) {
        answer_problem(b->request, error, "%s", "");
        return false;
    }
    struct slice name = field_text(buf_slice(&b->packed), "name");
    b->name = step_name_valid(name) ? name : SLICE_EMPTY;
    if (error || (*why && body_field(b, "error").kind == WIRE_NIL))
        return refuse_body(b, "the body is not valid JSON: %s", why);
    return check_allowed_keys(b, "the body", buf_slice(&b->packed), keys);
}

static bool check_step_name(const struct body *b)
{
    return b->name.len || refuse_body(b, "name must be a string of " STEP_NAME_RULE);
}

/* Parses the body's "token", which has the form ID.RUN, and checks that the ID is the job in the
 * path. */
static bool parse_run_token(const struct body *b, uint64_t *ret_run)
{
    char text[JOB_ID_TEXT_BYTES + 16], *end;
    uint64_t id;
    struct slice token = field_text(buf_slice(&b->packed), "token");
    (void)snprintf(text, sizeof text, "%.*s", SLICE_FMT(token));
    bool whole = strlen(text) == token.len;
    char *run = text + strcspn(text, ".");
    if (*run)
        *run++ = '\0';
    *ret_run = strtoull(run, &end, 10);
    if (!whole || job_id_parse(text, &id) || *run < '1' || *run > '9' || *end ||
        *ret_run > UINT32_MAX)
        return refuse_body(b, "the token field must be a run token, such as \"%s.1\"",
                           b->request->name);
    return id == b->id || refuse_body(b, "the token is for job %s, not %s", text, b->request->name);
}

/* Finds the key's value among the first `count` of `names`. */
static bool parse_choice(const struct body *b, const char *key, const char *const *names,
                         size_t count, const char *choices, uint64_t *ret)
{
    struct slice text = field_text(buf_slice(&b->packed), key);
    for (*ret = 0; *ret < count; ++*ret)
        if (slice_is(text, names[*ret]))
            return true;
    return refuse_body(b, "%s must be %s", key, choices);
}

/* Parses an optional number of milliseconds. A fraction is rounded up, so that no wait ends
 * early. */
static bool parse_ms_field(const struct body *b, const char *key, uint64_t *ret)
{
    if (body_field(b, key).kind == WIRE_NIL)
        return true;
    double ms = field_real(buf_slice(&b->packed), key, -1);
    if (ms < 0 || ms > (double)DELAY_MAX_MS)
        return refuse_body(b, "%s must be a number from 0 to %llu (ten years)", key, DELAY_MAX_MS);
    *ret = (uint64_t)ms;
    if ((double)*ret < ms)
        ++*ret;
    return true;
}

/* Returns up to `most` bytes of the text in the form that the wire takes: whole characters, and no
 * NUL. */
static struct slice mend_and_truncate_utf8(struct slice text, size_t most, struct buf *to)
{
    (void)utf8_mend(slice_of(text.data, text.len < most + 4 ? text.len : most + 4), to);
    struct slice kept = slice_of(to->data, to->len < most ? to->len : most);
    kept.len -= utf8_cut_at_end(kept);
    return kept;
}

static bool parse_error_field(struct body *b, struct slice *ret_code, struct slice *ret_message)
{
    struct slice error = field_value(buf_slice(&b->packed), "error");
    if (body_field(b, "error").kind == WIRE_NIL)
        return true;
    if (!check_allowed_keys(b, "error", error, "code,message"))
        return false;
    enum wire_kind message = field_wire_token(error, "message").kind;
    if (!field_text(error, "code").len || (message != WIRE_STR && message != WIRE_NIL))
        return refuse_body(b,
                           "the error must have a code, and both code and message must be strings");
    *ret_code = mend_and_truncate_utf8(field_text(error, "code"), CODE_MAX_BYTES, &b->code);
    *ret_message =
        mend_and_truncate_utf8(field_text(error, "message"), MESSAGE_MAX_BYTES, &b->message);
    if (b->code.error || b->message.error)
        answer_problem(b->request, MUSTER_ENOMEM, "%s", "");
    return !b->code.error && !b->message.error;
}

/* Parses the optional list of signals into one name per line. */
static bool parse_signals_field(struct body *b, struct slice *ret)
{
    if (body_field(b, "signals").kind == WIRE_NIL)
        return true;
    struct field_list names = field_entries_of(field_value(buf_slice(&b->packed), "signals"));
    bool valid = true;
    for (struct slice entry; valid && field_list_next(&names, &entry);) {
        struct slice name = field_text_of(entry);
        valid = step_name_valid(name) &&
                !buf_printf(&b->signals, "%s%.*s", b->signals.len ? "\n" : "", SLICE_FMT(name));
    }
    *ret = buf_slice(&b->signals);
    return (valid && step_signals_valid(*ret)) ||
           refuse_body(b, "signals must be a list of " STEP_SIGNALS_RULE);
}

/* ---- bodies as messages ---- */

static bool parse_replay_body(struct body *b, struct msg *m)
{
    *m = (struct msg){.type = MSG_STEPS, .steps.id = b->id};
    return parse_body_object(b, "token") && parse_run_token(b, &m->steps.run);
}

static bool parse_step_body(struct body *b, struct msg *m)
{
    *m = (struct msg){.type = MSG_STEP, .step.id = b->id};
    struct msg_step *s = &m->step;
    if (!parse_body_object(b, "token,name,type,state,result,error,timeout_ms,took_ms,signals") ||
        !check_step_name(b) || !parse_run_token(b, &s->run) ||
        !parse_choice(b, "type", step_type_names, STEP_TYPE_COUNT, "run, sleep, wait or call",
                      &s->type) ||
        !parse_choice(b, "state", step_state_names, STEP_TIMEOUT, "open, done or failed",
                      &s->state) ||
        !parse_ms_field(b, "timeout_ms", &s->timeout_ms) ||
        !parse_ms_field(b, "took_ms", &s->took_ms) ||
        !parse_error_field(b, &s->code, &s->message) || !parse_signals_field(b, &s->signals))
        return false;
    s->name = b->name;
    if (body_field(b, "timeout_ms").kind != WIRE_NIL)
        s->has = MSG_BIT(step, timeout_ms); /* send a timeout of 0 too */
    if (body_field(b, "result").kind != WIRE_NIL)
        s->value = field_value(buf_slice(&b->packed), "result");
    if (s->state == STEP_DONE)
        return !s->code.len || refuse_body(b, "a step with state \"done\" cannot have an error");
    if (s->value.len)
        return refuse_body(b, "only a step with state \"done\" can have a result");
    return s->state == STEP_OPEN || s->code.len ||
           refuse_body(b, "a step with state \"failed\" must have an error");
}

/* The audit log gets the name, but not the value, which may be a secret. */
static void audit_signal_name(const struct body *b)
{
    json_t *shown = json_pack("{s:s%}", "name", (const char *)b->name.data, b->name.len);
    if (shown)
        audit_record_body(b->request, shown);
    json_decref(shown);
}

static bool parse_signal_body(struct body *b, struct msg *m)
{
    *m = (struct msg){.type = MSG_SIGNAL, .signal.id = b->id};
    struct msg_signal *s = &m->signal;
    if (!parse_body_object(b, "name,value,error,origin") || !check_step_name(b) ||
        !parse_error_field(b, &s->code, &s->message))
        return false;
    if (s->code.len && body_field(b, "value").kind != WIRE_NIL)
        return refuse_body(b, "a signal can have either a value or an error, not both");
    s->origin = field_text(buf_slice(&b->packed), "origin");
    if (body_field(b, "origin").kind != WIRE_NIL &&
        (!s->origin.len || s->origin.len >= STEP_ORIGIN_BYTES || !utf8_is_text(s->origin)))
        return refuse_body(b, "invalid step origin; expected a value such as \"1.2\"");
    s->name = b->name;
    s->value = s->code.len ? SLICE_EMPTY : field_value(buf_slice(&b->packed), "value");
    char why[512];
    if (redact_check_input(s->value, why, sizeof why))
        return refuse_body(b, "%s", why);
    audit_signal_name(b);
    return true;
}

/* ---- the routes ---- */

static void parse_body_and_ask_broker(struct request *r,
                                      bool (*parse)(struct body *b, struct msg *m),
                                      pending_reply_fn *then)
{
    struct body b = {.request = r};
    struct msg m;
    buf_init(&b.packed, r->body.len * 3 + 64); /* 1e1 has nine bytes as msgpack */
    buf_init(&b.code, 4 * CODE_MAX_BYTES);     /* a NUL becomes three bytes */
    buf_init(&b.message, 4 * MESSAGE_MAX_BYTES);
    buf_init(&b.signals, r->body.len);
    if (param_parse_path_id(r, &b.id) && parse(&b, &m)) {
        struct ask a =
            ask_steps(&m, grant_is_unrestricted(&r->grant) ? NULL : &r->grant.token->queues);
        pending_ask(r, &a, then);
    }
    buf_fini(&b.packed);
    buf_fini(&b.code);
    buf_fini(&b.message);
    buf_fini(&b.signals);
}

/* Answers with the reply's body between `before` and `after`. --hide does not apply, since the job
 * computes with these values. */
static void answer_unredacted(struct request *r, int error, const muster_reply_t *reply,
                              const char *before, const char *after)
{
    struct buf text;
    if (error) {
        answer_broker_error(r, error, reply, "");
        return;
    }
    buf_init(&text, ANSWER_MAX_BYTES);
    (void)buf_printf(&text, "%s", before);
    if (!msgpack_to_json(reply_body(reply), &text) && !buf_printf(&text, "%s\n", after))
        http_answer(r, 200, "application/json", &text);
    else
        answer_problem(r, text.error ? MUSTER_ENOMEM : MUSTER_EPROTO, "%s", "");
    buf_fini(&text);
}

static void answer_steps(struct request *r, int error, muster_reply_t *reply)
{
    answer_unredacted(r, error, reply, "{\"steps\":", "}");
}

static void answer_step(struct request *r, int error, muster_reply_t *reply)
{
    answer_unredacted(r, error, reply, "", "");
}

static void answer_signal_result(struct request *r, int error, muster_reply_t *reply)
{
    if (error == MUSTER_EGONE || error == MUSTER_ENOTFOUND)
        answer_no_job(r, error);
    else
        answer_reply_body(r, error, reply);
}

/* Answers a run with its job's stored steps; it runs nothing itself. */
void web_replay(struct request *r)
{
    parse_body_and_ask_broker(r, parse_replay_body, answer_steps);
}

/* Opens a step of a run or stores its outcome, and answers with the step. */
void web_step(struct request *r)
{
    parse_body_and_ask_broker(r, parse_step_body, answer_step);
}

void web_signal(struct request *r)
{
    parse_body_and_ask_broker(r, parse_signal_body, answer_signal_result);
}
