/* entry.c: the table of fields, how each kind of text is read, and checks that involve several
 * fields. */
#include "client/schedules/entry.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/cron/cron_from_english.h"
#include "client/cron/cron_quartz.h"
#include "client/cron/plan.h"
#include "proto/base/text/lookalike.h"
#include "proto/base/text/nearest.h"
#include "proto/base/text/text.h"
#include "proto/base/text/utf8.h"
#include "proto/base/text/words.h"
#include "proto/model/backoff.h"
#include "proto/wire/option_fields.h"

#define FIELD_BIT(field) (UINT64_C(1) << (field))
_Static_assert(ENTRY_FIELDS <= 64, "each has a bit");
#define EMPTY_MAP "\x80" /* the same as `muster submit` without ARGS */

const struct entry_row entry_rows[ENTRY_FIELDS] = {
#define ENTRY_FIELD(key, option, kind, member, least, most, argument, about)                       \
    [ENTRY_##key] = {#key,                                                                         \
                     "--" option,                                                                  \
                     ENTRY_KIND_##kind,                                                            \
                     offsetof(struct msg_schedule, member),                                        \
                     MSG_BIT(schedule, member),                                                    \
                     least,                                                                        \
                     most},
#include "client/schedules/entry.def"
};

/* ---- fields ---- */

void entry_init(struct entry *e, struct slice name, bool options)
{
    *e = (struct entry){.options = options};
    e->schedule.has = MSG_BIT(schedule, args);
    e->schedule.name = name;
    e->schedule.queue = slice_str("default");
    e->schedule.args = slice_str(EMPTY_MAP);
}

enum entry_field entry_field_of(struct slice key)
{
    for (unsigned i = 0; i < ENTRY_FIELDS; i++)
        if (slice_is(key, entry_rows[i].key))
            return (enum entry_field)i;
    return ENTRY_FIELDS;
}

/* The names of fields in other systems. */
static const struct {
    const char *there; /* in lower case, without _ and - */
    enum entry_field here;
} aliases[] = {
    {"tz", ENTRY_timezone},
    {"class", ENTRY_kind},
    {"job", ENTRY_kind},
    {"data", ENTRY_args},
    {"arguments", ENTRY_args},
    {"payload", ENTRY_args},
    {"pattern", ENTRY_cron},
    {"schedule", ENTRY_cron},
    {"expression", ENTRY_cron},
    {"interval", ENTRY_every},
    {"retry", ENTRY_max_attempts},
    {"retries", ENTRY_max_attempts},
    {"attempts", ENTRY_max_attempts},
    {"backofflimit", ENTRY_max_attempts},
    {"timeout", ENTRY_run_timeout},
    {"activedeadlineseconds", ENTRY_run_timeout},
    {"concurrencypolicy", ENTRY_overlap},
    {"nooverlap", ENTRY_overlap},
    {"startingdeadlineseconds", ENTRY_catch_up_window},
    {"maxrandomdelay", ENTRY_jitter},
    {"suspend", ENTRY_paused},
    {"disabled", ENTRY_paused},
    {"startdate", ENTRY_start},
    {"enddate", ENTRY_end},
};

/* Compares without case, _ and -. */
static bool is_alias(struct slice key, const char *alias)
{
    for (size_t i = 0; i < key.len; i++) {
        uint8_t c = key.data[i];
        if (c == '_' || c == '-')
            continue;
        c = c >= 'A' && c <= 'Z' ? (uint8_t)(c | 0x20) : c;
        if (*alias == '\0' || c != (uint8_t)*alias++)
            return false;
    }
    return *alias == '\0';
}

const char *entry_field_nearest(struct slice key)
{
    struct nearest near;
    for (size_t i = 0; i < sizeof aliases / sizeof aliases[0]; i++)
        if (is_alias(key, aliases[i].there))
            return entry_rows[aliases[i].here].key;
    nearest_init(&near, key);
    for (unsigned i = 0; i < ENTRY_FIELDS; i++)
        nearest_offer(&near, entry_rows[i].key);
    return nearest_close(&near);
}

