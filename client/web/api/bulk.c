/* bulk.c: submits many jobs in one request, with one line for each job in the body and the answer.
 *
 * Lines are submitted as they arrive. Each job takes 16 bytes until the client has its answer. The
 * upload pauses while the brokers are busy.
 *
 * Few large uploads may run at once. Small ones, which libraries send all the time, are limited by
 * the sum of their sizes instead: none needs more memory than ten times its share. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/input/format_hints.h"
#include "client/input/idempotency_keys.h"
#include "client/input/ndjson.h"
#include "client/lib/client.h"
#include "client/lib/placement/sequence.h"
#include "client/web/api/submit.h"
#include "client/web/http/params.h"
#include "client/web/request/admission.h"
#include "client/web/request/body_limit.h"
#include "client/web/request/pending.h"
#include "client/web/request/redact.h"
#include "client/web/request/submit_queue.h"
#include "client/web/request/token_scope.h"
#include "client/web/routes.h"
#include "client/web/web.h"
#include "proto/base/os/clock.h"
#include "proto/base/text/encoding_detect.h"
#include "proto/json/json.h"
#include "proto/wire/wire.h"

#define LARGE_MAX         8
#define SMALL_BYTES       (1u << 20)  /* the largest Content-Length of a small upload */
#define SMALL_TOTAL_BYTES (32u << 20) /* the sum of the shares of all small uploads */
#define SHARE_EXTRA       8192        /* for the first chunk and struct bulk */
#define LINES_MAX         1000000
#define CHUNK_BYTES       65536
#define TEXTS_BYTES       (1u << 20) /* error texts kept per request; then only codes */
#define ALL_TEXTS_BYTES   ((size_t)LARGE_MAX * TEXTS_BYTES) /* error texts kept for all requests */
#define ANSWER_BYTES      (JOB_OPTION_WHY_SIZE * 8 + 200)
#define STORED            "{\"line\":%" PRIu32 ",\"id\":\"%s\",\"duplicate\":%s"

/* The result of a line. `at` is the job's ID, or the position in `texts` of the reason for an
 * error. */
struct entry {
    uint64_t at;
    uint32_t line;
    int16_t error;
    bool answered : 1, duplicate : 1, member : 1; /* member: its batch has a number in `batches` */
};

/* A block of entries. It is aligned to its size, so that on_ack() can find the chunk, and from it
 * the upload, by the address of an entry. */
struct chunk {
    struct bulk *bulk;
    struct chunk *next;
    struct entry entries[CHUNK_BYTES / sizeof(struct entry) - 1];
};
_Static_assert(sizeof(struct entry) == 2 * sizeof(void *), "entries fill the chunk");
_Static_assert(sizeof(struct chunk) == CHUNK_BYTES, "a chunk is found by its entries' addresses");
#define CHUNK_ENTRIES (CHUNK_BYTES / sizeof(struct entry) - 1)

struct bulk {
    struct web *web;
    struct request *request; /* NULL: the request has ended */
    struct pending pending;  /* detects silent brokers */
    struct queued_submit queued;
    size_t share; /* its part of SMALL_TOTAL_BYTES; 0: the upload is large */
    struct chunk *first, *last, *out_chunk; /* out_chunk has the next entry to send */
    uint32_t count, cap, out_count;         /* entries used, allocated, and sent to the client */
    uint32_t line_number;                   /* of the line being processed, from 1 */
    uint64_t unacked;                       /* jobs without an acknowledgement */
    uint64_t progress_ms;                   /* when the upload last made progress */
    bool closed;                            /* no more jobs are submitted */
    struct entry timeout_result;            /* if set, the result of all unacknowledged jobs */
    int line_error;                         /* why the current line is not being buffered, or 0 */
    bool lowest_away;
    bool complete, answering; /* the body is complete; the answer has started */
    struct buf line;          /* an incomplete line, or a whole one that waits for room */
    struct buf texts;         /* error texts, each with its NUL; the first is empty */
    struct idempotency_keys keys;
    char key[KEY_MAX_BYTES + 1];
    bool temporary_keys, in_order;
    bool watch_tokens;  /* only on request, since they take a quarter of the time */
    struct buf batches; /* for watch tokens: submit_batch_name_hash() of each member */
    size_t out_batches;
    struct sequence sequence;
    char text[ANSWER_BYTES]; /* the line of the answer that is being sent */
    size_t text_len, text_sent;
};

