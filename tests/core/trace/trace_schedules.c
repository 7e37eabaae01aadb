/* trace_schedules.c: the script commands that send requests about schedules to the core. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/core/state.h"
#include "proto/base/err.h"
#include "tests/core/trace/trace.h"
#include "tests/lib/schedule_text.h"

#define PUT_MOST  512
#define ITEM_MOST TRACE_FIRED

static struct peer *find_and_connect_named_peer(struct trace *t, const struct command *c)
{
    struct peer *p = trace_find_or_add_peer(t, command_argument(t, c, 0));
    if (!p->route)
        p->route = ++t->last_route;
    return p;
}

/* Parses a time in seconds since the script began ("60", "-3600", "59.999"), or relative to the
 * present ("now+5", "now"). */
static uint64_t parse_wall_time(const struct trace *t, const char *text)
{
    bool from_now = strncmp(text, "now", 3) == 0;
    uint64_t base = from_now ? harness_wall_ms(&t->h) : HARNESS_START_WALL_MS;
    const char *at = text + (from_now ? 3 : 0);
    bool minus = *at == '-';
    uint64_t ms = 0;
    if (from_now && !*at)
        return base;
    at += *at == '-' || *at == '+';
    if (!isdigit((unsigned char)*at))
        trace_fail(t, "%s is no time", text);
    for (; isdigit((unsigned char)*at); at++)
        ms = ms * 10 + (uint64_t)(*at - '0');
    ms *= 1000;
    if (*at == '.' && strlen(at) == 4) /* three digits */
        ms += trace_parse_number(t, at + 1);
    else if (*at)
        trace_fail(t, "%s is no time", text);
    return minus ? base - ms : base + ms;
}

static uint64_t parse_time_option(const struct trace *t, const struct command *c, const char *key,
                                  uint64_t otherwise)
{
    const char *value = command_option(c, key);
    return value ? parse_wall_time(t, value) : otherwise;
}

static uint8_t parse_overlap_option(const struct trace *t, const struct command *c,
                                    enum overlap otherwise)
{
    const char *value = command_option(c, "overlap");
    enum overlap overlap = otherwise;
    if (value && overlap_parse(slice_str(value), &overlap) != 0)
        trace_fail(t, "%s is no overlap", value);
    return (uint8_t)overlap;
}

/* ---- SCHEDULE_PUT, SCHEDULE_ACT ---- */

static void copy_text_if_given(const struct trace *t, char *to, size_t size, const char *value)
{
    if (!value)
        return;
    if (strlen(value) >= size)
        trace_fail(t, "%s is too long", value);
    memset(to, 0, size);
    memcpy(to, value, strlen(value));
}

static void parse_schedule_options(const struct trace *t, const struct command *c,
                                   struct schedule_text *to)
{
    const char *catch_up = command_option(c, "catch_up");
    enum catch_up parsed = CATCH_UP_LATEST;
    if (catch_up && catch_up_parse(slice_str(catch_up), &parsed) != 0)
        trace_fail(t, "%s is no catch_up", catch_up);
    copy_text_if_given(t, to->cron, sizeof to->cron, command_option(c, "cron"));
    copy_text_if_given(t, to->queue, sizeof to->queue, command_option(c, "queue"));
    copy_text_if_given(t, to->kind, sizeof to->kind, command_option(c, "kind"));
    copy_text_if_given(t, to->group, sizeof to->group, command_option(c, "group"));
    copy_text_if_given(t, to->on_failure, sizeof to->on_failure, command_option(c, "on_failure"));
    to->discard_failed = command_has_word(c, "discard_failed");
    to->delay_ms = command_duration_option(t, c, "delay", 0);
    to->expires_in_ms = command_duration_option(t, c, "expires", 0);
    to->window_ms = command_duration_option(t, c, "window", to->window_ms);
    to->jitter_ms = command_duration_option(t, c, "jitter", 0);
    to->priority = (uint8_t)command_number_option(t, c, "priority", 5);
    to->overlap = parse_overlap_option(t, c, OVERLAP_SKIP);
    to->catch_up = (uint8_t)parsed;
    to->paused = command_has_word(c, "paused");
    to->ignore_started = command_has_word(c, "ignore_started");
    to->every_s = command_duration_option(t, c, "every", 0) / 1000;
    to->offset_s = command_duration_option(t, c, "offset", 0) / 1000;
    to->salt = (uint32_t)command_number_option(t, c, "salt", 0);
}