const char *entry_field_name(const struct entry *e, enum entry_field field)
{
    return e->options ? entry_rows[field].option : entry_rows[field].key;
}

/* ---- values ---- */

/* A field that is being read. */
struct reading {
    struct entry *entry;
    const struct entry_row *row;
    struct slice text;
    struct entry_fault *fault;
};

static const char *called(const struct reading *r)
{
    return entry_field_name(r->entry, r->fault->field);
}

static const char *cstr(const struct reading *r)
{
    return r->text.len ? (const char *)r->text.data : "";
}

/* "priority must be 0 to 9, not "x"", and a suggestion: "; the closest match is" and the word. */
static int refuse_for(const struct reading *r, const char *rule, const char *lead,
                      const char *instead)
{
    (void)snprintf(r->fault->text, sizeof r->fault->text, "%s must be %s, not \"%.100s\"%s%s%s%s%s",
                   called(r), rule, cstr(r), instead ? "; " : "", instead ? lead : "",
                   instead ? " \"" : "", instead ? instead : "", instead ? "\"" : "");
    return MUSTER_EINVAL;
}

static int refuse(const struct reading *r, const char *rule, const char *nearest)
{
    return refuse_for(r, rule, "the closest match is", nearest);
}

static int store(const struct reading *r, uint64_t value)
{
    *(uint64_t *)((char *)&r->entry->schedule + r->row->offset) = value;
    return 0;
}

static int store_text(const struct reading *r)
{
    *(struct slice *)((char *)&r->entry->schedule + r->row->offset) = r->text;
    return 0;
}

static int take_cron(const struct reading *r)
{
    struct cron_error error = {.position = 0};
    if (r->text.len > r->row->most)
        (void)snprintf(error.text, sizeof error.text, "must not be longer than %" PRIu64 " bytes",
                       r->row->most);
    else if (!cron_parse(r->text, &r->entry->cron, &error))
        return store_text(r);
    r->fault->position = error.position;
    int used = snprintf(r->fault->text, sizeof r->fault->text, "%s: ", called(r));
    cron_error_print(&error, r->entry->options, r->fault->text + used,
                     sizeof r->fault->text - (size_t)used);
    return MUSTER_EINVAL;
}

/* Explains "2 hours", and times of day, which have another field. False: it is something else. */
static bool refuse_words(const struct reading *r, const char *rule)
{
    struct cron_english words;
    bool known = cron_from_english(r->text, &words), every = r->fault->field == ENTRY_every;
    if (!known || (*words.cron && !every))
        return false;
    const char *lead = *words.every ? "write" : r->entry->options ? "write --cron" : "write cron:";
    (void)refuse_for(r, rule, lead, *words.every ? words.every : words.cron);
    return true;
}

/* Suggests the right form for a bare number of milliseconds, for words, and for "1.5h" or "2w". */
static int refuse_duration(const struct reading *r)
{
    static const char rule[] = "a duration such as 30s, 5m, 1h30m or 2d";
    char instead[DURATION_TEXT_BYTES];
    size_t digits = strspn(cstr(r), "0123456789");
    uint64_t value = digits > 0 && digits <= 12 ? strtoull(cstr(r), NULL, 10) : 0;
    if (digits == r->text.len && value >= 1000) {
        duration_format(value, instead);
        return refuse_for(r, rule, "if you meant milliseconds, write", instead);
    }
    if (refuse_words(r, rule))
        return MUSTER_EINVAL;
    if (!duration_guess(cstr(r), &value) || value < r->row->least || value > r->row->most)
        return refuse(r, rule, NULL);
    duration_format(value, instead);
    return refuse_for(r, rule, "write", instead);
}