static void bulk_free(struct bulk *b)
{
    for (struct chunk *c = b->first, *next; c; c = next) {
        next = c->next;
        free(c);
    }
    if (!b->share)
        b->web->bulks.large--;
    b->web->bulks.shares_bytes -= b->share;
    b->web->bulks.texts_bytes -= b->texts.len;
    buf_fini(&b->line);
    buf_fini(&b->texts);
    buf_fini(&b->batches);
    idempotency_keys_fini(&b->keys);
    sequence_fini(&b->sequence);
    free(b);
}

/* ---- answers ---- */

/* Appends an entry for the current line's result. Returns NULL when out of memory. */
static struct entry *append_line_result(struct bulk *b)
{
    if (b->count == b->cap) {
        struct chunk *c = aligned_alloc(CHUNK_BYTES, CHUNK_BYTES);
        if (!c)
            return NULL;
        c->bulk = b;
        c->next = NULL;
        if (b->last)
            b->last->next = c;
        else
            b->first = b->out_chunk = c;
        b->last = c;
        b->cap += CHUNK_ENTRIES;
    }
    struct entry *e = &b->last->entries[b->count++ % CHUNK_ENTRIES];
    *e = (struct entry){.line = b->line_number};
    return e;
}

static void set_line_error(struct bulk *b, struct entry *e, int error, const char *text)
{
    size_t len = text ? strlen(text) + 1 : 0;
    e->answered = true;
    e->error = (int16_t)error;
    e->at = 0;
    if (len <= 1 || b->texts.len + len > TEXTS_BYTES ||
        b->web->bulks.texts_bytes + len > ALL_TEXTS_BYTES || buf_append(&b->texts, text, len))
        return;
    e->at = b->texts.len - len;
    b->web->bulks.texts_bytes += len;
}

static size_t format_result_line(const struct bulk *b, const struct entry *e, char to[ANSWER_BYTES])
{
    char id[MUSTER_ID_TEXT_BYTES], watch[SUBMIT_TOKENS_BYTES];
    const char *duplicate = e->duplicate ? "true" : "false";
    if (!e->error) {
        muster_id_format(e->at, id);
        uint64_t batch = e->member ? slice_u64_at(buf_slice(&b->batches), b->out_batches) : 0;
        *watch = '\0';
        if (b->watch_tokens)
            submit_format_watch_tokens(b->request, e->at, batch, watch);
        return (size_t)snprintf(to, ANSWER_BYTES, STORED "%s}\n", e->line, id, duplicate, watch);
    }
    const char *why = e->at ? (const char *)b->texts.data + e->at : problem_text(e->error);
    char message[ANSWER_BYTES];
    (void)snprintf(message, sizeof message, "%s%s", why, submit_error_suffix(e->error));
    struct buf text, json;
    buf_init(&text, ANSWER_BYTES);
    buf_init(&json, ANSWER_BYTES);
    wire_cstr(&text, message);
    (void)buf_printf(&json,
                     "{\"line\":%" PRIu32 ",\"error\":{\"code\":\"%s\",\"message\":", e->line,
                     err_code(e->error));
    int error = msgpack_to_json(buf_slice(&text), &json);
    error = error ? error : buf_printf(&json, "}}\n");
    size_t len = error || json.len > ANSWER_BYTES ? 0 : json.len;
    if (len)
        memcpy(to, json.data, len);
    buf_fini(&text);
    buf_fini(&json);
    return len;
}

/* Writes the next line of the answer into `text`. Returns false if it is not known yet, or there
 * are no more. */
static bool prepare_next_result_line(struct bulk *b)
{
    if (b->out_count == b->count)
        return false;
    const struct entry *e = &b->out_chunk->entries[b->out_count % CHUNK_ENTRIES];
    struct entry timeout_result = b->timeout_result;
    timeout_result.line = e->line;
    if (!e->answered && !timeout_result.answered)
        return false;
    b->text_sent = 0;
    b->text_len = format_result_line(b, e->answered ? e : &timeout_result, b->text);
    if (e->member)
        b->out_batches++;
    b->out_count++;
    if (b->out_count % CHUNK_ENTRIES == 0)
        b->out_chunk = b->out_chunk->next;
    return true;
}

/* Copies result lines into the HTTP stream. A line that does not fit into `max` bytes is continued
 * in the next call. */
