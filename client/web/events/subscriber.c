/* subscriber.c: passes events of the feed, as JSON, to parts of this server instead of to an HTTP
 * client. */
#include "client/web/events/subscriber.h"

#include "client/web/events/events.h"
#include "proto/json/json.h"

static void parse_and_forward_event(struct feed_listener *l, const struct ring_record *record,
                                    uint64_t place)
{
    struct subscriber *s = CONTAINER_OF(l, struct subscriber, listener);
    const uint8_t *text = memchr(record->text.data, '{', record->text.len);
    (void)place;
    if (!text)
        return;
    size_t bytes = record->text.len - (size_t)(text - record->text.data);
    json_t *event;
    if (json_load(slice_of(text, bytes), JSON_DISABLE_EOF_CHECK, &event) == 0)
        s->on_event_json(s, event);
    json_decref(event);
}

static void report_missed_events(struct feed_listener *l)
{
    struct subscriber *s = CONTAINER_OF(l, struct subscriber, listener);
    if (s->on_missed)
        s->on_missed(s);
}

void subscriber_init(struct subscriber *s, const char *word)
{
    *s = (struct subscriber){
        .word = word,
        .listener = {.on_event = parse_and_forward_event, .on_live = report_missed_events}};
    list_init(&s->listener.link);
}

void subscriber_listen_unless_refused(struct subscriber *s, struct web *w)
{
    const struct topics topics = {.words = {s->word}, .count = 1};
    struct feed *feed = w->events ? w->events->feed : NULL;
    if (!feed || s->refused)
        return;
    if (!s->listens)
        s->listens = feed_listen(feed, &topics, &s->listener) == 0;
    if (s->listens && feed_is_refused(feed)) { /* or the feed would keep reconnecting */
        subscriber_unlisten(s);
        s->refused = true;
    }
}

void subscriber_unlisten(struct subscriber *s)
{
    feed_unlisten(&s->listener);
    s->listens = false;
}