static int take_duration(const struct reading *r)
{
    char rule[80], limit[DURATION_TEXT_BYTES];
    uint64_t ms;
    if (duration_parse(cstr(r), &ms))
        return refuse_duration(r);
    if (ms >= r->row->least && ms <= r->row->most)
        return store(r, ms);
    duration_format(ms < r->row->least ? r->row->least : r->row->most, limit);
    (void)snprintf(rule, sizeof rule, "at %s %s", ms < r->row->least ? "least" : "most", limit);
    return refuse(r, rule, NULL);
}

static int take_every(const struct reading *r)
{
    int error = take_duration(r);
    uint64_t ms = *(const uint64_t *)((const char *)&r->entry->schedule + r->row->offset);
    if (error)
        return error;
    return ms % 1000 ? refuse(r, "a whole number of seconds", NULL) : store(r, ms / 1000);
}

static int take_number(const struct reading *r)
{
    char rule[80];
    bool plain =
        r->text.len > 0 && r->text.len <= 18 && strspn(cstr(r), "0123456789") == r->text.len;
    uint64_t value = plain ? strtoull(cstr(r), NULL, 10) : 0;
    if (plain && value >= r->row->least && value <= r->row->most)
        return store(r, value);
    (void)snprintf(rule, sizeof rule, "a number from %" PRIu64 " to %" PRIu64, r->row->least,
                   r->row->most);
    return refuse(r, rule, NULL);
}

static int take_name(const struct reading *r)
{
    if (name_valid(r->text))
        return store_text(r);
    return refuse(r, NAME_RULE, NULL);
}

static int take_text(const struct reading *r)
{
    char rule[80];
    if (r->text.len >= r->row->least && r->text.len <= r->row->most && utf8_is_text(r->text))
        return store_text(r);
    (void)snprintf(rule, sizeof rule, "UTF-8 text of %" PRIu64 " to %" PRIu64 " bytes",
                   r->row->least, r->row->most);
    return refuse(r, rule, NULL);
}

static int take_backoff(const struct reading *r)
{
    struct msg_schedule *s = &r->entry->schedule;
    struct backoff backoff;
    char why[BACKOFF_WHY_SIZE];
    if (backoff_read(cstr(r), &backoff, why)) {
        (void)snprintf(r->fault->text, sizeof r->fault->text, "%s: %s", called(r), why);
        return MUSTER_EINVAL;
    }
    s->backoff_kind = backoff.kind;
    s->backoff_base_ms = backoff.base_ms;
    s->backoff_cap_ms = backoff.cap_ms;
    s->has |= MSG_BIT(schedule, backoff_kind) | MSG_BIT(schedule, backoff_cap_ms);
    return 0;
}

static int refuse_word(const struct reading *r, const char *rule, const char *const *names,
                       size_t count)
{
    struct nearest near;
    nearest_init(&near, r->text);
    for (size_t i = 0; i < count; i++)
        nearest_offer(&near, names[i]);
    return refuse(r, rule, nearest_close(&near));
}

static int take_overlap(const struct reading *r)
{
    const char *names[OVERLAP_COUNT];
    enum overlap overlap;
    if (!overlap_parse(r->text, &overlap))
        return store(r, overlap);
    for (unsigned i = 0; i < OVERLAP_COUNT; i++)
        names[i] = overlap_name((enum overlap)i);
    return refuse_word(r, "skip, queue_one, allow or cancel_old", names, OVERLAP_COUNT);
}

static int take_catch_up(const struct reading *r)
{
    const char *names[CATCH_UP_COUNT];
    enum catch_up policy;
    if (!catch_up_parse(r->text, &policy))
        return store(r, policy);
    for (unsigned i = 0; i < CATCH_UP_COUNT; i++)
        names[i] = catch_up_name((enum catch_up)i);
    return refuse_word(r, "latest, none or all", names, CATCH_UP_COUNT);
}

/* Whether it begins as YYYY-MM-DD, with a plausible year and a valid month. */
static bool begins_with_day(const char *text)
{
    for (size_t i = 0; i < 10; i++)
        if (i == 4 || i == 7 ? text[i] != '-' : text[i] < '0' || text[i] > '9')
            return false;
    int month = (text[5] - '0') * 10 + text[6] - '0', day = (text[8] - '0') * 10 + text[9] - '0';
    return strncmp(text, "1970", 4) >= 0 && month >= 1 && month <= 12 && day >= 1;
}