static long stream_result_lines(struct request *r, char *to, size_t max)
{
    struct bulk *b = r->state;
    size_t used = 0;
    while (used < max && (b->text_sent < b->text_len || prepare_next_result_line(b))) {
        size_t left = b->text_len - b->text_sent, now = left < max - used ? left : max - used;
        memcpy(to + used, b->text + b->text_sent, now);
        b->text_sent += now;
        used += now;
    }
    return used || b->out_count < b->count ? (long)used : HTTP_STREAM_END;
}

static void on_ack(void *user, const struct muster_ack *ack)
{
    struct entry *e = user;
    struct bulk *b = ((struct chunk *)((uintptr_t)e & ~(uintptr_t)(CHUNK_BYTES - 1)))->bulk;
    b->unacked--;
    b->progress_ms = clock_ms();
    if (ack->error == MUSTER_EDENIED && b->request)
        admission_log_refusal(b->request, ack->text);
    if (ack->error) {
        set_line_error(b, e, ack->error, ack->text);
    } else {
        e->answered = true;
        e->at = ack->id;
        e->duplicate = ack->duplicate;
    }
    if (!b->request && b->unacked == 0)
        bulk_free(b);
    else if (b->request && b->answering)
        http_resume_request(b->request);
}

/* ---- lines ---- */

static void add_idempotency_key(struct bulk *b, struct new_job *job, char key[KEY_MAX_BYTES + 1])
{
    struct job_value *own = &job->options.values[JOB_OPTION_idempotency_key];
    if (!b->keys.key || own->text ||
        idempotency_keys_make(&b->keys, b->line_number, SLICE_EMPTY, key))
        return;
    *own = (struct job_value){key, strlen(key)};
}

static void record_batch_watch_hash(struct bulk *b, struct entry *e, const struct new_job *job)
{
    uint8_t bytes[sizeof(uint64_t)];
    uint64_t number = submit_batch_name_hash(b->request, job);
    column_put_u64(bytes, 0, number);
    if (number)
        e->member = buf_append(&b->batches, bytes, sizeof bytes) == 0;
}

/* Jobs with flow options, such as a group or a batch, go to the lowest shard. Once one is refused
 * because that shard is away, so are the later ones, which must not overtake it. */
static int check_job_shard_available(struct bulk *b, const struct new_job *job)
{
    if (job->options.flow && b->lowest_away)
        return MUSTER_ESHARD_AWAY;
    int error = client_check_shard(b->web->client, job);
    if (job->options.flow && error == MUSTER_ESHARD_AWAY)
        b->lowest_away = true;
    return error;
}

/* Parses a line and submits its job, or records why that failed. Returns MUSTER_EFULL if the job
 * must wait for room, and then the line has no entry yet. */
static int submit_line_job(struct bulk *b, struct slice text)
{
    struct ndjson_line *line = &b->web->line;
    const struct new_job template = submit_defaults_with_traceparent(b->request);
    char why[512] = "", key[KEY_MAX_BYTES + 1];
    line->alone = false;
    line->gets_key = b->keys.key != NULL;
    int error = ndjson_parse(line, (const char *)text.data, text.len, &template, why, sizeof why);
    struct entry *e = append_line_result(b);
    if (!e)
        return MUSTER_ENOMEM;
    if (!error)
        error = redact_check_input(line->job.args, why, sizeof why);
    if (!error && !token_scope_allows_submit(b->request, &line->job, why, sizeof why))
        error = MUSTER_EDENIED;
    if (!error) {
        add_idempotency_key(b, &line->job, key);
        error = check_job_shard_available(b, &line->job);
    }
    if (!error) {
        line->job.temporary_key = b->temporary_keys;
        line->job.in_order = b->in_order;
        line->job.sequence = &b->sequence;
        line->job.on_ack = on_ack;
        line->job.user = e;
        error = submit_send(b->web, &line->job, why, sizeof why);
        if (!error)
            b->unacked++;
    }
    if (!error && b->watch_tokens)
        record_batch_watch_hash(b, e, &line->job);
    if (error == MUSTER_EFULL)
        b->count--;
    else if (error)
        set_line_error(b, e, error, *why ? why : err_text(error));
    return error == MUSTER_EFULL ? error : 0;
}

