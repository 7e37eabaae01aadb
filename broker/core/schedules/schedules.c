/* schedules.c: the schedules: put, pause, resume, delete, and loading at the start. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/core/schedules/inner.h"

#define DELETED_KEPT 10000 /* deleted schedules that are still reported */
#define REFUSAL_BYTES                                                                              \
    (sizeof "schedule : " SCHEDULE_WITH_DEFAULTS + NAME_MAX_BYTES + EXPIRY_WHY_SIZE)

void schedules_init(struct core *core)
{
    struct schedule_set *set = &core->schedules;
    strmap_init(&set->by_name);
    idmap_init(&set->by_number);
    idmap_init(&set->by_revision);
    idmap_init(&set->runs);
    list_init(&set->all);
    list_init(&set->deleted);
    list_init(&set->waiting);
    list_init(&set->polls);
    strmap_init(&set->sources);
    list_init(&set->sources_used);
    strmap_init(&set->readers);
    list_init(&set->readers_waiting);
    set->polls_due = UINT64_MAX;
}

static void schedule_free(struct core *core, struct schedule *s)
{
    runs_forget(core, s);
    list_remove(&s->waiting_link);
    list_remove(&s->deleted_link);
    list_remove(&s->link);
    slice_free_copy(s->name);
    slice_free_copy(s->source);
    slice_free_copy(s->queue_was);
    blob_unref(s->blob);
    free(s);
}

void schedules_fini(struct core *core)
{
    struct schedule_set *set = &core->schedules;
    polls_fini(core);
    schedule_files_fini(core);
    LIST_FOREACH_SAFE (it, &set->all) {
        schedule_free(core, CONTAINER_OF(it, struct schedule, link));
    }
    strmap_fini(&set->by_name);
    idmap_fini(&set->by_number);
    idmap_fini(&set->by_revision);
    idmap_fini(&set->runs);
}

/* Moves a slice from `from` to the copy of those bytes. Slices elsewhere do not change. */
static void rebase(struct slice *s, struct slice from, struct slice to)
{
    uintptr_t at = (uintptr_t)s->data, begin = (uintptr_t)from.data;
    if (s->len && at >= begin && at < begin + from.len)
        s->data = to.data + (at - begin);
}

/* Takes a copy of the definition. 0 or MUSTER_ENOMEM. */
static int take_def(struct core *core, struct schedule *s, const struct schedule_def *def)
{
    struct blob *blob = blob_copy(def->bytes);
    if (!blob)
        return MUSTER_ENOMEM;
    core->schedules.bytes += def->bytes.len - s->def.bytes.len;
    blob_unref(s->blob);
    s->blob = blob;
    s->def = *def;
    struct slice *slices[] = {&s->def.name,  &s->def.bytes, &s->def.cron, &s->def.timezone,
                              &s->def.queue, &s->def.kind,  &s->def.args, &s->def.group};
    struct slice *of_spec[JOB_SPEC_SLICES];
    for (size_t i = 0; i < sizeof slices / sizeof slices[0]; i++)
        rebase(slices[i], def->bytes, blob->bytes);
    job_spec_slice_pointers(&s->def.asked.spec, of_spec);
    for (size_t i = 0; i < JOB_SPEC_SLICES; i++)
        rebase(of_spec[i], def->bytes, blob->bytes);
    return 0;
}

static struct schedule *schedule_new(struct core *core, uint32_t number, struct slice source,
                                     const struct schedule_def *def)
{
    struct schedule *s = calloc(1, sizeof *s);
    if (!s) {
        core_fail(core, "out of memory for a schedule");
        return NULL;
    }
    list_push_back(&core->schedules.all, &s->link); /* it is freed with the core */
    list_init(&s->waiting_link);
    list_init(&s->deleted_link);
    list_init(&s->notes);
    s->number = number;
    s->name = slice_copy(def->name);
    s->source = slice_copy(source);
    if (!s->name.data || !s->source.data || take_def(core, s, def) != 0 ||
        strmap_put(&core->schedules.by_name, s->name, s) != 0 ||
        idmap_put(&core->schedules.by_number, number, s) != 0) {
        core_fail(core, "out of memory for a schedule");
        return NULL;
    }
    return s;
}