static int refuse_time(const struct reading *r)
{
    static const char rule[] = "a time in whole seconds, such as 2030-01-31T09:00:00Z";
    char midnight[sizeof "2030-01-31T00:00:00Z"];
    uint64_t ms;
    if (!begins_with_day(cstr(r)))
        return refuse(r, rule, NULL);
    (void)snprintf(midnight, sizeof midnight, "%.10sT00:00:00Z", cstr(r));
    if (!time_parse(midnight, &ms))
        return refuse_for(r, rule, "write", r->text.len == 10 ? midnight : NULL);
    (void)snprintf(r->fault->text, sizeof r->fault->text, "%s: invalid date: %.10s", called(r),
                   cstr(r));
    return MUSTER_EINVAL;
}

static int take_time(const struct reading *r)
{
    uint64_t ms;
    if (time_parse(cstr(r), &ms) || ms % 1000)
        return refuse_time(r);
    return store(r, ms);
}

static int take_switch(const struct reading *r)
{
    bool on;
    if (!switch_read(r->text, &on))
        return refuse(r, "true or false", NULL);
    return store(r, on);
}

static int take_nothing(const struct reading *r)
{
    return refuse(r, "no text", NULL);
}

typedef int take_fn(const struct reading *r);

static take_fn *const takers[] = {
    [ENTRY_KIND_CRON] = take_cron,         [ENTRY_KIND_EVERY] = take_every,
    [ENTRY_KIND_ZONE] = take_text,         [ENTRY_KIND_NAME] = take_name,
    [ENTRY_KIND_ARGS] = take_nothing,      [ENTRY_KIND_NUMBER] = take_number,
    [ENTRY_KIND_DURATION] = take_duration, [ENTRY_KIND_BACKOFF] = take_backoff,
    [ENTRY_KIND_OVERLAP] = take_overlap,   [ENTRY_KIND_CATCH_UP] = take_catch_up,
    [ENTRY_KIND_TIME] = take_time,         [ENTRY_KIND_SWITCH] = take_switch,
    [ENTRY_KIND_TEXT] = take_text,
};

/* Reports invisible and lookalike characters before any rule that they break. */
static bool name_character(const char *field, struct slice text, struct entry_fault *ret)
{
    struct lookalike found;
    char what[LOOKALIKE_TEXT_SIZE];
    if (!lookalike_find(text, 0, &found))
        return false;
    lookalike_describe(&found, what);
    ret->position = found.at + 1;
    (void)snprintf(ret->text, sizeof ret->text, "%s: position %zu: %s", field, found.at + 1, what);
    return true;
}

/* For options of jobs, muster's own value may be requested. */
static int take_option(const struct reading *r, enum job_option option)
{
    const struct job_option_row *row = &job_option_rows[option];
    struct msg_schedule *s = &r->entry->schedule;
    if (job_option_is_none(option, r->text)) {
        s->no_default |= row->schedule.bit;
        return 0;
    }
    int error = takers[r->row->kind](r);
    if (error)
        return error;
    uint64_t value = JOB_OPTION_HAS_TEXT(row->kind)
                         ? r->text.len
                         : *(const uint64_t *)((const char *)s + row->schedule.at);
    s->has |= r->row->bit;
    if (job_option_is_builtin_default(option, value))
        s->no_default |= row->schedule.bit;
    return 0;
}

static int take(const struct reading *r)
{
    enum job_option option = job_option_find(slice_str(r->row->key));
    if (option != JOB_OPTIONS)
        return take_option(r, option);
    int error = takers[r->row->kind](r);
    if (!error)
        r->entry->schedule.has |= r->row->bit;
    return error;
}