/* Gives the current line this error as its result, and ignores all later lines. */
static void refuse_remaining_lines(struct bulk *b, int error, const char *why)
{
    char text[128];
    struct entry *e = b->closed ? NULL : append_line_result(b);
    b->closed = true;
    (void)snprintf(text, sizeof text, "%s; this line and the following lines were not submitted",
                   why);
    if (e)
        set_line_error(b, e, error, text);
}

/* Submits, skips or refuses one line of the body. Returns false if its job must wait for room; the
 * caller then tries the line again later. */
static bool process_line(struct bulk *b, struct slice text)
{
    int error = 0;
    b->line_number++;
    if (b->line_error == MUSTER_ETOOBIG && !b->closed) {
        struct entry *e = append_line_result(b);
        if (e)
            set_line_error(b, e, MUSTER_ETOOBIG, "the line exceeds the max-body limit");
    } else if (b->line_error) {
        refuse_remaining_lines(b, b->line_error, problem_text(b->line_error));
    } else if (b->closed || ndjson_is_blank(text)) {
        return true;
    } else if (b->count >= LINES_MAX) {
        refuse_remaining_lines(b, MUSTER_EFULL, "a request can contain at most 1000000 jobs");
    } else if (!admission_token_still_valid(b->request)) {
        refuse_remaining_lines(b, MUSTER_EDENIED, "the token was revoked or has expired");
    } else {
        error = submit_line_job(b, text);
    }
    if (error == MUSTER_ENOMEM)
        refuse_remaining_lines(b, error, problem_text(error));
    if (error != MUSTER_EFULL)
        return true;
    b->line_number--;
    return false;
}

/* Processes the buffered line, which must be complete. Returns false if its job still waits for
 * room. */
static bool process_buffered_line(struct bulk *b)
{
    if (!process_line(b, buf_slice(&b->line))) {
        submit_queue_add(b->web, &b->queued);
        return false;
    }
    buf_reset(&b->line);
    b->line_error = 0;
    return true;
}

static void buffer_line_part(struct bulk *b, struct slice part)
{
    if (b->line_error)
        return;
    int error = body_limit_check(b->web, b->line.len + part.len);
    b->line_error = error ? error : buf_append(&b->line, part.data, part.len);
    if (b->line_error)
        buf_reset(&b->line);
}

static bool is_waiting_for_room(const struct bulk *b)
{
    return !list_empty(&b->queued.link);
}

/* Processes the complete lines of `part` without copying them. An incomplete line is buffered, and
 * so is one whose job must wait for room, which ends the loop. Returns the number of bytes
 * consumed. */
static size_t process_lines(struct bulk *b, struct slice part)
{
    size_t at = 0;
    while (at < part.len && !is_waiting_for_room(b)) {
        const uint8_t *begin = part.data + at, *end = memchr(begin, '\n', part.len - at);
        struct slice line = slice_of(begin, end ? (size_t)(end - begin) : part.len - at);
        at += end ? line.len + 1 : line.len;
        if (end && !b->line.len && !b->line_error && process_line(b, line))
            continue;
        buffer_line_part(b, line);
        if (end)
            (void)process_buffered_line(b);
    }
    return at;
}

/* ---- the request ---- */

/* Processes the last line, which may lack a newline, and starts the answer. */
static void finish_upload_and_answer(struct bulk *b)
{
    if ((b->line.len || b->line_error) && !process_buffered_line(b))
        return;
    b->answering = true;
    http_answer_stream(b->request, "application/x-ndjson", stream_result_lines);
}

/* Answers with an error, and returns true, if the first bytes show that the body is not one job per
 * line. */
static bool refuse_if_not_ndjson(struct request *r, struct slice begin)
{
    const char *other = encoding_check_and_skip_bom(&begin),
               *what = other ? NULL : format_hint_detect(begin);
    if (other)
        answer_problem(r, MUSTER_EINVAL, "the body is %s", other);
    else if (what)
        answer_problem(r, MUSTER_EINVAL,
                       "the body %s, but this endpoint expects one job per line; to import rows of "
                       "data, use `muster import FILE --kind KIND --each`",
                       what);
    return other || what;
}

static size_t on_body(struct request *r, struct slice part)
{
    struct bulk *b = r->state;
    b->complete = part.len == 0;
    if (is_waiting_for_room(b))
        return 0;
    b->progress_ms = clock_ms();
    if (b->complete) {
        finish_upload_and_answer(b);
        return 0;
    }
    if (!b->line_number && !b->line.len && !b->line_error && refuse_if_not_ndjson(r, part))
        return part.len;
    return process_lines(b, part);
}

