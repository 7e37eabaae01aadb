/* events.c: GET /v1/events: the feed's events for HTTP clients. */
#include "client/web/events/events.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

#include "client/feed/feed_subscriber.h"
#include "client/lib/reply_fields.h"
#include "client/web/events/follow_auth_wait.h"
#include "client/web/http/problem.h"
#include "client/web/request/redact.h"
#include "client/web/routes.h"
#include "proto/base/os/clock.h"
#include "proto/base/text/nearest.h"
#include "proto/base/text/words.h"
#include "proto/wire/wire.h"

#define BEGIN_MS       1000 /* maximum wait for the feed to be live before the stream starts */
#define NOWHERE        UINT64_MAX
#define TEXT_MAX_BYTES (1u << 20)

struct reader {
    struct stream stream;
    struct feed_listener listener;
    struct list link; /* in events.waiting, until its stream begins */
    struct topics topics;
    uint64_t begin_ms;
    uint64_t place;  /* ring position of the next event that may match, or NOWHERE */
    uint64_t number; /* the number of the last event that it has passed */
    const char *gap; /* why it has missed events; NULL: it has not */
    char words[];
};

static struct events *server_events_state(const struct reader *r)
{
    return r->stream.request->web->events;
}

/* Whether the reader's token may see an event of this queue. Events without a queue need an
 * unrestricted token. */
static bool may_see_queue(const struct reader *r, struct slice queue)
{
    const struct grant *g = &r->stream.request->grant;
    return queue.len ? grant_reaches_queue(g, queue) : grant_is_unrestricted(g);
}

/* ---- sending events ---- */

static void put_event_id(struct reader *r)
{
    stream_print(&r->stream, "id: %s-%" PRIx64 "\n", server_events_state(r)->start, r->number);
}

/* Tells the reader that it has missed events. Its unread ones are skipped, since the state that it
 * will now fetch includes them. */
static void put_gap_event(struct reader *r)
{
    r->place = NOWHERE;
    r->number = server_events_state(r)->ring.last;
    put_event_id(r);
    stream_print(&r->stream, "event: gap\ndata: {\"reason\":\"%s\"}\n\n", r->gap);
    r->gap = NULL;
}

/* Finds the next record for this reader. */
static bool next_matching_record(struct reader *r, struct ring_record *ret)
{
    enum ring_found found = RING_END;
    while (r->place != NOWHERE) {
        found = ring_read(&server_events_state(r)->ring, &r->place, ret);
        if (found != RING_RECORD)
            break;
        r->number = ret->number;
        if (ret->text.len && topics_want(&r->topics, ret->topic) && may_see_queue(r, ret->queue))
            return true;
    }
    r->place = NOWHERE;
    if (found == RING_BEHIND)
        r->gap = "slow";
    return false;
}

static bool put_next_event(struct stream *s)
{
    struct reader *r = CONTAINER_OF(s, struct reader, stream);
    struct ring_record record;
    if (!r->gap && next_matching_record(r, &record)) {
        put_event_id(r);
        stream_put(s, record.text);
        return true;
    }
    if (r->gap) {
        put_gap_event(r);
        return true;
    }
    if (!s->idle)
        return false;
    /* Send an ID without an event, so that the reader can also resume before its first event, or
     * after a quiet period. */
    s->idle = false;
    r->number = server_events_state(r)->ring.last;
    put_event_id(r);
    stream_put(s, slice_str("\n"));
    return true;
}

/* Wakes a reader that is up to date and wants this record. A reader that is behind will reach the
 * record by itself. */
static void wake_reader_if_interested(struct feed_listener *l, const struct ring_record *record,
                                      uint64_t place)
{
    struct reader *r = CONTAINER_OF(l, struct reader, listener);
    if (r->place != NOWHERE || !list_empty(&r->link) || !topics_want(&r->topics, record->topic) ||
        !may_see_queue(r, record->queue))
        return;
    r->place = place;
    stream_wake(&r->stream);
}

/* Adds an event to the ring, and notifies the readers of all watches to which it is new. */
static void publish_event(struct events *e, struct slice topic, struct slice queue,
                          const struct buf *text)
{
    struct ring_record record = {.topic = topic, .queue = queue, .text = buf_slice(text)};
    uint64_t place = e->ring.end;
    if (text->error)
        return;
    (void)ring_add(&e->ring, &record); /* if it does not fit, its readers notice a gap */
    feed_notify_listeners(e->feed, &record, place);
}