static void set_revision(struct core *core, struct schedule *s)
{
    struct schedule_set *set = &core->schedules;
    if (s->revision)
        idmap_remove(&set->by_revision, s->revision);
    s->revision = ++set->revision;
    if (idmap_put(&set->by_revision, s->revision, s) != 0)
        core_fail(core, "out of memory for a schedule");
    list_remove(&s->link);
    list_push_back(&set->all, &s->link);
}

/* Its definition or pause has changed. */
static void revise(struct core *core, struct schedule *s)
{
    set_revision(core, s);
    s->batch = core->batch_last;
}

/* Nominal times up to now are not owed. */
static void owe_from_now(struct core *core, struct schedule *s)
{
    if (s->owed_ms < core->wall_ms)
        s->owed_ms = core->wall_ms; /* never goes back, even if the clock does */
    if (s->through_ms < s->owed_ms) {
        s->through_ms = s->owed_ms;
        s->chain++;
    }
}

struct op *schedule_store_state(struct core *core, struct schedule *s)
{
    struct op *op = core_op(core, OP_SCHEDULE_STATE);
    op->schedule_state.schedule = s->number;
    op->schedule_state.paused = s->paused;
    op->schedule_state.owed_from_ms = s->owed_ms;
    s->batch = core->batch_last;
    return op;
}

void on_stored_schedule_state(struct core *core, struct op *op)
{
    struct schedule *s = idmap_get(&core->schedules.by_number, op->schedule_state.schedule);
    if (s && s->kept_ms < op->schedule_state.owed_from_ms)
        s->kept_ms = op->schedule_state.owed_from_ms;
}

static void store_definition(struct core *core, const struct schedule *s)
{
    struct slice name = core_keep(core, s->name);
    struct slice source = core_keep(core, s->source);
    if (batch_hold(core_batch(core), s->blob) != 0)
        core_fail(core, "out of memory for a schedule");
    struct op *op = core_op(core, OP_SCHEDULE);
    op->schedule.schedule = s->number;
    op->schedule.name = name;
    op->schedule.source = source;
    op->schedule.definition = s->blob->bytes;
}

static bool same_times(const struct schedule_def *a, const struct schedule_def *b)
{
    return slice_eq(a->cron, b->cron) && slice_eq(a->timezone, b->timezone) &&
           a->every_s == b->every_s && a->start_ms == b->start_ms && a->end_ms == b->end_ms;
}

/* Whether a new offset would make the schedule owe a time in the past. Other changes of the offset
 * leave `through` alone, so replicas that create a schedule together all read the same time. */
static bool shifts_into_past(const struct core *core, const struct schedule *s,
                             const struct schedule_def *def)
{
    bool shifts = def->every_s && def->offset_s != s->def.offset_s;
    return shifts && schedule_def_next_ms(def, s->through_ms) <= core->wall_ms;
}

/* Returns true if it is new or has changed. */
static bool put_one(struct core *core, struct slice source, const struct schedule_def *def,
                    uint64_t *after)
{
    struct schedule *s = strmap_get(&core->schedules.by_name, def->name);
    if (s && s->batch > *after)
        *after = s->batch; /* an earlier change may still be being stored */
    if (s && slice_eq(s->def.bytes, def->bytes))
        return false;
    bool is_new = !s, was_paused = s && s->paused;
    bool other_times = is_new || !same_times(&s->def, def) || shifts_into_past(core, s, def);
    bool says_pause = is_new || s->def.paused != def->paused;
    if (is_new)
        s = schedule_new(core, ++core->schedules.high, source, def);
    else if (take_def(core, s, def) != 0)
        core_fail(core, "out of memory for a schedule");
    if (!s || core->failed)
        return false;
    if (says_pause) /* otherwise a pause made by hand stays */
        s->paused = def->paused;
    if (other_times || (was_paused && !s->paused))
        owe_from_now(core, s);
    store_definition(core, s);
    schedule_store_state(core, s);
    revise(core, s);
    *after = s->batch;
    publish_schedule(core, TOPIC_SCHEDULE_CHANGED, s->batch, s, NULL, slice_str("put"));
    if (was_paused && s->waiting_ms)
        fire_waiting(core, s);
    return true;
}