int entry_set(struct entry *e, enum entry_field field, struct slice text, struct entry_fault *ret)
{
    const struct reading r = {e, &entry_rows[field], text, ret};
    ret->field = field;
    ret->position = 0;
    int error = take(&r);
    if (error) {
        if (r.row->kind != ENTRY_KIND_CRON && r.row->kind != ENTRY_KIND_TEXT)
            (void)name_character(called(&r), text, ret);
        entry_set_wrong(e, field);
        return error;
    }
    e->given |= FIELD_BIT(field);
    return 0;
}

void entry_set_args(struct entry *e, struct slice value)
{
    e->schedule.args = value;
    e->given |= FIELD_BIT(ENTRY_args);
}

void entry_set_wrong(struct entry *e, enum entry_field field)
{
    e->wrong |= FIELD_BIT(field);
}

/* ---- the whole schedule ---- */

struct checking {
    const struct entry *entry;
    struct zones *zones;
    int64_t now;
    entry_tell_fn *tell;
    void *user;
    int error;
};

__attribute__((format(printf, 3, 4))) static void tell(struct checking *c, enum entry_field field,
                                                       const char *format, ...)
{
    struct entry_fault fault = {.field = field};
    va_list args;
    va_start(args, format);
    (void)vsnprintf(fault.text, sizeof fault.text, format, args);
    va_end(args);
    c->tell(c->user, &fault);
    c->error = MUSTER_EINVAL;
}

static bool has(const struct entry *e, enum entry_field field)
{
    return e->given >> field & 1;
}

/* Whether it is missing, and not just wrong. */
static bool lacks(const struct entry *e, enum entry_field field)
{
    return !((e->given | e->wrong) >> field & 1);
}

static const char *name(const struct checking *c, enum entry_field field)
{
    return entry_field_name(c->entry, field);
}

int entry_check_expiry(const struct entry *e, char why[EXPIRY_WHY_SIZE])
{
    const struct msg_schedule *s = &e->schedule;
    return schedule_check_expiry(s->expires_in_ms, s->delay_ms, s->jitter_ms, why);
}

static void check_fields(struct checking *c)
{
    const struct entry *e = c->entry;
    struct entry_fault odd = {.field = ENTRY_FIELDS};
    if (!name_valid(e->schedule.name) && name_character("name", e->schedule.name, &odd))
        tell(c, ENTRY_FIELDS, "%s", odd.text);
    else if (!name_valid(e->schedule.name))
        tell(c, ENTRY_FIELDS, "the name must be " NAME_RULE);
    if (lacks(e, ENTRY_cron) && lacks(e, ENTRY_every))
        tell(c, ENTRY_FIELDS, "either `%s` or `%s` is required to specify when the schedule runs",
             name(c, ENTRY_cron), name(c, ENTRY_every));
    if (!lacks(e, ENTRY_cron) && !lacks(e, ENTRY_every))
        tell(c, ENTRY_every, "use either `%s` or `%s`, not both", name(c, ENTRY_every),
             name(c, ENTRY_cron));
    if (lacks(e, ENTRY_kind))
        tell(c, ENTRY_FIELDS,
             "`%s` is required; it specifies which job to run, such as report.daily",
             name(c, ENTRY_kind));
    if (has(e, ENTRY_start) && has(e, ENTRY_end) && e->schedule.end_ms <= e->schedule.start_ms)
        tell(c, ENTRY_end, "%s must be after %s", name(c, ENTRY_end), name(c, ENTRY_start));
    bool has_rule = has(e, ENTRY_cron) || has(e, ENTRY_every);
    bool shifts = has(e, ENTRY_offset) && e->schedule.offset_s;
    if (has_rule && shifts && e->schedule.offset_s >= e->schedule.every_s)
        tell(c, ENTRY_offset, "`%s` requires `%s`, and must be shorter than that interval",
             name(c, ENTRY_offset), name(c, ENTRY_every));
    if (e->schedule.ignore_started && e->schedule.overlap != OVERLAP_SKIP)
        tell(c, ENTRY_ignore_started, "`%s` works only if `%s` is set to skip",
             name(c, ENTRY_ignore_started), name(c, ENTRY_overlap));
    char why[EXPIRY_WHY_SIZE];
    if (entry_check_expiry(e, why))
        tell(c, ENTRY_expires_in, "%s", why);
}