static void publish_item_as_json(struct events *e, struct slice topic, struct slice item,
                                 struct buf *text)
{
    buf_reset(text);
    (void)buf_append(text, "data: ", 6);
    if (!redact_to_json(item, text) && !buf_append(text, "\n\n", 2))
        publish_event(e, topic, field_text(item, "queue"), text);
}

static void on_events(void *user, struct slice topic, const struct msg_events *events)
{
    struct events *e = user;
    struct field_list items = field_entries_of(events->items);
    struct buf text;
    bool readers = feed_event_has_readers(e->feed);
    buf_init(&text, TEXT_MAX_BYTES);
    if (events->elided) {
        (void)buf_printf(&text,
                         "data: {\"topic\":\"%.*s\",\"count\":%" PRIu64 ",\"elided\":true}\n\n",
                         SLICE_FMT(topic), events->count);
        follows_refresh_all(e->follows);
        publish_event(e, topic, topics_queue(topic), &text);
    } else
        for (struct slice item; field_list_next(&items, &item);) {
            follows_on_event(e->follows, topic, item);
            if (readers)
                publish_item_as_json(e, topic, item, &text);
        }
    buf_fini(&text);
}

/* ---- readers come and go ---- */

static void begin_stream(struct reader *r)
{
    list_remove(&r->link);
    r->stream.idle = true; /* so that the reader gets an ID at once */
    stream_begin(&r->stream, &server_events_state(r)->streams);
}

/* Starts a waiting reader's stream. If the stream has already begun, the feed was interrupted, so
 * the reader gets a gap event. */
static void begin_stream_or_flag_gap(struct feed_listener *l)
{
    struct reader *r = CONTAINER_OF(l, struct reader, listener);
    if (list_empty(&r->link)) {
        r->gap = "missed";
        stream_wake(&r->stream);
    } else if (feed_is_live(server_events_state(r)->feed, l->watch)) {
        r->number = server_events_state(r)->ring.last;
        begin_stream(r);
    }
}

static void on_request_end(struct request *request)
{
    struct reader *r = CONTAINER_OF(request->state, struct reader, stream);
    feed_unlisten(&r->listener);
    list_remove(&r->link);
    stream_fini(&r->stream);
    free(r);
}

/* Continues after the last event that the reader got, if nothing was missed since. */
static void resume_after_id(struct reader *r, const char *last_id)
{
    struct events *e = server_events_state(r);
    size_t start = strlen(e->start);
    r->number = e->ring.last;
    if (strncmp(last_id, e->start, start) != 0 || last_id[start] != '-') {
        r->gap = "restart";
        return;
    }
    uint64_t last = strtoull(last_id + start + 1, NULL, 16);
    const struct feed_watch *w = r->listener.watch;
    if (!feed_is_live(e->feed, w) || last < w->since ||
        !ring_find_place_after(&e->ring, last, &r->place)) {
        r->gap = "late";
        r->place = NOWHERE;
        return;
    }
    r->number = last;
}

/* Parses ?topic=, which may be repeated. Returns false after answering with an error. */
static bool parse_topics(struct request *request, struct reader *r)
{
    char *to = r->words;
    for (size_t i = 0; i < request->param_count; i++) {
        const struct http_param *p = &request->params[i];
        const char *near = NULL;
        char hint[NEAREST_HINT_SIZE];
        if (strcmp(p->name, "topic") != 0)
            continue;
        struct slice word = blanks_trim(slice_str(p->value));
        size_t len = word.len + 1;
        (void)snprintf(to, len, "%.*s", SLICE_FMT(word));
        if (!word.len || slice_is(word, FEED_BEAT_TOPIC) || !topics_add(&r->topics, to, &near)) {
            answer_problem(request, MUSTER_EINVAL, "no topic begins with \"%.100s\"%s", p->value,
                           nearest_hint(near, hint));
            return false;
        }
        to += len;
    }
    if (!r->topics.count)
        topics_default(&r->topics);
    return true;
}

