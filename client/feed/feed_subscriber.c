/* feed_subscriber.c: subscribes to a broker's feed and decodes its frames. A frame is a topic, a
 * NUL byte and a message. */
#include "client/feed/feed_subscriber.h"

#include <stdio.h>
#include <sys/random.h>

#include "proto/base/os/clock.h"
#include "proto/conn/endpoint_parse.h"
#include "proto/wire/wire.h"

/* Writes the broker's addresses to `out`, each with `port` in place of its own. */
static void replace_port_of_each_host(const char *broker, const char *port, char *out,
                                      size_t out_size)
{
    char host[ONE_HOST_BYTES];
    const char *rest = broker + strlen("tcp://"), *before = "tcp://";
    for (size_t len = 0; hosts_next(&rest, host) && len < out_size; before = ",") {
        *strrchr(host, ':') = '\0';
        len += (size_t)snprintf(out + len, out_size - len, "%s%s:%s", before,
                                host + strlen("tcp://"), port);
    }
}

void feed_resolve_wildcard_endpoint(const char *broker, const char *feed, char *out,
                                    size_t out_size)
{
    static const char *const any[] = {"tcp://0.0.0.0:", "tcp://[::]:", "tcp://*:"};
    for (size_t i = 0; i < sizeof any / sizeof any[0]; i++) {
        size_t len = strlen(any[i]);
        if (strncmp(feed, any[i], len) != 0 || strncmp(broker, "tcp://", strlen("tcp://")) != 0)
            continue;
        replace_port_of_each_host(broker, feed + len, out, out_size);
        return;
    }
    (void)snprintf(out, out_size, "%s", feed);
}

void feed_make_sync_topic(char out[FEED_SYNC_BYTES])
{
    uint64_t random = clock_ms();
    (void)!getrandom(&random, sizeof random, 0);
    (void)snprintf(out, FEED_SYNC_BYTES, "sync.%016llx", (unsigned long long)random);
}

static void set_subscription(struct conn *c, int option, const char *topic)
{
    if (c->up)
        (void)zmq_setsockopt(c->socket, option, topic, strlen(topic));
}

void feed_subscribe(struct conn *c, const char *topic)
{
    set_subscription(c, ZMQ_SUBSCRIBE, topic);
}

void feed_unsubscribe(struct conn *c, const char *topic)
{
    set_subscription(c, ZMQ_UNSUBSCRIBE, topic);
}

/* Decodes a frame and passes it to `on_message`; skips an invalid one. Returns false if the
 * callback wants to stop reading. */
static bool dispatch_frame(struct slice frame, feed_message_fn *on_message, void *user)
{
    char why[128];
    struct msg message;
    const uint8_t *nul = frame.len ? memchr(frame.data, 0, frame.len) : NULL;
    if (!nul)
        return true;
    struct slice topic = slice_of(frame.data, (size_t)(nul - frame.data));
    struct slice bytes = slice_of(nul + 1, frame.len - topic.len - 1);
    if (wire_decode(bytes, &message, why, sizeof why))
        return true;
    return on_message(user, topic, &message);
}

int feed_dispatch_pending_messages(struct conn *c, int max_messages, feed_message_fn *on_message,
                                   void *user)
{
    int count = 0;
    for (bool more = true; more && count < max_messages; count++) {
        zmq_msg_t frame;
        (void)zmq_msg_init(&frame);
        bool got = c->socket && zmq_msg_recv(&frame, c->socket, ZMQ_DONTWAIT) >= 0;
        if (got && !zmq_msg_more(&frame))
            more = dispatch_frame(slice_of(zmq_msg_data(&frame), zmq_msg_size(&frame)), on_message,
                                  user);
        (void)zmq_msg_close(&frame);
        if (!got)
            break;
    }
    if (count)
        inflow_on_message(&c->inflow, clock_ms());
    return count;
}