static void resume_upload(struct bulk *b)
{
    if (b->complete && !b->answering)
        finish_upload_and_answer(b);
    else
        http_resume_request(b->request);
}

static bool retry_buffered_line(struct queued_submit *waiting)
{
    struct bulk *b = CONTAINER_OF(waiting, struct bulk, queued);
    if (!process_buffered_line(b))
        return false;
    list_remove(&b->queued.link);
    b->progress_ms = clock_ms();
    resume_upload(b);
    return true;
}

/* Waits again if the upload is making progress, or is waiting only for its client. Otherwise, the
 * unacknowledged jobs time out and the remaining lines are refused. */
static void extend_or_time_out_upload(struct pending *p, int error)
{
    struct bulk *b = CONTAINER_OF(p, struct bulk, pending);
    bool waits = b->unacked || is_waiting_for_room(b);
    uint64_t until_ms = b->progress_ms + b->web->options.timeout_ms;
    if (!error && (!waits || clock_ms() < until_ms)) {
        pending_start_timeout(p, b->request, 0);
        if (waits)
            p->until_ms = until_ms;
        return;
    }
    error = error ? error : submit_timeout_cause(b->web);
    if (!b->answering) {
        b->line_number++;
        /* These lines were certainly not stored, so their error must not be a timeout. */
        refuse_remaining_lines(b, error == MUSTER_ETIMEOUT ? MUSTER_EBUSY : error,
                               problem_text(error));
    }
    set_line_error(b, &b->timeout_result, MUSTER_ETIMEOUT, pending_error_text(b->request, error));
    list_remove(&b->queued.link);
    buf_reset(&b->line);
    b->line_error = 0;
    resume_upload(b);
}

static void on_request_end(struct request *r)
{
    struct bulk *b = r->state;
    pending_remove(&b->pending);
    list_remove(&b->queued.link);
    b->request = NULL;
    if (b->unacked == 0)
        bulk_free(b);
}

/* Returns the bytes that this upload takes of SMALL_TOTAL_BYTES. Returns 0 if it counts as large:
 * it is too long, has no Content-Length, or the small ones have used up their total. */
static size_t small_upload_budget_share(const struct request *r)
{
    if (r->body_size > SMALL_BYTES)
        return 0;
    size_t share = (size_t)r->body_size + SHARE_EXTRA;
    return r->web->bulks.shares_bytes + share <= SMALL_TOTAL_BYTES ? share : 0;
}

void web_bulk(struct request *r)
{
    size_t share = small_upload_budget_share(r);
    struct bulk *b = share || r->web->bulks.large < LARGE_MAX ? calloc(1, sizeof *b) : NULL;
    if (!b) {
        answer_problem(r, MUSTER_EBUSY, "too many job uploads are in progress");
        return;
    }
    if (!submit_parse_idempotency_key(r, KEY_MAX_BYTES - IDEMPOTENCY_KEY_PLACE_BYTES, b->key) ||
        !param_flag(r, "temporary_key", &b->temporary_keys) ||
        !param_flag(r, "in_order", &b->in_order) ||
        !param_flag(r, "watch_tokens", &b->watch_tokens)) {
        free(b);
        return;
    }
    /* The key in the header is extended for each line, as in `muster submit --file`. */
    idempotency_keys_init(&b->keys, *b->key ? b->key : NULL, false);
    sequence_init(&b->sequence, b->in_order);
    if (!share)
        r->web->bulks.large++;
    r->web->bulks.shares_bytes += share;
    b->share = share;
    b->web = r->web;
    b->request = r;
    b->pending.late = extend_or_time_out_upload;
    b->queued.again = retry_buffered_line;
    list_init(&b->queued.link);
    buf_init(&b->line, body_limit_ceiling(r->web));
    buf_init(&b->batches, LINES_MAX * sizeof(uint64_t));
    buf_init(&b->texts, TEXTS_BYTES);
    (void)buf_append(&b->texts, "", 1);
    r->web->bulks.texts_bytes += b->texts.len;
    r->state = b;
    r->on_end = on_request_end;
    r->on_body = on_body;
    pending_start_timeout(&b->pending, r, 0);
}