/* Returns why none of them can be put. If one belongs to another source, names it. */
static int put_refusal(struct core *core, const struct event *e, const struct schedule **ret_owned)
{
    const struct schedule_set *set = &core->schedules;
    uint64_t bytes = set->bytes, count = set->by_name.count;
    *ret_owned = NULL;
    for (uint32_t i = 0; i < e->schedule_put.count; i++) {
        const struct schedule_def *def = &e->schedule_put.defs[i];
        const struct schedule *s = strmap_get(&set->by_name, def->name);
        bool foreign = s && !access_covers(e->access, s->def.queue);
        if (foreign || (s && !slice_eq(s->source, e->schedule_put.source))) {
            *ret_owned = s;
            return MUSTER_EOWNED;
        }
        bytes += def->bytes.len - (s ? s->def.bytes.len : 0);
        count += !s;
    }
    if (schedule_file_is_replaced(core, e->route, e->schedule_put.source))
        return MUSTER_ESTATE;
    if (count > SCHEDULES_MAX || bytes > SCHEDULES_BYTES_MAX)
        return MUSTER_EFULL;
    return store_refusal(core);
}

/* A definition that is already stored passes, or a default that was set since would keep its
 * scheduler from starting. */
static int check_expiry(const struct core *core, const struct schedule_def *def,
                        char why[EXPIRY_WHY_SIZE])
{
    const struct schedule *s = strmap_get(&core->schedules.by_name, def->name);
    if (s && slice_eq(s->def.bytes, def->bytes))
        return 0;
    struct job_request asked = def->asked;
    defaults_apply_to_request(core, def->queue, def->kind, PURPOSE_WORK, &asked);
    return schedule_check_expiry(asked.expires_in_ms, asked.delay_ms, def->jitter_ms, why);
}

/* Returns true after refusing a put with a schedule whose runs would expire before they are due. */
static bool refuse_early_expiry(struct core *core, const struct event *e)
{
    char why[EXPIRY_WHY_SIZE];
    const struct schedule_def *def = e->schedule_put.defs, *end = def + e->schedule_put.count;
    while (def < end && !check_expiry(core, def, why))
        def++;
    if (def == end)
        return false;
    char *text = core_memory(core, 0, REFUSAL_BYTES);
    if (!text)
        return true;
    snprintf(text, REFUSAL_BYTES, "schedule %.*s: " SCHEDULE_WITH_DEFAULTS "%s",
             SLICE_FMT(def->name), why);
    struct action *a = core_emit(core, ACT_REPLY_CODE, e->route, e->request);
    a->reply.error = MUSTER_EINVAL;
    a->reply.text = text;
    return true;
}

void core_on_schedule_put(struct core *core, const struct event *e)
{
    const struct schedule *owned;
    if (!request_require_session(core, e) || refuse_early_expiry(core, e))
        return;
    int error = put_refusal(core, e, &owned);
    uint32_t changed = 0;
    uint64_t after = 0;
    for (uint32_t i = 0; !error && i < e->schedule_put.count; i++)
        changed += put_one(core, e->schedule_put.source, &e->schedule_put.defs[i], &after);
    if (changed)
        polls_answer(core);
    struct action *a = core_emit_after(core, after, ACT_REPLY_PUT, e->route, e->request);
    a->put.error = error;
    a->put.count = e->schedule_put.count;
    a->put.changed = changed;
    if (owned) {
        a->put.name = owned->name;
        a->put.owner = access_covers(e->access, owned->def.queue) ? owned->source : SLICE_EMPTY;
    }
}

