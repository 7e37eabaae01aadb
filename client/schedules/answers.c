/* answers.c: reads maps in answers. Unknown keys are ignored, since newer brokers may add some. */
#include "client/schedules/answers.h"

#include "client/lib/reply_fields.h"

#define RESTARTS_MAX 16 /* of brokers, while the schedules are read once */

int schedules_answer_read(struct slice body, struct schedules_answer *ret)
{
    struct wire_token now = {0}, epoch = {0}, revision = {0}, newest = {0}, reset = {0},
                      outdated = {0}, items = {0};
    const struct field wanted[] = {
        {"now", WIRE_UINT, &now},           {"epoch", WIRE_UINT, &epoch},
        {"revision", WIRE_UINT, &revision}, {"newest", WIRE_UINT, &newest},
        {"reset", WIRE_BOOL, &reset},       {"schedules", WIRE_ARRAY, &items},
        {"outdated", WIRE_BOOL, &outdated},
    };
    struct wire_reader r = {body};
    *ret = (struct schedules_answer){0};
    if (fields_read(&r, wanted, sizeof wanted / sizeof wanted[0]))
        return MUSTER_EPROTO;
    if (now.uint == 0 || epoch.uint == 0)
        return MUSTER_EPROTO;
    ret->now_ms = now.uint;
    ret->epoch = epoch.uint;
    ret->revision = revision.uint;
    ret->newest = newest.uint;
    ret->reset = reset.boolean;
    ret->outdated = outdated.boolean;
    ret->items.left = items.bytes;
    ret->left = wire_read(&ret->items, &items) ? 0 : items.count; /* none if the key is missing */
    return 0;
}

int schedules_cursor_advance(struct schedules_cursor *c, const struct schedules_answer *page,
                             bool more)
{
    bool restarted = page->reset && c->at.after;
    if (restarted ? ++c->restarts > RESTARTS_MAX : more && page->revision <= c->at.after)
        return MUSTER_EPROTO;
    c->now_ms = page->now_ms;
    c->at.epoch = page->epoch;
    c->at.after = page->revision;
    if (page->reset || !c->at.since)
        c->at.since = page->newest;
    return 0;
}

int schedules_answer_next(struct schedules_answer *a, struct told_schedule *ret)
{
    struct wire_token name = {0}, source = {0}, definition = {0}, revision = {0}, through = {0},
                      deleted = {0}, paused = {0};
    const struct field wanted[] = {
        {"name", WIRE_STR, &name},
        {"source", WIRE_STR, &source},
        {"definition", WIRE_BIN, &definition},
        {"revision", WIRE_UINT, &revision},
        {"through", WIRE_UINT, &through},
        {"deleted", WIRE_BOOL, &deleted},
        {"paused", WIRE_BOOL, &paused},
    };
    if (a->left == 0)
        return 0;
    a->left--;
    if (fields_read(&a->items, wanted, sizeof wanted / sizeof wanted[0]) || name.bytes.len == 0)
        return MUSTER_EPROTO;
    *ret = (struct told_schedule){.name = name.bytes,
                                  .source = source.bytes,
                                  .definition = definition.bytes,
                                  .revision = revision.uint,
                                  .through_ms = through.uint,
                                  .deleted = deleted.boolean,
                                  .paused = paused.boolean};
    return 1;
}

int fire_answer_read(struct slice body, uint32_t count, struct fire_answer *ret)
{
    struct wire_token now = {0}, verdicts = {0}, through = {0}, jobs = {0};
    const struct field wanted[] = {
        {"now", WIRE_UINT, &now},
        {"verdicts", WIRE_BIN, &verdicts},
        {"through", WIRE_BIN, &through},
        {"jobs", WIRE_BIN, &jobs},
    };
    struct wire_reader r = {body};
    if (fields_read(&r, wanted, sizeof wanted / sizeof wanted[0]) || now.uint == 0 ||
        verdicts.bytes.len != count || through.bytes.len != (size_t)count * 8 ||
        jobs.bytes.len != (size_t)count * 8)
        return MUSTER_EPROTO;
    *ret = (struct fire_answer){.now_ms = now.uint,
                                .verdicts = verdicts.bytes,
                                .through_ms = through.bytes,
                                .jobs = jobs.bytes};
    return 0;
}