/* UTC needs no field. */
static bool find_zone(struct checking *c, const struct zone **ret)
{
    const struct entry *e = c->entry;
    struct slice zone = has(e, ENTRY_timezone) ? e->schedule.timezone : slice_str("UTC");
    if (e->wrong >> ENTRY_timezone & 1)
        return false;
    if (!zones_find(c->zones, zone, ret))
        return true;
    struct entry_fault fault = {.field = ENTRY_timezone};
    if (!name_character(name(c, ENTRY_timezone), zone, &fault))
        (void)snprintf(fault.text, sizeof fault.text, "%s: %s", name(c, ENTRY_timezone),
                       zones_error(c->zones));
    c->tell(c->user, &fault);
    c->error = MUSTER_EINVAL;
    return false;
}

/* A schedule that has ended did run, which is not an error. */
static void check_runs(struct checking *c, const struct zone *zone)
{
    const struct entry *e = c->entry;
    const struct msg_schedule *s = &e->schedule;
    struct plan plan = {.cron = e->cron,
                        .zone = zone,
                        .every_s = (uint32_t)s->every_s,
                        .offset_s = (uint32_t)s->offset_s,
                        .start = (int64_t)(s->start_ms / 1000),
                        .end = (int64_t)(s->end_ms / 1000)};
    struct occurrence first;
    bool ended = has(e, ENTRY_end) && plan.end <= c->now;
    int64_t after = has(e, ENTRY_start) || ended ? plan.start - 1 : c->now;
    if (plan_next(&plan, after, &first))
        return;
    enum entry_field when = has(e, ENTRY_cron) ? ENTRY_cron : ENTRY_every;
    bool bounded = has(e, ENTRY_start) || has(e, ENTRY_end);
    tell(c, bounded ? ENTRY_end : when,
         "the schedule would never run: `%s` does not match any time%s%s%s", name(c, when),
         has(e, ENTRY_start) ? " after its start" : "", has(e, ENTRY_end) ? " before its end" : "",
         bounded ? "" : " up to the year 2199");
}

int entry_check(const struct entry *e, struct zones *zones, int64_t now, entry_tell_fn *tell_one,
                void *user)
{
    struct checking c = {e, zones, now, tell_one, user, 0};
    const struct zone *zone;
    check_fields(&c);
    bool known = find_zone(&c, &zone);
    uint64_t of_time = FIELD_BIT(ENTRY_cron) | FIELD_BIT(ENTRY_every) | FIELD_BIT(ENTRY_start) |
                       FIELD_BIT(ENTRY_end) | FIELD_BIT(ENTRY_offset);
    if (!c.error && known && !(e->wrong & of_time))
        check_runs(&c, zone);
    return c.error ? c.error : e->wrong ? MUSTER_EINVAL : 0;
}

void entry_doubts(const struct entry *e, struct zones *zones, int64_t now, entry_tell_fn *tell_one,
                  void *user)
{
    struct checking c = {e, zones, now, tell_one, user, 0};
    struct cron_error found;
    char text[ENTRY_WHY_SIZE];
    if (!has(e, ENTRY_cron))
        return;
    if (cron_detect_ambiguous_weekdays(e->schedule.cron, &e->cron, &found)) {
        struct entry_fault fault = {.field = ENTRY_cron, .position = found.position};
        (void)snprintf(fault.text, sizeof fault.text, "%s: %s", name(&c, ENTRY_cron), found.text);
        tell_one(user, &fault);
    }
    if (has(e, ENTRY_timezone) && zones_doubt(zones, e->schedule.timezone, now, text, sizeof text))
        tell(&c, ENTRY_timezone, "%s: %s", name(&c, ENTRY_timezone), text);
}