static struct reader *reader_new(struct request *request)
{
    size_t bytes = 0;
    for (size_t i = 0; i < request->param_count; i++)
        bytes += strlen(request->params[i].value) + 1;
    struct reader *r = calloc(1, sizeof *r + bytes);
    if (!r) {
        answer_problem(request, MUSTER_ENOMEM, "%s", "");
        return NULL;
    }
    stream_init(&r->stream, request, put_next_event);
    list_init(&r->link);
    list_init(&r->listener.link);
    r->listener.on_live = begin_stream_or_flag_gap;
    r->listener.on_event = wake_reader_if_interested;
    r->place = NOWHERE;
    r->begin_ms = clock_ms() + BEGIN_MS;
    request->on_end = on_request_end;
    return r;
}

static void answer_feed_refused(struct request *request)
{
    answer_problem_with_status(request, 502, err_code(MUSTER_EDENIED),
                               "the broker's feed rejected this server's key; use a monitor or "
                               "admin key with access to all queues");
}

/* Streams events. The stream starts once the feed is live, so a client that then fetches the state
 * misses nothing. */
void web_events(struct request *request)
{
    struct events *e = request->web->events;
    const char *last_id = http_header(request, "Last-Event-ID");
    struct reader *r = reader_new(request);
    if (!r || !parse_topics(request, r))
        return;
    if (feed_listen(e->feed, &r->topics, &r->listener)) {
        answer_problem(request, MUSTER_ENOMEM, "%s", "");
        return;
    }
    if (feed_is_refused(e->feed)) { /* the listener remains for now, so the feed tries again */
        answer_feed_refused(request);
        return;
    }
    if (last_id && *last_id)
        resume_after_id(r, last_id);
    else
        r->number = e->ring.last;
    list_push_back(&e->waiting, &r->link);
    if (feed_is_live(e->feed, r->listener.watch))
        begin_stream(r);
}

/* ---- with the loop ---- */

/* Refuses the waiting readers, and ends the running streams, whose clients are refused when they
 * reconnect. */
static void refuse_or_end_all_readers(struct events *e)
{
    LIST_FOREACH_SAFE (it, &e->waiting) {
        struct reader *r = CONTAINER_OF(it, struct reader, link);
        list_remove(it);
        answer_feed_refused(r->stream.request);
    }
    LIST_FOREACH (it, &e->streams) {
        struct stream *s = CONTAINER_OF(it, struct stream, link);
        if (s->next != put_next_event) /* a job's stream, which is polled instead */
            continue;
        s->ended = true;
        stream_wake(s);
    }
}

void events_tick(struct web *w, uint64_t now_ms)
{
    struct events *e = w->events;
    feed_tick(e->feed, now_ms);
    follows_tick(e->follows, now_ms);
    follow_auth_wait_tick(e, now_ms);
    if (feed_is_refused(e->feed))
        refuse_or_end_all_readers(e);
    LIST_FOREACH_SAFE (it, &e->waiting) {
        struct reader *r = CONTAINER_OF(it, struct reader, link);
        if (now_ms >= r->begin_ms)
            begin_stream(r);
    }
    stream_wake_idle_or_expired(&e->streams, now_ms);
}

/* Adds an empty record and returns its number, so that IDs from before a gap differ from those
 * after it, even if there was no event in between. */
static uint64_t add_gap_marker(void *user)
{
    struct events *e = user;
    (void)ring_add(&e->ring, &(struct ring_record){0});
    return e->ring.last;
}

int events_init(struct web *w)
{
    uint64_t start = clock_ms();
    struct events *e = w->events = calloc(1, sizeof *e);
    if (!e)
        return MUSTER_ENOMEM;
    e->web = w;
    list_init(&e->streams);
    list_init(&e->waiting);
    list_init(&e->unknown);
    (void)!getrandom(&start, sizeof start, 0);
    (void)snprintf(e->start, sizeof e->start, "%" PRIx64, start);
    struct feed_options options = {
        .web = w, .user = e, .on_events = on_events, .mark = add_gap_marker};
    int error = ring_init(&e->ring, w->options.events_bytes);
    error = error ? error : follows_new(e, &e->follows);
    return error ? error : feed_new(&options, &e->feed);
}

void events_fini(struct web *w)
{
    struct events *e = w->events;
    if (!e)
        return;
    w->events = NULL;
    LIST_FOREACH_SAFE (it, &e->waiting)
        list_remove(it);
    follow_auth_wait_cancel_all(e);
    LIST_FOREACH_SAFE (it, &e->streams) {
        CONTAINER_OF(it, struct stream, link)->ended = true;
        list_remove(it);
    }
    feed_free(&e->feed);
    follows_free(&e->follows);
    ring_fini(&e->ring);
    free(e);
}
