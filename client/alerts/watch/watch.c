/* watch.c: positions, subjects, and the one message that a rule has on its way. */
#include "client/alerts/watch/watch.h"

#include <inttypes.h>
#include <stdio.h>

#include "proto/base/compare.h"
#include "proto/base/map.h"

#define SWEEP_MS 10000 /* between looks while the counter stands still: changes can cancel out */

static bool is_condition(const struct watch *w)
{
    return triggers[w->rule->on].condition;
}

int watch_init(struct watch *w, const struct rule *rule, size_t broker_count, uint64_t now_ms)
{
    *w = (struct watch){.rule = rule, .broker_count = broker_count, .unsaved = true};
    w->positions = calloc(broker_count, sizeof *w->positions);
    if (is_condition(w))
        w->subjects = calloc(WATCH_SUBJECTS_MAX, sizeof *w->subjects);
    if (!w->positions || (is_condition(w) && !w->subjects))
        return MUSTER_ENOMEM;
    for (size_t i = 0; i < broker_count; i++)
        w->positions[i].told_ms = w->positions[i].read_ms = now_ms;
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

void watch_set_rule(struct watch *w, const struct rule *rule, uint64_t now_ms)
{
    if (rule->action != w->rule->action || strcmp(rule->target, w->rule->target) != 0) {
        w->backoff_ms = w->message.max_bytes = 0; /* they were for another receiver */
        w->retry_ms = now_ms;
        w->receiver_changed = true;
    }
    for (int over = 0; over < 2; over++)
        w->quiet_ms[over] = min_u64(w->quiet_ms[over], now_ms + rule->every_ms);
    if (w->message.rule)
        w->message.rule = rule;
    w->rule = rule;
}

/* ---- looking ---- */

void watch_clock(struct watch *w, size_t broker, uint64_t broker_ms, uint64_t counter)
{
    struct position *p = &w->positions[broker];
    /* Its clock was set back, or a standby's is slower: new events would seem to be told. */
    if (broker_ms < p->read_ms || broker_ms < p->clock_ms) {
        uint64_t back_ms = broker_ms > WATCH_REWIND_MS ? broker_ms - WATCH_REWIND_MS : 0;
        p->told_ms = min_u64(p->told_ms, back_ms);
        p->read_ms = p->reading_ms = p->told_ms;
        w->unsaved = true;
    }
    if (counter != p->counter || !p->clock_ms)
        p->changed_ms = broker_ms;
    p->counter = counter;
    p->clock_ms = broker_ms;
}

bool watch_look(struct watch *w, size_t broker, uint64_t now_ms)
{
    struct position *p = &w->positions[broker];
    for (size_t i = 0; i < w->subject_count; i++)
        w->subjects[i].seen = false;
    if (is_condition(w))
        return true;
    /* Until the next message may go, events wait in the broker. */
    if (w->message.rule || now_ms < w->quiet_ms[false] || p->clock_ms <= p->read_ms)
        return false;
    if (p->changed_ms < p->read_ms && p->clock_ms < p->read_ms + SWEEP_MS)
        return false;
    p->reading_ms = p->clock_ms;
    return true;
}

bool watch_covers(const struct watch *w, size_t broker, uint64_t at_ms)
{
    return at_ms >= w->positions[broker].read_ms && at_ms < w->positions[broker].reading_ms;
}

void watch_event(struct watch *w, size_t broker, const struct message_group *g, uint64_t at_ms)
{
    if (watch_covers(w, broker, at_ms))
        digest_add(&w->digest, g, at_ms);
}

/* Each warning of a broker is a subject of its own. With other conditions, the code may change. */
static uint64_t code_hash(const struct watch *w, const struct message_group *g)
{
    return w->rule->on == ON_BROKER_WARNING ? hash_bytes(g->code) : 0;
}

struct subject *watch_holds(struct watch *w, size_t broker, const struct message_group *g,
                            uint64_t since_ms)
{
    uint64_t key = group_hash(g, broker + code_hash(w, g));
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

/* Everything that was read has been delivered. */
static void advance(struct watch *w)
{
    for (size_t i = 0; i < w->broker_count; i++)
        w->positions[i].told_ms = w->positions[i].read_ms;
}

void watch_looked(struct watch *w, size_t broker, uint64_t now_ms)
{
    w->positions[broker].read_ms = w->positions[broker].reading_ms;
    if (!w->digest.count)
        advance(w);
    for (size_t i = w->subject_count; i-- > 0;) {
        struct subject *s = &w->subjects[i];
        if (s->broker != broker)
            continue;
        if (!s->seen && s->state == SUBJECT_YOUNG) {
            drop_subject(w, i);
        } else if (!s->seen && !s->ended_ms) {
            s->ended_ms = now_ms;
        } else if (s->state == SUBJECT_YOUNG && now_ms >= s->since_ms + w->rule->for_ms) {
            s->state = SUBJECT_OWED;
            w->unsaved = true;
        }
    }
}

/* ---- telling ---- */

/* Puts the subjects whose start, or end, is due into the digest. Returns whether there are any. */
static bool collect(struct watch *w, bool over, uint64_t now_ms)
{
    uint64_t first_ms = now_ms;
    for (size_t i = 0; i < w->subject_count && now_ms >= w->quiet_ms[over]; i++) {
        struct subject *s = &w->subjects[i];
        if (over && s->state == SUBJECT_TOLD && s->ended_ms) {
            s->state = SUBJECT_ENDING;
            w->unsaved = true;
        }
        s->in_message = s->state == (over ? SUBJECT_ENDING : SUBJECT_OWED);
        if (!s->in_message)
            continue;
        digest_add(&w->digest, &s->group, s->since_ms);
        w->digest.identity += code_hash(w, &s->group);
        if (s->ended_ms && s->ended_ms < first_ms)
            first_ms = s->ended_ms;
    }
    if (over)
        w->digest.first_ms = first_ms;
    return w->digest.count > 0;
}

static void make_message(struct watch *w, uint64_t now_ms)
{
    struct digest *d = &w->digest;
    bool over = is_condition(w) && collect(w, true, now_ms);
    if (is_condition(w) && !over)
        (void)collect(w, false, now_ms);
    if (!d->count)
        return;
    const struct message_group rule = {.name = slice_str(w->rule->name)};
    (void)snprintf(w->id, sizeof w->id, "msg_%016" PRIx64 "%016" PRIx64,
                   group_hash(&rule, (uint64_t)w->rule->on * 2 + over), d->identity);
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

const struct message *watch_message(struct watch *w, uint64_t now_ms)
{
    if (!w->message.rule)
        make_message(w, now_ms);
    if (!w->message.rule || w->sending || now_ms < w->retry_ms)
        return NULL;
    w->sending = true;
    w->receiver_changed = false;
    return &w->message;
}

static void subjects_told(struct watch *w, uint64_t now_ms)
{
    for (size_t i = w->subject_count; i-- > 0;) {
        struct subject *s = &w->subjects[i];
        if (!s->in_message)
            continue;
        s->in_message = false;
        if (s->state == SUBJECT_OWED) {
            s->state = SUBJECT_TOLD;
        } else if (s->ended_ms) {
            drop_subject(w, i);
        } else { /* it has begun again meanwhile */
            s->state = SUBJECT_YOUNG;
            s->since_ms = now_ms;
        }
    }
}

/* Shorter forms of a refused message follow at once. If even the shortest is refused, the receiver
 * is at fault, and gets the whole message again after the backoff. */
static void plan_retry(struct watch *w, const struct delivery_result *r, uint64_t now_ms)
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

void watch_delivered(struct watch *w, const struct delivery_result *result, uint64_t now_ms)
{
    w->sending = false;
    if (result->why) {
        if (!w->receiver_changed) /* else the new one gets it at once */
            plan_retry(w, result, now_ms);
        return;
    }
    advance(w);
    subjects_told(w, now_ms);
    w->quiet_ms[w->message.over] = now_ms + w->rule->every_ms;
    w->message = (struct message){0};
    digest_clear(&w->digest);
    w->unsaved = true;
}
