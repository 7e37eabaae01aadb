/* stream.c: writes Server-Sent Events. It buffers at most one event per reader, if that cannot be
 * sent at once. */
#include "client/web/http/stream.h"

#include <stdarg.h>
#include <stdio.h>

#include "proto/base/os/clock.h"

#define BEAT_MS    15000
#define BRIEF_MS   100 /* a brief stream ends at the first tick after this time */
#define REST_MAX   (64u << 20)
#define LINE_BYTES 512

void stream_init(struct stream *s, struct request *r, bool (*next)(struct stream *s))
{
    *s = (struct stream){.request = r, .next = next};
    list_init(&s->link);
    buf_init(&s->rest, REST_MAX);
    r->state = s;
    r->endless = true;
}

void stream_fini(struct stream *s)
{
    list_remove(&s->link);
    buf_fini(&s->rest);
}

void stream_put(struct stream *s, struct slice text)
{
    size_t now = text.len < s->room ? text.len : s->room;
    if (now)
        memcpy(s->to, text.data, now);
    s->to += now;
    s->room -= now;
    if (now < text.len)
        (void)buf_append(&s->rest, text.data + now, text.len - now);
}

void stream_print(struct stream *s, const char *format, ...)
{
    char line[LINE_BYTES];
    va_list args;
    va_start(args, format);
    int len = vsnprintf(line, sizeof line, format, args);
    va_end(args);
    if (len > 0 && (size_t)len < sizeof line)
        stream_put(s, slice_of(line, (size_t)len));
}

static void flush_unsent(struct stream *s)
{
    size_t left = s->rest.len - s->sent, now = left < s->room ? left : s->room;
    if (!now)
        return;
    memcpy(s->to, s->rest.data + s->sent, now);
    s->to += now;
    s->room -= now;
    s->sent += now;
    if (s->sent < s->rest.len)
        return;
    buf_fini(&s->rest);
    s->sent = 0;
}

static long fill_buffer_with_events(struct request *r, char *to, size_t max)
{
    struct stream *s = r->state;
    s->to = to;
    s->room = max;
    flush_unsent(s);
    while (s->room && !s->rest.len && !s->ended && s->next(s))
        ;
    s->ended = s->ended || (s->expired && s->room && !s->rest.len);
    if (s->rest.error) /* an incomplete event would be worse than a reconnect */
        return HTTP_STREAM_END;
    if (s->room == max && s->idle && !s->ended)
        stream_put(s, slice_str(":\n\n"));
    s->idle = false;
    if (s->room == max)
        return s->ended ? HTTP_STREAM_END : 0;
    s->wrote_ms = clock_ms();
    return (long)(max - s->room);
}

void stream_begin(struct stream *s, struct list *streams)
{
    s->begun_ms = s->wrote_ms = clock_ms();
    (void)buf_printf(&s->rest, STREAM_RETRY);
    list_push_back(streams, &s->link);
    http_answer_stream(s->request, "text/event-stream", fill_buffer_with_events);
    /* These headers keep proxies from delaying events: nginx, and those that compress, such as
     * Next.js. */
    http_add_header(s->request, "X-Accel-Buffering", "no");
    http_add_header(s->request, "Cache-Control", "no-transform");
}

void stream_take_over(struct stream *s, struct stream *begun)
{
    buf_fini(&s->rest);
    s->rest = begun->rest;
    s->sent = begun->sent;
    s->wrote_ms = begun->wrote_ms;
    s->begun_ms = begun->begun_ms;
    s->brief = begun->brief;
    list_push_back(&begun->link, &s->link); /* next to it in the list of all streams */
    list_remove(&begun->link);
    buf_init(&begun->rest, REST_MAX);
}

void stream_wake(struct stream *s)
{
    http_resume_request(s->request);
}

void stream_wake_idle_or_expired(struct list *streams, uint64_t now_ms)
{
    LIST_FOREACH (it, streams) {
        struct stream *s = CONTAINER_OF(it, struct stream, link);
        s->expired = s->brief && now_ms >= s->begun_ms + BRIEF_MS;
        if (!s->expired && now_ms < s->wrote_ms + BEAT_MS)
            continue;
        s->idle = true;
        http_resume_request(s->request);
    }
}