static void forget_deleted(struct core *core)
{
    struct schedule_set *set = &core->schedules;
    while (set->deleted_count > DELETED_KEPT) {
        struct schedule *s = CONTAINER_OF(set->deleted.next, struct schedule, deleted_link);
        if (s->batch > core->batch_stored)
            return;
        set->forgotten = s->revision;
        set->deleted_count--;
        idmap_remove(&set->by_revision, s->revision);
        schedule_free(core, s);
    }
}

void schedules_tell_again(struct core *core)
{
    const struct list *last = core->schedules.all.prev;
    LIST_FOREACH_SAFE (it, &core->schedules.all) {
        struct schedule *s = CONTAINER_OF(it, struct schedule, link);
        bool was_last = it == last;
        if (!s->deleted)
            set_revision(core, s); /* moves it to the end */
        if (was_last)
            break;
    }
    polls_answer(core);
}

static void delete_one(struct core *core, struct schedule *s)
{
    struct schedule_set *set = &core->schedules;
    struct op *op = core_op(core, OP_SCHEDULE);
    op->schedule.schedule = s->number;
    op->schedule.drop = true;
    strmap_remove(&set->by_name, s->name);
    idmap_remove(&set->by_number, s->number);
    runs_forget(core, s);
    list_remove(&s->waiting_link);
    s->waiting_ms = 0;
    s->deleted = true;
    set->deleted_count++;
    set->bytes -= s->def.bytes.len;
    s->queue_was = slice_copy(s->def.queue);
    if (!s->queue_was.data)
        core_fail(core, "out of memory for a schedule");
    s->def = (struct schedule_def){0}; /* it is no longer reported to anybody */
    blob_unref(s->blob);
    s->blob = NULL;
    revise(core, s);
    list_push_back(&set->deleted, &s->deleted_link);
    publish_schedule(core, TOPIC_SCHEDULE_CHANGED, s->batch, s, NULL, slice_str("deleted"));
}

static void pause_one(struct core *core, struct schedule *s, bool pause)
{
    if (s->paused == pause)
        return;
    s->paused = pause;
    if (!pause)
        owe_from_now(core, s);
    schedule_store_state(core, s);
    revise(core, s);
    publish_schedule(core, TOPIC_SCHEDULE_CHANGED, s->batch, s, NULL,
                     slice_str(pause ? "paused" : "resumed"));
    if (s->waiting_ms)
        fire_waiting(core, s);
}

static int act_on(struct core *core, const struct event *e, struct slice name, uint64_t *after)
{
    struct schedule *s = strmap_get(&core->schedules.by_name, name);
    if (!s || !access_covers(e->access, s->def.queue) ||
        (e->schedule_act.source.len && !slice_eq(s->source, e->schedule_act.source)))
        return MUSTER_ENOTFOUND;
    if (e->schedule_act.action == SCHEDULE_DELETE)
        delete_one(core, s);
    else
        pause_one(core, s, e->schedule_act.action == SCHEDULE_PAUSE);
    if (s->batch > *after)
        *after = s->batch;
    return 0;
}

static void answer_acts(struct core *core, const struct event *e, const int *errors, uint64_t after)
{
    uint32_t count = e->schedule_act.count;
    struct slice *names = core_memory(core, after, count * sizeof *names);
    int *kept = core_memory(core, after, count * sizeof *kept);
    if (!names || !kept)
        return;
    memcpy(kept, errors, count * sizeof *kept);
    for (uint32_t i = 0; i < count; i++)
        names[i] = core_copy(core, after, e->schedule_act.names[i]);
    struct action *a = core_emit_after(core, after, ACT_REPLY_ACTS, e->route, e->request);
    a->acts.names = names;
    a->acts.errors = kept;
    a->acts.count = count;
}

void core_on_schedule_act(struct core *core, const struct event *e)
{
    uint32_t count = e->schedule_act.count;
    uint64_t after = 0;
    if (!request_require_session(core, e))
        return;
    if (schedule_file_is_replaced(core, e->route, e->schedule_act.source)) {
        request_refuse(core, e, MUSTER_ESTATE, WHY_OTHER_FILE);
        return;
    }
    int *errors = core_memory(core, 0, (count ? count : 1) * sizeof *errors);
    if (!errors)
        return;
    for (uint32_t i = 0; i < count; i++)
        errors[i] = act_on(core, e, e->schedule_act.names[i], &after);
    polls_answer(core);
    forget_deleted(core);
    answer_acts(core, e, errors, after);
}

