/* translate_limits.c: checks LIMIT_SET, and converts it to an event. */
#include "broker/run/in/translate_parts.h"
#include "proto/base/text/utf8.h"

#define BIT(field) MSG_BIT(limit_set, field)
#define RATE_BITS  (BIT(rate_count) | BIT(rate_period_ms))

static uint8_t fields_to_limit_parts(uint64_t fields)
{
    return (fields & BIT(concurrency) ? LIMIT_CONCURRENCY : 0) |
           (fields & RATE_BITS ? LIMIT_RATE : 0) | (fields & BIT(burst) ? LIMIT_BURST : 0) |
           (fields & BIT(hold_ms) ? LIMIT_HOLD : 0) |
           (fields & BIT(max_waiting) ? LIMIT_MAX_WAITING : 0);
}

static int parse_and_authorize_scope(struct translation *r, const struct msg_limit_set *m,
                                     struct limit_row *to)
{
    bool of_group = m->has & BIT(group_key);
    to->scope = m->kind.len     ? LIMIT_OF_KIND
                : of_group      ? LIMIT_OF_GROUP
                : m->each_group ? LIMIT_OF_EACH_GROUP
                                : LIMIT_OF_QUEUE;
    to->name = m->kind.len ? m->kind : m->queue;
    to->group = m->group_key;
    const char *what = m->kind.len ? "kind" : "queue";
    const char *part = of_group ? " group=" : m->each_group ? " each_group" : "";
    set_audit_text(r, "%s limit %s=%.*s%s%.*s", fields_to_limit_parts(m->has) ? "set" : "unset",
                   what, SLICE_FMT(to->name), part, SLICE_FMT(to->group));
    if (!m->kind.len == !m->queue.len)
        return record_refusal(r, MUSTER_EINVAL,
                              "a limit applies to either a queue or a kind; specify exactly one");
    if (m->kind.len && (of_group || m->each_group))
        return record_refusal(r, MUSTER_EINVAL,
                              "groups belong to a queue; specify a queue instead of a kind");
    if (of_group && m->each_group)
        return record_refusal(r, MUSTER_EINVAL, "use either group_key or each_group, not both");
    if (of_group && (!m->group_key.len || !utf8_is_text(m->group_key)))
        return record_refusal(r, MUSTER_EINVAL,
                              "group_key: must be 1 to 256 bytes of UTF-8 without NUL");
    int error = check_name(r, what, to->name);
    if (error || access_is_whole(&r->sender->access))
        return error;
    if (m->queue.len)
        return check_queue_access(r, m->queue);
    return record_refusal(
        r, MUSTER_EDENIED,
        "the key %s is restricted to some queues, but a kind's limit applies to all queues",
        r->sender->name);
}

static int check_limit_values(struct translation *r, const struct msg_limit_set *m)
{
    if (!fields_to_limit_parts(m->has | m->unset))
        return record_refusal(r, MUSTER_EINVAL, "nothing to set or unset");
    if (m->has & RATE_BITS && (!m->rate_count || !m->rate_period_ms))
        return record_refusal(r, MUSTER_EINVAL,
                              "rate: requires a count and a period, both greater than 0; to stop "
                              "jobs from starting, set the concurrency to 0");
    if (m->has & BIT(burst) && !m->burst)
        return record_refusal(r, MUSTER_EINVAL, "burst: must be at least 1");
    if (m->has & BIT(max_waiting) && !m->max_waiting)
        return record_refusal(r, MUSTER_EINVAL, "max_waiting: must be at least 1");
    if (m->max_waiting && r->event->limit_set.to.scope != LIMIT_OF_QUEUE)
        return record_refusal(r, MUSTER_EINVAL,
                              "max_waiting: applies only to queues, not to kinds or groups");
    if (m->each_group && m->hold_ms)
        return record_refusal(r, MUSTER_EINVAL,
                              "hold: cannot be set for each group; hold the queue instead");
    return 0;
}

int translate_limit_set(struct translation *r)
{
    const struct msg_limit_set *m = &r->msg->limit_set;
    struct limit_change *change = &r->event->limit_set;
    *change = (struct limit_change){
        .parts = fields_to_limit_parts(m->has | m->unset),
        .to.limit = {.capped = m->has & BIT(concurrency),
                     .concurrency = (uint32_t)m->concurrency,
                     .rate_count = (uint32_t)m->rate_count,
                     .rate_period_ms = m->rate_period_ms,
                     .burst = (uint32_t)m->burst,
                     .max_waiting = (uint32_t)m->max_waiting},
        .to.hold.until_ms = m->hold_ms,
    };
    int error = parse_and_authorize_scope(r, m, &change->to);
    return error ? error : check_limit_values(r, m);
}
