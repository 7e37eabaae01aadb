/* watch.c: tracks how far a rule has read each broker, which conditions hold, and the one message
 * that the rule is delivering. */
#include "client/alerts/watch/watch.h"

#include <inttypes.h>
#include <stdio.h>

#include "proto/base/compare.h"
#include "proto/base/map.h"

/* The time between scans while the broker's counter stands still. Scans are needed even then,
 * because changes can cancel out. */
#define SWEEP_MS 10000

static bool has_condition_trigger(const struct watch *w)
{
    return triggers[w->rule->on].condition;
}

int watch_init(struct watch *w, const struct rule *rule, size_t broker_count, uint64_t now_ms)
{
    *w = (struct watch){.rule = rule, .broker_count = broker_count, .unsaved = true};
    w->positions = calloc(broker_count, sizeof *w->positions);
    if (has_condition_trigger(w))
        w->subjects = calloc(WATCH_SUBJECTS_MAX, sizeof *w->subjects);
    if (!w->positions || (has_condition_trigger(w) && !w->subjects))
        return MUSTER_ENOMEM;
    for (size_t i = 0; i < broker_count; i++)
        w->positions[i].delivered_ms = w->positions[i].read_ms = now_ms;
    return 0;
}

void watch_fini(struct watch *w)
{
    while (w->subject_count)
        group_free(&w->subjects[--w->subject_count].group);
    digest_clear(&w->digest);
    free(w->subjects);
    free(w->positions);
}

void watch_apply_reloaded_rule(struct watch *w, const struct rule *rule, uint64_t now_ms)
{
    if (rule->action != w->rule->action || strcmp(rule->target, w->rule->target) != 0) {
        w->backoff_ms = w->message.max_bytes = 0; /* both were meant for the old receiver */
        w->retry_ms = now_ms;
        w->receiver_changed = true;
    }
    for (int over = 0; over < 2; over++)
        w->quiet_ms[over] = min_u64(w->quiet_ms[over], now_ms + rule->every_ms);
    if (w->message.rule)
        w->message.rule = rule;
    w->rule = rule;
}

/* ---- scans ---- */

void watch_update_clock_and_counter(struct watch *w, size_t broker, uint64_t broker_ms,
                                    uint64_t counter)
{
    struct position *p = &w->positions[broker];
    /* The broker's clock was set back, or a standby with a slower clock has taken over. Without
     * rewinding, new events would seem to be delivered already. */
    if (broker_ms < p->read_ms || broker_ms < p->clock_ms) {
        uint64_t back_ms = broker_ms > WATCH_REWIND_MS ? broker_ms - WATCH_REWIND_MS : 0;
        p->delivered_ms = min_u64(p->delivered_ms, back_ms);
        p->read_ms = p->reading_ms = p->delivered_ms;
        w->unsaved = true;
    }
    if (counter != p->counter || !p->clock_ms)
        p->changed_ms = broker_ms;
    p->counter = counter;
    p->clock_ms = broker_ms;
}

bool watch_begin_scan_if_due(struct watch *w, size_t broker, uint64_t now_ms)
{
    struct position *p = &w->positions[broker];
    for (size_t i = 0; i < w->subject_count; i++)
        w->subjects[i].seen = false;
    if (has_condition_trigger(w))
        return true;
    /* Until the next message may go, events wait in the broker. */
    if (w->message.rule || now_ms < w->quiet_ms[false] || p->clock_ms <= p->read_ms)
        return false;
    if (p->changed_ms < p->read_ms && p->clock_ms < p->read_ms + SWEEP_MS)
        return false;
    p->reading_ms = p->clock_ms;
    return true;
}

bool watch_scan_covers_time(const struct watch *w, size_t broker, uint64_t at_ms)
{
    return at_ms >= w->positions[broker].read_ms && at_ms < w->positions[broker].reading_ms;
}

void watch_add_event_if_covered(struct watch *w, size_t broker, const struct message_group *g,
                                uint64_t at_ms)
{
    if (watch_scan_covers_time(w, broker, at_ms))
        digest_add(&w->digest, g, at_ms);
}

/* Each warning of a broker is a subject of its own. With other conditions, the code may change. */
static uint64_t warning_code_hash(const struct watch *w, const struct message_group *g)
{
    return w->rule->on == ON_BROKER_WARNING ? hash_bytes(g->code) : 0;
}

struct subject *watch_record_condition(struct watch *w, size_t broker,
                                       const struct message_group *g, uint64_t since_ms)
{
    uint64_t key = group_hash_of_names(g, broker + warning_code_hash(w, g));
    struct subject *s = w->subjects, *end = s + w->subject_count;
    while (s < end && s->key != key)
        s++;
    if (s == end) {
        if (w->subject_count == WATCH_SUBJECTS_MAX)
            return NULL;
        *s = (struct subject){.broker = broker, .key = key, .since_ms = since_ms};
        if (!group_copy(&s->group, g))
            return NULL;
        s->group.count = 1;
        w->subject_count++;
    }
    s->seen = true;
    s->ended_ms = 0;
    return s;
}

static void drop_subject(struct watch *w, size_t index)
{
    group_free(&w->subjects[index].group);
    w->subjects[index] = w->subjects[--w->subject_count];
}

/* Records that everything that was read has been delivered. */
static void mark_positions_delivered(struct watch *w)
{
    for (size_t i = 0; i < w->broker_count; i++)
        w->positions[i].delivered_ms = w->positions[i].read_ms;
}