/* Expands "S*300" to the names S0 to S299. A word without a star is one name. */
static uint32_t expand_numbered_names(const struct trace *t, const char *word,
                                      char names[][NAME_BYTES], uint32_t most)
{
    const char *star = strchr(word, '*');
    uint64_t copies = star ? trace_parse_number(t, star + 1) : 1;
    int len = (int)(star ? star - word : (long)strlen(word));
    if (copies > most || len + 8 > NAME_BYTES)
        trace_fail(t, "%s is too much", word);
    for (uint64_t i = 0; i < copies; i++)
        if (star)
            snprintf(names[i], NAME_BYTES, "%.*s%u", len, word, (unsigned)i);
        else
            snprintf(names[i], NAME_BYTES, "%.*s", len, word);
    return (uint32_t)copies;
}

static void cmd_put_schedules(struct trace *t, const struct command *c)
{
    static char names[PUT_MOST][NAME_BYTES];
    struct schedule_def defs[PUT_MOST];
    const struct peer *p = find_and_connect_named_peer(t, c);
    const char *source = command_option(c, "source");
    uint64_t size = command_number_option(t, c, "size", sizeof(struct schedule_text));
    uint32_t count = expand_numbered_names(t, command_argument(t, c, 1), names, PUT_MOST);
    uint8_t *bytes = size < sizeof(struct schedule_text) ? NULL : calloc(count, size);
    if (!bytes)
        trace_fail(t, "no definition has %llu bytes", (unsigned long long)size);
    for (uint32_t i = 0; i < count; i++) {
        struct schedule_text text;
        schedule_text_default(&text, names[i]);
        parse_schedule_options(t, c, &text);
        memcpy(bytes + i * size, &text, sizeof text);
        schedule_text_read(slice_of(bytes + i * size, size), &defs[i]);
    }
    struct event e = {.type = EV_SCHEDULE_PUT, .route = p->route};
    e.schedule_put.source = slice_str(source ? source : "file");
    e.schedule_put.defs = defs;
    e.schedule_put.count = count;
    harness_step(&t->h, &e);
    free(bytes);
}

static void cmd_pause_resume_or_delete(struct trace *t, const struct command *c)
{
    static char texts[PUT_MOST][NAME_BYTES];
    static const char *const actions[] = {
        [SCHEDULE_PAUSE] = "pause", [SCHEDULE_RESUME] = "resume", [SCHEDULE_DELETE] = "delete"};
    struct slice names[PUT_MOST];
    const struct peer *p = find_and_connect_named_peer(t, c);
    const char *action = command_argument(t, c, 1), *source = command_option(c, "source");
    uint32_t count = expand_numbered_names(t, command_argument(t, c, 2), texts, PUT_MOST);
    struct event e = {.type = EV_SCHEDULE_ACT, .route = p->route};
    for (int i = SCHEDULE_PAUSE; i <= SCHEDULE_DELETE; i++)
        if (strcmp(action, actions[i]) == 0)
            e.schedule_act.action = (uint8_t)i;
    if (!e.schedule_act.action)
        trace_fail(t, "%s is done to no schedule", action);
    for (uint32_t i = 0; i < count; i++)
        names[i] = slice_str(texts[i]);
    e.schedule_act.names = names;
    e.schedule_act.count = count;
    e.schedule_act.source = slice_str(source);
    harness_step(&t->h, &e);
}

/* ---- SCHEDULES, LEDGER, NOTICE ---- */

/* "schedules" lists all schedules; "poll" asks only for changes since the peer's last reply. */
static void cmd_list_or_poll(struct trace *t, const struct command *c)
{
    const struct peer *p = find_and_connect_named_peer(t, c);
    bool goes_on = c->words[0][0] == 'p';
    struct event e = {.type = EV_SCHEDULES, .route = p->route};
    e.schedules.name = slice_str(command_option(c, "name"));
    e.schedules.epoch = goes_on ? p->epoch : t->h.core->epoch;
    e.schedules.after = command_number_option(t, c, "after", goes_on ? p->revision : 0);
    e.schedules.limit = (uint32_t)command_number_option(t, c, "limit", 1000);
    e.schedules.hold_ms = (uint32_t)command_duration_option(t, c, "hold", 0);
    harness_step(&t->h, &e);
}

static void cmd_read_ledger(struct trace *t, const struct command *c)
{
    const struct peer *p = find_and_connect_named_peer(t, c);
    struct op read = {.type = OP_LEDGER};
    read.ledger.name = slice_str(command_argument(t, c, 1));
    read.ledger.before_ms = parse_time_option(t, c, "before", UINT64_MAX);
    read.ledger.from_ms = parse_time_option(t, c, "from", 0);
    read.ledger.limit = (uint32_t)command_number_option(t, c, "limit", 100);
    harness_ask(&t->h, p->route, 0, &read);
}