static void boot_one(struct core *core, const struct boot_schedule *from)
{
    struct schedule *s = schedule_new(core, from->number, from->source, from->def);
    if (!s)
        return;
    set_revision(core, s);
    s->paused = from->paused;
    s->through_ms = s->kept_ms = from->through_ms;
    s->waiting_ms = from->waiting_ms;
    s->waiting_reason = from->waiting_reason;
    s->has_delayed_run = from->has_delayed_run;
    s->has_unreported = from->has_cancelled_run;
    s->last = from->last;
    s->missed = from->missed;
    s->may_expire =
        s->def.asked.expires_in_ms || s->def.asked.spec.total_timeout_ms || defaults_exist(core);
    for (uint32_t i = 0; i < from->run_count; i++)
        if (run_add(core, s, from->runs[i]) != 0)
            core_fail(core, "out of memory for a schedule");
    if (s->waiting_ms || s->has_unreported)
        schedule_revisit(core, s);
}

void schedules_boot(struct core *core, const struct boot *boot)
{
    core->schedules.high = boot->schedule_high;
    schedule_files_boot(core, boot);
    for (uint32_t i = 0; i < boot->schedule_count && !core->failed; i++)
        boot_one(core, &boot->schedules[i]);
}

void schedules_tick(struct core *core)
{
    polls_tick(core);
    if (core->now_ms - core->sampled_ms < 1000)
        return;
    schedule_files_answer_waiting(core);
    /* those that cannot be fired go to the end again; each is tried once */
    const struct list *last = core->schedules.waiting.prev;
    LIST_FOREACH_SAFE (it, &core->schedules.waiting) {
        bool was_last = it == last;
        fire_waiting(core, CONTAINER_OF(it, struct schedule, waiting_link));
        if (was_last)
            return;
    }
}

uint64_t schedules_deadline(const struct core *core)
{
    uint64_t next = core->schedules.polls_due;
    uint64_t second =
        core->sampled_ms + 1000 > core->now_ms ? core->sampled_ms + 1000 : core->now_ms;
    bool waits =
        !list_empty(&core->schedules.waiting) || !list_empty(&core->schedules.readers_waiting);
    return waits && second < next ? second : next;
}

void publish_schedule(struct core *core, enum topic topic, uint64_t after, const struct schedule *s,
                      const struct ledger_row *row, struct slice code)
{
    if (row && !core_watches(core, topic))
        return;
    bool has_job = row && row->job;
    struct slice name = core_copy(core, after, s->name);
    struct slice queue = core_copy(core, after, has_job ? s->def.queue : SLICE_EMPTY);
    struct slice kind = core_copy(core, after, has_job ? s->def.kind : SLICE_EMPTY);
    struct action *a = core_emit_after(core, after, ACT_PUBLISH, 0, 0);
    a->event.topic = topic;
    a->event.wall_ms = core->wall_ms;
    a->event.schedule = name;
    a->event.queue = queue;
    a->event.kind = kind;
    a->event.code = code;
    if (row) {
        a->event.id = row->job;
        a->event.nominal_ms = row->nominal_ms;
    }
}

void core_on_notice(struct core *core, const struct event *e)
{
    if (!request_require_session(core, e))
        return;
    struct action *a = core_emit(core, ACT_PUBLISH, 0, 0);
    a->event.topic = TOPIC_SCHEDULE_ERROR;
    a->event.wall_ms = core->wall_ms;
    a->event.schedule = e->notice.source; /* borrowed from the event, since this is sent at once */
    a->event.code = e->notice.code;
    a->event.text = e->notice.text;
    core_emit(core, ACT_REPLY_CODE, e->route, e->request);
}
