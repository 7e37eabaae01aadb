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
#include "client/web/api/submit.h"
#include "client/web/http/params.h"
#include "client/web/request/admission.h"
#include "client/web/request/job_batch_scope.h"
#include "client/web/request/pending.h"
#include "client/web/request/submit_queue.h"
#include "client/web/request/token_scope.h"
#include "client/web/routes.h"
#include "client/web/web.h"
#include "proto/base/os/clock.h"
#include "proto/base/text/encoding_detect.h"
#include "proto/json/json.h"
#include "proto/wire/wire.h"

#define LARGE_MAX       8
#define SMALL_BYTES     (1u << 20)  /* of a body, as announced */
#define SHARES_BYTES    (32u << 20) /* of all small uploads */
#define SHARE_EXTRA     8192        /* for the first chunk and struct bulk */
#define LINES_MAX       1000000
#define CHUNK_BYTES     65536
#define TEXTS_BYTES     (1u << 20) /* of all error texts in a request; after that, only the codes */
#define ALL_TEXTS_BYTES ((size_t)LARGE_MAX * TEXTS_BYTES) /* the same for all requests */
#define ANSWER_BYTES    (JOB_OPTION_WHY_SIZE * 8 + 200)
#define STORED          "{\"line\":%" PRIu32 ",\"id\":\"%s\",\"duplicate\":%s"

/* The result of a line. `at` is the job's ID, or the position in `texts` of the reason for an
 * error. */
struct entry {
    uint64_t at;
    uint32_t line;
    int16_t error;
    bool answered : 1, duplicate : 1, member : 1; /* member: it has a number in `batches` */
};

/* Aligned, so that the address of an entry leads to its chunk. */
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
    size_t share;                      /* of SHARES_BYTES; 0: it counts as large */
    struct chunk *first, *last, *told; /* told: where the answer continues */
    uint32_t count, cap, told_count;   /* entries */
    uint32_t number;                   /* of the current line */
    uint64_t open;                     /* jobs without an acknowledgement */
    uint64_t moved_ms;                 /* when there was progress */
    bool closed;                       /* no more jobs are submitted */
    struct entry lost;                 /* the result for all jobs that still wait, if it is set */
    bool long_line, lowest_away;
    bool complete, answering; /* the body is complete; the answer has started */
    struct buf line;          /* an incomplete line, or a whole one that waits for room */
    struct buf texts;         /* each ends with NUL; the first one is empty */
    struct idempotency_keys keys;
    char key[KEY_MAX_BYTES + 1];
    bool temporary_keys;
    bool watch_tokens;  /* only on request: they cost a quarter of the time */
    struct buf batches; /* for watch tokens: submit_batch_number() of each member */
    size_t told_batches;
    struct job_batch_scope scope;
    char text[ANSWER_BYTES]; /* the line of the answer that is being sent */
    size_t text_len, text_sent;
};

static void bulk_free(struct bulk *b)
{
    for (struct chunk *c = b->first, *next; c; c = next) {
        next = c->next;
        free(c);
    }
    b->web->bulks.large -= !b->share;
    b->web->bulks.shares_bytes -= b->share;
    b->web->bulks.texts_bytes -= b->texts.len;
    buf_fini(&b->line);
    buf_fini(&b->texts);
    buf_fini(&b->batches);
    idempotency_keys_fini(&b->keys);
    free(b);
}

/* ---- answers ---- */

/* Returns NULL when out of memory. */
static struct entry *entry_new(struct bulk *b)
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
            b->first = b->told = c;
        b->last = c;
        b->cap += CHUNK_ENTRIES;
    }
    struct entry *e = &b->last->entries[b->count++ % CHUNK_ENTRIES];
    *e = (struct entry){.line = b->number};
    return e;
}

static void answer(struct bulk *b, struct entry *e, int error, const char *text)
{
    size_t len = text ? strlen(text) + 1 : 0;
    e->answered = 1;
    e->error = (int16_t)error;
    e->at = 0;
    if (len <= 1 || b->texts.len + len > TEXTS_BYTES ||
        b->web->bulks.texts_bytes + len > ALL_TEXTS_BYTES || buf_append(&b->texts, text, len))
        return;
    e->at = b->texts.len - len;
    b->web->bulks.texts_bytes += len;
}