void watch_end_scan(struct watch *w, size_t broker, uint64_t now_ms)
{
    w->positions[broker].read_ms = w->positions[broker].reading_ms;
    if (!w->digest.count)
        mark_positions_delivered(w);
    for (size_t i = w->subject_count; i-- > 0;) {
        struct subject *s = &w->subjects[i];
        if (s->broker != broker)
            continue;
        if (!s->seen && s->state == SUBJECT_PENDING) {
            drop_subject(w, i);
        } else if (!s->seen && !s->ended_ms) {
            s->ended_ms = now_ms;
        } else if (s->state == SUBJECT_PENDING && now_ms >= s->since_ms + w->rule->for_ms) {
            s->state = SUBJECT_DUE;
            w->unsaved = true;
        }
    }
}

/* ---- messages ---- */

/* Adds the subjects whose start is due to the digest, or with `over` those whose end is. Returns
 * whether there are any. */
static bool collect_due_subjects(struct watch *w, bool over, uint64_t now_ms)
{
    uint64_t first_ms = now_ms;
    for (size_t i = 0; i < w->subject_count && now_ms >= w->quiet_ms[over]; i++) {
        struct subject *s = &w->subjects[i];
        if (over && s->state == SUBJECT_REPORTED && s->ended_ms) {
            s->state = SUBJECT_ENDING;
            w->unsaved = true;
        }
        s->in_message = s->state == (over ? SUBJECT_ENDING : SUBJECT_DUE);
        if (!s->in_message)
            continue;
        digest_add(&w->digest, &s->group, s->since_ms);
        w->digest.identity += warning_code_hash(w, &s->group);
        if (s->ended_ms && s->ended_ms < first_ms)
            first_ms = s->ended_ms;
    }
    if (over)
        w->digest.first_ms = first_ms;
    return w->digest.count > 0;
}

static void make_message_if_due(struct watch *w, uint64_t now_ms)
{
    struct digest *d = &w->digest;
    bool over = has_condition_trigger(w) && collect_due_subjects(w, true, now_ms);
    if (has_condition_trigger(w) && !over)
        (void)collect_due_subjects(w, false, now_ms);
    if (!d->count)
        return;
    const struct message_group rule = {.name = slice_str(w->rule->name)};
    (void)snprintf(w->id, sizeof w->id, "msg_%016" PRIx64 "%016" PRIx64,
                   group_hash_of_names(&rule, (uint64_t)w->rule->on * 2 + over), d->identity);
    w->message = (struct message){.rule = w->rule,
                                  .id = w->id,
                                  .at_ms = d->first_ms,
                                  .count = d->count,
                                  .over = over,
                                  .groups = d->groups,
                                  .group_count = d->group_count};
    w->made_ms = w->retry_ms = now_ms;
    w->backoff_ms = 0;
}

const struct message *watch_claim_due_message(struct watch *w, uint64_t now_ms)
{
    if (!w->message.rule)
        make_message_if_due(w, now_ms);
    if (!w->message.rule || w->sending || now_ms < w->retry_ms)
        return NULL;
    w->sending = true;
    w->receiver_changed = false;
    return &w->message;
}

static void mark_subjects_delivered(struct watch *w, uint64_t now_ms)
{
    for (size_t i = w->subject_count; i-- > 0;) {
        struct subject *s = &w->subjects[i];
        if (!s->in_message)
            continue;
        s->in_message = false;
        if (s->state == SUBJECT_DUE) {
            s->state = SUBJECT_REPORTED;
        } else if (s->ended_ms) {
            drop_subject(w, i);
        } else { /* the condition has begun again meanwhile */
            s->state = SUBJECT_PENDING;
            s->since_ms = now_ms;
        }
    }
}

/* Shorter forms of a refused message follow at once. If even the shortest is refused, the receiver
 * is at fault, and gets the whole message again after the backoff. */
static void schedule_retry_or_shorten(struct watch *w, const struct delivery_result *r,
                                      uint64_t now_ms)
{
    uint64_t wait_ms = 0;
    bool shorten = r->refused == REFUSED_SIZE ||
                   (r->refused && (w->message.max_bytes || w->backoff_ms >= WATCH_SHORTEN_MS));
    if (shorten)
        w->message.max_bytes = r->shorter_bytes;
    if (!shorten || !r->shorter_bytes) {
        uint64_t doubled_ms = w->backoff_ms ? 2 * w->backoff_ms : WATCH_RETRY_MS;
        wait_ms = w->backoff_ms = min_u64(doubled_ms, WATCH_RETRY_MAX_MS);
    }
    w->retry_ms = now_ms + (wait_ms > r->retry_after_ms ? wait_ms : r->retry_after_ms);
}

void watch_on_delivery_end(struct watch *w, const struct delivery_result *result, uint64_t now_ms)
{
    w->sending = false;
    if (result->why) {
        if (!w->receiver_changed) /* a new receiver gets the message at once */
            schedule_retry_or_shorten(w, result, now_ms);
        return;
    }
    mark_positions_delivered(w);
    mark_subjects_delivered(w, now_ms);
    w->quiet_ms[w->message.over] = now_ms + w->rule->every_ms;
    w->message = (struct message){0};
    digest_clear(&w->digest);
    w->unsaved = true;
}
