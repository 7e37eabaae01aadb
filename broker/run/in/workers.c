/* workers.c: handles WORKERS. The core answers that message, unless it asks for the workers that
 * were lost. */
#include "broker/run/in/translate_parts.h"
#include "broker/run/out/apply.h"
#include "broker/run/out/pairs.h"

static void reply_with_lost_workers(struct broker *b, const struct action *a)
{
    const void *cursor = NULL;
    struct lost_worker lost;
    uint32_t count = 0;
    while (core_lost_worker_next(b->core, &cursor, &lost))
        count++;
    buf_reset(&b->body);
    wire_array(&b->body, count);
    for (cursor = NULL; core_lost_worker_next(b->core, &cursor, &lost);) {
        struct map_writer map = wire_map_begin(&b->body);
        put_text(&map, "name", lost.name);
        put_time(&map, "lost_at", lost.at_ms);
        wire_map_end(&map);
    }
    apply_body(b, a->route, a->request, &(struct msg){.type = MSG_REPLY});
}

int translate_workers(struct translation *r)
{
    if (!r->msg->workers.lost)
        return 0;
    r->event->type = EV_ASK;
    return set_answer_fn(r, reply_with_lost_workers);
}
