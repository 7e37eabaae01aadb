/* saved.c: writes and reads the state file's content: an array with a map for each rule and
 * broker. */
#include "client/alerts/watch/saved.h"

#include "client/lib/reply_fields.h"
#include "proto/base/compare.h"
#include "proto/wire/map_writer.h"

static bool must_save_subject(const struct subject *s, size_t broker)
{
    return s->broker == broker && s->state != SUBJECT_PENDING;
}

static void write_subjects(struct buf *out, const struct watch *w, size_t broker)
{
    uint32_t count = 0;
    for (size_t i = 0; i < w->subject_count; i++)
        if (must_save_subject(&w->subjects[i], broker))
            count++;
    wire_array(out, count);
    for (size_t i = 0; i < w->subject_count; i++) {
        const struct subject *s = &w->subjects[i];
        if (!must_save_subject(s, broker))
            continue;
        struct map_writer map = wire_map_begin(out);
        put_number(&map, "state", s->state);
        put_number(&map, "since", s->since_ms);
        put_text(&map, "queue", s->group.queue);
        put_text(&map, "kind", s->group.kind);
        put_text(&map, "name", s->group.name);
        put_text(&map, "code", s->group.code);
        put_text(&map, "error", s->group.error);
        wire_map_end(&map);
    }
}

void saved_encode_watches(struct buf *out, const struct watch *const *watches, size_t count,
                          const char *const *endpoints)
{
    wire_array(out, count ? (uint32_t)(count * watches[0]->broker_count) : 0);
    for (size_t i = 0; i < count; i++) {
        const struct watch *w = watches[i];
        for (size_t broker = 0; broker < w->broker_count; broker++) {
            struct map_writer map = wire_map_begin(out);
            put_cstr(&map, "rule", w->rule->name);
            put_cstr(&map, "on", triggers[w->rule->on].name);
            put_cstr(&map, "broker", endpoints[broker]);
            put_number(&map, "told", w->positions[broker].delivered_ms);
            put_number(&map, "quiet", w->quiet_ms[false]);
            put_number(&map, "quiet_over", w->quiet_ms[true]);
            write_subjects(put_key(&map, "subjects"), w, broker);
            wire_map_end(&map);
        }
    }
}

static void restore_subject(struct slice map, struct watch *w, size_t broker)
{
    const struct message_group g = {.queue = field_text(map, "queue"),
                                    .kind = field_text(map, "kind"),
                                    .name = field_text(map, "name"),
                                    .code = field_text(map, "code"),
                                    .error = field_text(map, "error")};
    struct subject *s = watch_record_condition(w, broker, &g, field_number(map, "since"));
    if (s)
        s->state = (enum subject_state)(field_number(map, "state") % SUBJECT_STATES);
}

static void restore_broker_state(struct slice map, struct watch *w, size_t broker, uint64_t now_ms)
{
    struct field_list subjects = field_entries_of(field_value(map, "subjects"));
    /* The saved quiet times are capped, because the clock or the rule may have changed. */
    uint64_t latest_ms = now_ms + w->rule->every_ms;
    w->positions[broker].delivered_ms = w->positions[broker].read_ms = field_number(map, "told");
    w->quiet_ms[false] = min_u64(field_number(map, "quiet"), latest_ms);
    w->quiet_ms[true] = min_u64(field_number(map, "quiet_over"), latest_ms);
    for (struct slice subject; w->subjects && field_list_next(&subjects, &subject);)
        restore_subject(subject, w, broker);
}

bool saved_restore_watch(struct slice saved, struct watch *w, const char *const *endpoints,
                         uint64_t now_ms)
{
    struct field_list entries = field_entries_of(saved);
    if (wire_value_check(saved) || !entries.left.data)
        return false;
    for (struct slice map; field_list_next(&entries, &map);) {
        if (!slice_is(field_text(map, "rule"), w->rule->name) ||
            !slice_is(field_text(map, "on"), triggers[w->rule->on].name))
            continue;
        for (size_t broker = 0; broker < w->broker_count; broker++)
            if (slice_is(field_text(map, "broker"), endpoints[broker]))
                restore_broker_state(map, w, broker, now_ms);
    }
    return true;
}