static size_t write_entry(const struct bulk *b, const struct entry *e, char to[ANSWER_BYTES])
{
    char id[MUSTER_ID_TEXT_BYTES], watch[SUBMIT_TOKENS_BYTES];
    const char *duplicate = e->duplicate ? "true" : "false";
    if (!e->error) {
        muster_id_format(e->at, id);
        uint64_t batch = e->member ? slice_u64_at(buf_slice(&b->batches), b->told_batches) : 0;
        *watch = '\0';
        if (b->watch_tokens)
            submit_format_watch_tokens(b->request, e->at, batch, watch);
        return (size_t)snprintf(to, ANSWER_BYTES, STORED "%s}\n", e->line, id, duplicate, watch);
    }
    struct buf text, json;
    buf_init(&text, ANSWER_BYTES);
    buf_init(&json, ANSWER_BYTES);
    wire_cstr(&text, e->at ? (const char *)b->texts.data + e->at : problem_text(e->error));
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
static bool next_answer(struct bulk *b)
{
    if (b->told_count == b->count)
        return false;
    const struct entry *e = &b->told->entries[b->told_count % CHUNK_ENTRIES];
    struct entry lost = b->lost;
    lost.line = e->line;
    if (!e->answered && !lost.answered)
        return false;
    b->text_sent = 0;
    b->text_len = write_entry(b, e->answered ? e : &lost, b->text);
    b->told_batches += e->member;
    if (++b->told_count % CHUNK_ENTRIES == 0)
        b->told = b->told->next;
    return true;
}

/* `max` may be too small for a whole line. */
static long fill(struct request *r, char *to, size_t max)
{
    struct bulk *b = r->state;
    size_t used = 0;
    while (used < max && (b->text_sent < b->text_len || next_answer(b))) {
        size_t left = b->text_len - b->text_sent, now = left < max - used ? left : max - used;
        memcpy(to + used, b->text + b->text_sent, now);
        b->text_sent += now;
        used += now;
    }
    return used || b->told_count < b->count ? (long)used : HTTP_STREAM_END;
}

static void on_ack(void *user, const struct muster_ack *ack)
{
    struct entry *e = user;
    struct bulk *b = ((struct chunk *)((uintptr_t)e & ~(uintptr_t)(CHUNK_BYTES - 1)))->bulk;
    b->open--;
    b->moved_ms = clock_ms();
    if (ack->error) {
        answer(b, e, ack->error, ack->text);
    } else {
        e->answered = 1;
        e->at = ack->id;
        e->duplicate = ack->duplicate;
    }
    if (!b->request && b->open == 0)
        bulk_free(b);
    else if (b->request && b->answering)
        http_wake(b->request);
}

/* ---- lines ---- */

static void add_key(struct bulk *b, struct new_job *job, char key[KEY_MAX_BYTES + 1])
{
    struct job_value *own = &job->options.values[JOB_OPTION_idempotency_key];
    if (!b->keys.key || own->text || idempotency_keys_make(&b->keys, b->number, SLICE_EMPTY, key))
        return;
    *own = (struct job_value){key, strlen(key)};
}

static void note_batch(struct bulk *b, struct entry *e, const struct new_job *job)
{
    uint8_t bytes[sizeof(uint64_t)];
    uint64_t number = submit_batch_number(b->request, job);
    column_put_u64(bytes, 0, number);
    e->member = number && !buf_append(&b->batches, bytes, sizeof bytes);
}

/* Once a job for the lowest shard is refused, so are the later ones, which must not overtake it. */
static int check_shard(struct bulk *b, const struct new_job *job)
{
    if (job->options.flow && b->lowest_away)
        return MUSTER_ESHARD_AWAY;
    int error = client_check_shard(b->web->client, job);
    b->lowest_away |= job->options.flow && error == MUSTER_ESHARD_AWAY;
    return error;
}

/* Submits the job of a line. MUSTER_EFULL: there was no room, and it is not counted yet. */
static int take_job(struct bulk *b, struct slice text)
{
    struct ndjson_line *line = &b->web->line;
    const struct new_job template = submit_template(b->request);
    char why[512] = "", key[KEY_MAX_BYTES + 1];
    line->alone = false;
    int error = ndjson_parse(line, (const char *)text.data, text.len, &template, why, sizeof why);
    struct entry *e = entry_new(b);
    if (!e)
        return MUSTER_ENOMEM;
    if (!error && !token_scope_allows_submit(b->request, &line->job, why, sizeof why))
        error = MUSTER_EDENIED;
    if (!error) {
        add_key(b, &line->job, key);
        error = check_shard(b, &line->job);
    }
    if (!error)
        error = job_batch_scope_check(&b->scope, b->request, &line->job, why, sizeof why);
    if (!error) {
        line->job.temporary_key = b->temporary_keys;
        line->job.on_ack = on_ack;
        line->job.user = e;
        error = submit_send(b->web, &line->job, why, sizeof why);
        b->open += !error;
    }
    if (!error && b->watch_tokens)
        note_batch(b, e, &line->job);
    if (error == MUSTER_EFULL)
        b->count--;
    else if (error)
        answer(b, e, error, *why ? why : err_text(error));
    return error == MUSTER_EFULL ? error : 0;
}

/* Makes this line the last one with an answer. */
static void refuse_rest(struct bulk *b, int error, const char *why)
{
    char text[128];
    struct entry *e = b->closed ? NULL : entry_new(b);
    b->closed = true;
    (void)snprintf(text, sizeof text, "%s: nothing from this line on was submitted", why);
    if (e)
        answer(b, e, error, text);
}

/* Returns false if there was no room. */
static bool take_line(struct bulk *b, struct slice text)
{
    int error = 0;
    b->number++;
    if (b->long_line && !b->closed) {
        struct entry *e = entry_new(b);
        if (e)
            answer(b, e, MUSTER_ETOOBIG, "the line is longer than max-body");
    } else if (b->closed || ndjson_is_blank(text)) {
        return true;
    } else if (b->count >= LINES_MAX) {
        refuse_rest(b, MUSTER_EFULL, "a request may have 1000000 jobs");
    } else if (!admission_is_still_valid(b->request)) {
        refuse_rest(b, MUSTER_EDENIED, "the token was revoked, or has ended");
    } else {
        error = take_job(b, text);
    }
    if (error == MUSTER_ENOMEM)
        refuse_rest(b, error, problem_text(error));
    if (error != MUSTER_EFULL)
        return true;
    b->number--;
    return false;
}

/* Takes the kept line, if it is complete. Returns false if it still waits for room. */
static bool take_kept(struct bulk *b)
{
    if (!take_line(b, buf_slice(&b->line))) {
        submit_queue_wait(b->web, &b->queued);
        return false;
    }
    buf_reset(&b->line);
    b->long_line = false;
    return true;
}

static void keep(struct bulk *b, struct slice part)
{
    if (!b->long_line && buf_append(&b->line, part.data, part.len)) {
        buf_reset(&b->line);
        b->long_line = true;
    }
}

static bool waits_for_room(const struct bulk *b)
{
    return !list_empty(&b->queued.link);
}

/* Takes complete lines directly from `part`, until one finds no room, which is then kept. Returns
 * the number of bytes taken. */
static size_t take_lines(struct bulk *b, struct slice part)
{
    size_t at = 0;
    while (at < part.len && !waits_for_room(b)) {
        const uint8_t *begin = part.data + at, *end = memchr(begin, '\n', part.len - at);
        struct slice line = slice_of(begin, end ? (size_t)(end - begin) : part.len - at);
        at += line.len + (end != NULL);
        if (end && !b->line.len && !b->long_line && take_line(b, line))
            continue;
        keep(b, line);
        if (end)
            (void)take_kept(b);
    }
    return at;
}

/* ---- the request ---- */

/* The body is complete, but its last line may lack a newline. */
static void finish(struct bulk *b)
{
    if ((b->line.len || b->long_line) && !take_kept(b))
        return;
    b->answering = true;
    http_stream(b->request, "application/x-ndjson", fill);
}

/* Refuses a body as a whole if it cannot have one job per line. */
static bool refuse_format(struct request *r, struct slice begin)
{
    const char *other = encoding_check_start(&begin), *what = other ? NULL : format_hint(begin);
    if (other)
        answer_problem(r, MUSTER_EINVAL, "the body is %s", other);
    else if (what)
        answer_problem(
            r, MUSTER_EINVAL,
            "the body %s, but this call needs one job per line; for rows of data, use: muster "
            "import FILE --kind KIND --each",
            what);
    return other || what;
}

static size_t on_body(struct request *r, struct slice part)
{
    struct bulk *b = r->state;
    b->complete = part.len == 0;
    if (waits_for_room(b))
        return 0;
    b->moved_ms = clock_ms();
    if (b->complete) {
        finish(b);
        return 0;
    }
    if (!b->number && !b->line.len && !b->long_line && refuse_format(r, part))
        return part.len;
    return take_lines(b, part);
}

static void go_on(struct bulk *b)
{
    if (b->complete && !b->answering)
        finish(b);
    else
        http_wake(b->request);
}

static bool again(struct queued_submit *waiting)
{
    struct bulk *b = CONTAINER_OF(waiting, struct bulk, queued);
    if (!take_kept(b))
        return false;
    list_remove(&b->queued.link);
    b->moved_ms = clock_ms();
    go_on(b);
    return true;
}

/* The brokers have made no progress with their jobs for a while, so the rest is refused. */
static void late(struct pending *p, int error)
{
    struct bulk *b = CONTAINER_OF(p, struct bulk, pending);
    char why[256];
    bool waits = b->open || waits_for_room(b);
    uint64_t until_ms = b->moved_ms + b->web->options.timeout_ms;
    if (!error && (!waits || clock_ms() < until_ms)) {
        pending_add(p, b->request, 0);
        if (waits)
            p->until_ms = until_ms;
        return;
    }
    error = error ? error : submit_timeout_cause(b->web);
    if (!b->answering) {
        b->number++;
        /* a timeout would mean that it may have been stored */
        refuse_rest(b, error == MUSTER_ETIMEOUT ? MUSTER_EBUSY : error, problem_text(error));
    }
    (void)snprintf(why, sizeof why, "%s; " SUBMIT_UNSURE, pending_error_text(b->request, error));
    answer(b, &b->lost, MUSTER_ETIMEOUT, why);
    list_remove(&b->queued.link);
    buf_reset(&b->line);
    b->long_line = false;
    go_on(b);
}

static void on_end(struct request *r)
{
    struct bulk *b = r->state;
    pending_remove(&b->pending);
    list_remove(&b->queued.link);
    job_batch_scope_fini(&b->scope);
    b->request = NULL;
    if (b->open == 0)
        bulk_free(b);
}

/* Returns 0 if the upload is large, has no announced size, or finds no room among the small. */
static size_t share_of(const struct request *r)
{
    if (r->body_size > SMALL_BYTES)
        return 0;
    size_t share = (size_t)r->body_size + SHARE_EXTRA;
    return r->web->bulks.shares_bytes + share <= SHARES_BYTES ? share : 0;
}

void web_bulk(struct request *r)
{
    size_t share = share_of(r);
    struct bulk *b = share || r->web->bulks.large < LARGE_MAX ? calloc(1, sizeof *b) : NULL;
    if (!b) {
        answer_problem(r, MUSTER_EBUSY, "too many uploads of jobs are under way");
        return;
    }
    if (!submit_parse_key(r, KEY_MAX_BYTES - IDEMPOTENCY_KEY_PLACE_BYTES, b->key) ||
        !param_flag(r, "temporary_key", &b->temporary_keys) ||
        !param_flag(r, "watch_tokens", &b->watch_tokens)) {
        free(b);
        return;
    }
    /* the key in the header is extended for each line, as in submit --file */
    idempotency_keys_init(&b->keys, *b->key ? b->key : NULL, false);
    r->web->bulks.large += !share;
    r->web->bulks.shares_bytes += share;
    b->share = share;
    b->web = r->web;
    b->request = r;
    b->pending.late = late;
    b->queued.again = again;
    list_init(&b->queued.link);
    buf_init(&b->line, r->web->options.max_body);
    buf_init(&b->batches, LINES_MAX * sizeof(uint64_t));
    buf_init(&b->texts, TEXTS_BYTES);
    (void)buf_append(&b->texts, "", 1);
    r->web->bulks.texts_bytes += b->texts.len;
    r->state = b;
    r->on_end = on_end;
    r->on_body = on_body;
    pending_add(&b->pending, r, 0);
}