static void cmd_send_scheduler_notice(struct trace *t, const struct command *c)
{
    const struct peer *p = find_and_connect_named_peer(t, c);
    struct event e = {.type = EV_NOTICE, .route = p->route};
    e.notice.source = slice_str(command_argument(t, c, 1));
    e.notice.code = slice_str(command_argument(t, c, 2));
    e.notice.text = slice_str(command_argument(t, c, 3));
    harness_step(&t->h, &e);
}

/* "file a 1f": the scheduler "a" announces that it runs with the file whose hash is 1f. */
static void cmd_announce_file(struct trace *t, const struct command *c)
{
    const struct peer *p = find_and_connect_named_peer(t, c);
    const char *source = command_option(c, "source");
    const struct access *access = p->access.owner ? &p->access : NULL;
    struct event e = {.type = EV_SCHEDULE_FILE, .route = p->route, .access = access};
    e.schedule_file.source = slice_str(source ? source : "file");
    e.schedule_file.hash = strtoull(command_argument(t, c, 1), NULL, 16);
    e.schedule_file.changed = command_has_word(c, "changed");
    e.schedule_file.unrelated = command_has_word(c, "unrelated");
    harness_step(&t->h, &e);
}

/* ---- FIRE ---- */

struct items {
    uint32_t count;
    uint64_t revisions[ITEM_MOST], previous_ms[ITEM_MOST], nominals_ms[ITEM_MOST];
    uint64_t firsts_ms[ITEM_MOST];
    uint32_t counts[ITEM_MOST];
    uint8_t asks[ITEM_MOST];
};

static const struct schedule *find_schedule(const struct trace *t, const char *name)
{
    return strmap_get(&t->h.core->schedules.by_name, slice_str(name));
}

static struct through *find_through_time(struct trace *t, const struct peer *p, const char *name)
{
    for (uint32_t i = 0; i < t->through_count; i++)
        if (t->throughs[i].peer == p && strcmp(t->throughs[i].name, name) == 0)
            return &t->throughs[i];
    return NULL;
}

static void remember_through_time(struct trace *t, const struct peer *p, const char *name,
                                  uint64_t ms)
{
    struct through *x = find_through_time(t, p, name);
    if (!x && t->through_count == TRACE_THROUGHS)
        return; /* scripts with hundreds of schedules do not fire them */
    if (!x)
        x = &t->throughs[t->through_count++];
    x->peer = p;
    snprintf(x->name, sizeof x->name, "%s", name);
    x->ms = ms;
}

/* Returns the default for an item's previous time: the schedule's last nominal time in this FIRE,
 * or else the time that was last reported to the peer. */
static uint64_t previous_nominal_ms(struct trace *t, const struct peer *p, const struct fired *f,
                                    const struct items *items, const char *name)
{
    for (uint32_t i = f->count; i-- > 0;)
        if (strcmp(f->names[i], name) == 0)
            return items->nominals_ms[i];
    const struct through *x = find_through_time(t, p, name);
    const struct schedule *s = find_schedule(t, name);
    return x ? x->ms : s ? s->through_ms : 0;
}

static uint8_t parse_run_missed_or_gap(const struct trace *t, const char *text)
{
    static const char *const asks[FIRE_ASK_COUNT] = {"run", "missed", "gap"};
    for (int i = 0; i < FIRE_ASK_COUNT; i++)
        if (strcmp(asks[i], text) == 0)
            return (uint8_t)i;
    trace_fail(t, "%s is not asked for", text);
}

/* Parses one item of a FIRE: "S:60" or "S:60:missed". In "S:60/0", 0 is the previous nominal time.
 * In "S:60.001:missed#1+60", the number after "#" is how many times were missed, and that after "+"
 * is the first of them. */
static void parse_fire_item(struct trace *t, const struct peer *p, char *text, struct fired *f,
                            struct items *items)
{
    uint32_t at = f->count;
    char *many = strchr(text, '#'), *previous = strchr(text, '/');
    if (at == ITEM_MOST)
        trace_fail(t, "there are too many times");
    if (many)
        *many++ = '\0';
    if (previous)
        *previous++ = '\0';
    char *nominal = strchr(text, ':');
    if (nominal) /* a trigger needs no nominal time */
        *nominal++ = '\0';
    char *ask = nominal ? strchr(nominal, ':') : NULL;
    if (ask)
        *ask++ = '\0';
    const struct schedule *s = find_schedule(t, text);
    items->revisions[at] = s ? s->revision : 0;
    items->nominals_ms[at] = nominal ? parse_wall_time(t, nominal) : 0;
    items->asks[at] = ask ? parse_run_missed_or_gap(t, ask) : FIRE_RUN;
    items->previous_ms[at] =
        previous ? parse_wall_time(t, previous) : previous_nominal_ms(t, p, f, items, text);
    if (many) {
        char *first = strchr(many, '+');
        if (!first)
            trace_fail(t, "%s says of no first one", many);
        *first++ = '\0';
        items->counts[at] = (uint32_t)trace_parse_number(t, many);
        items->firsts_ms[at] = parse_wall_time(t, first);
    }
    snprintf(f->names[at], NAME_BYTES, "%s", text);
    f->count++;
    items->count++;
}

static void cmd_fire(struct trace *t, const struct command *c)
{
    static struct items items;
    struct peer *p = find_and_connect_named_peer(t, c);
    struct fired *f = &t->fires[++t->last_request % TRACE_FIRES];
    f->request = t->last_request;
    f->peer = p;
    f->count = items.count = 0;
    memset(items.counts, 0, sizeof items.counts);
    memset(items.firsts_ms, 0, sizeof items.firsts_ms);
    for (uint32_t i = 2; i < c->count; i++)
        if (!strchr(c->words[i], '='))
            parse_fire_item(t, p, c->words[i], f, &items);
    uint64_t revision = command_number_option(t, c, "revision", 0);
    for (uint32_t i = 0; revision && i < items.count; i++)
        items.revisions[i] = revision;
    size_t wide = items.count * sizeof(uint64_t);
    struct event e = {.type = EV_FIRE, .route = p->route, .request = f->request};
    char first = c->words[0][0];
    e.fire.mode = first == 't' ? FIRE_TRIGGER : first == 'b' ? FIRE_BACKFILL : FIRE_DUE;
    e.fire.epoch = command_number_option(t, c, "epoch", t->h.core->epoch);
    e.fire.count = items.count;
    e.fire.overlap = parse_overlap_option(t, c, OVERLAP_ALLOW);
    e.fire.revisions = slice_of(items.revisions, wide);
    e.fire.previous_ms = slice_of(items.previous_ms, wide);
    e.fire.nominals_ms = slice_of(items.nominals_ms, wide);
    e.fire.asks = slice_of(items.asks, items.count);
    e.fire.firsts_ms = slice_of(items.firsts_ms, wide);
    e.fire.counts = slice_of(items.counts, items.count * sizeof(uint32_t));
    harness_step(&t->h, &e);
}

static void remember_fired_through_times(struct trace *t, const struct action *a)
{
    const struct fired *f = &t->fires[a->request % TRACE_FIRES];
    if (f->request != a->request || f->count != a->fire.count)
        trace_fail(t, "a FIRE is answered that nobody waits for");
    for (uint32_t i = 0; i < f->count; i++)
        if (a->fire.through_ms[i])
            remember_through_time(t, f->peer, f->names[i], a->fire.through_ms[i]);
}

void trace_on_schedule_reply(struct trace *t, const struct action *a)
{
    struct peer *p = trace_peer_on_route(t, a->route);
    if (!p)
        return;
    if (a->type == ACT_REPLY_FIRE)
        remember_fired_through_times(t, a);
    if (a->type != ACT_REPLY_SCHEDULES)
        return;
    p->epoch = a->schedules.epoch;
    p->revision = a->schedules.revision;
    for (uint32_t i = 0; i < a->schedules.count; i++) {
        char name[NAME_BYTES];
        snprintf(name, sizeof name, "%.*s", SLICE_FMT(a->schedules.views[i].name));
        remember_through_time(t, p, name, a->schedules.views[i].through_ms);
    }
}

bool trace_run_schedule_command(struct trace *t, const struct command *c)
{
    static const struct {
        const char *name;
        void (*run)(struct trace *, const struct command *);
    } table[] = {
        {"put", cmd_put_schedules},
        {"act", cmd_pause_resume_or_delete},
        {"schedules", cmd_list_or_poll},
        {"poll", cmd_list_or_poll},
        {"fire", cmd_fire},
        {"trigger", cmd_fire},
        {"backfill", cmd_fire},
        {"ledger", cmd_read_ledger},
        {"notice", cmd_send_scheduler_notice},
        {"file", cmd_announce_file},
    };
    for (size_t i = 0; i < sizeof table / sizeof table[0]; i++)
        if (strcmp(c->words[0], table[i].name) == 0) {
            table[i].run(t, c);
            return true;
        }
    return false;
}
