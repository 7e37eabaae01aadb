/* defaults.c: default options, by kind and by queue. They are added to what a submit or a schedule
 * requests. The job keeps them, so later changes of the defaults do not affect it. */
#include <stdlib.h>

#include "broker/core/clients/inner.h"

void defaults_init(struct core *core)
{
    strmap_init(&core->defaults.of_kinds);
    strmap_init(&core->defaults.of_queues);
}

enum { TEXTS = 1 + JOB_SPEC_SLICES };

/* Locates its texts, which every copy has in memory of its own. */
static void texts_of(struct defaults *d, struct slice *ret[TEXTS])
{
    ret[0] = &d->name;
    job_spec_slices(&d->asked.spec, ret + 1);
}

static void free_one(struct defaults *d)
{
    struct slice *texts[TEXTS];
    texts_of(d, texts);
    for (size_t i = 0; i < TEXTS; i++)
        slice_free_copy(*texts[i]);
    free(d);
}

void defaults_fini(struct core *core)
{
    struct strmap *const maps[] = {&core->defaults.of_kinds, &core->defaults.of_queues};
    for (size_t i = 0; i < 2; i++) {
        size_t cursor = 0;
        for (struct defaults *d; (d = strmap_next(maps[i], &cursor));)
            free_one(d);
        strmap_fini(maps[i]);
    }
}

/* Copies the options that are missing in `to`, and returns which ones. */
static uint32_t take_missing(struct job_request *to, const struct job_request *from)
{
    uint32_t taken = from->said & ~to->said;
#define TAKE_KEPT(KIND, member)   to->spec.member = from->spec.member;
#define TAKE_BOTH(KIND, member)   REQUEST_##KIND(to->member = from->member;)
#define TAKE_SUBMIT(KIND, member) /* has no default */
#define TAKE_ALONE(KIND, member)
#define JOB_OPTION(key, flag, KIND, member, place, unsaid, least, most, argument, about)           \
    if (taken & JOB_OPTION_BIT(JOB_OPTION_##key)) {                                                \
        TAKE_##place(KIND, member)                                                                 \
    }
#include "proto/model/job_options.def"
    to->said |= taken;
    return taken;
}

bool defaults_any(const struct core *core)
{
    return core->defaults.of_kinds.count || core->defaults.of_queues.count;
}

void defaults_fill(const struct core *core, struct slice queue, struct slice kind,
                   struct job_request *asked)
{
    const struct defaults *d;
    uint32_t said = asked->said, defaulted = 0;
    if (core->defaults.of_kinds.count && (d = strmap_get(&core->defaults.of_kinds, kind))) {
        asked->spec.of_kind = take_missing(asked, &d->asked);
        defaulted |= d->asked.said;
    }
    if (core->defaults.of_queues.count && (d = strmap_get(&core->defaults.of_queues, queue))) {
        asked->spec.of_queue = take_missing(asked, &d->asked);
        defaulted |= d->asked.said;
    }
    asked->spec.of_submit = said & defaulted;
}

/* ---- changing defaults ---- */

/* Returns a copy in memory of its own, or NULL. */
static struct defaults *own(const struct defaults *from)
{
    struct slice *texts[TEXTS];
    struct defaults *d = malloc(sizeof *d);
    bool all = true;
    if (!d)
        return NULL;
    *d = *from;
    texts_of(d, texts);
    for (size_t i = 0; i < TEXTS; i++) {
        *texts[i] = slice_copy(*texts[i]);
        all = all && texts[i]->data;
    }
    if (all)
        return d;
    free_one(d);
    return NULL;
}

/* Replaces the existing defaults with the same name. */
static void keep(struct core *core, const struct defaults *from)
{
    struct strmap *map = from->of_kind ? &core->defaults.of_kinds : &core->defaults.of_queues;
    struct defaults *old = strmap_remove(map, from->name);
    struct defaults *d = from->asked.said ? own(from) : NULL;
    if (from->asked.said && (!d || strmap_put(map, d->name, d) != 0)) {
        core_fail(core, "out of memory for defaults");
        if (d)
            free_one(d);
    }
    if (old)
        free_one(old);
}

void defaults_boot(struct core *core, const struct boot *boot)
{
    for (uint32_t i = 0; i < boot->defaults_count && !core->failed; i++)
        keep(core, &boot->defaults[i]);
}

static void store(struct core *core, const struct defaults *d)
{
    struct slice *texts[TEXTS];
    struct defaults *row = batch_alloc(core_batch(core), sizeof *row);
    if (!row) {
        core_fail(core, "out of memory for defaults");
        return;
    }
    *row = *d;
    texts_of(row, texts);
    for (size_t i = 0; i < TEXTS; i++)
        *texts[i] = core_keep(core, *texts[i]);
    core_op(core, OP_DEFAULTS)->defaults.row = row;
    core->defaults.batch = core->batch_last;
}

/* For an answer that waits for batch `after`. */
static void copy_row(struct core *core, uint64_t after, const struct defaults *from,
                     struct defaults *to)
{
    struct slice *texts[TEXTS];
    *to = *from;
    texts_of(to, texts);
    for (size_t i = 0; i < TEXTS; i++)
        *texts[i] = core_copy(core, after, *texts[i]);
}

void core_on_defaults_set(struct core *core, const struct event *e)
{
    const struct defaults *set = &e->defaults.set;
    const struct all_defaults *all = &core->defaults;
    if (!request_greeted(core, e))
        return;
    const struct defaults *old =
        strmap_get(set->of_kind ? &all->of_kinds : &all->of_queues, set->name);
    if (!old && set->asked.said && all->of_kinds.count + all->of_queues.count >= DEFAULTS_MAX) {
        request_refuse(core, e, MUSTER_EFULL, WHY_DEFAULTS_FULL);
        return;
    }
    struct defaults now = {
        .name = set->name, .of_kind = set->of_kind, .asked = job_request_nothing()};
    struct job_request rest = old ? old->asked : job_request_nothing();
    rest.said &= ~e->defaults.unset;
    (void)take_missing(&now.asked, &set->asked);
    (void)take_missing(&now.asked, &rest);
    if (old || now.asked.said)
        store(core, &now);
    struct defaults *row = core_memory(core, all->batch, sizeof *row);
    if (!row)
        return;
    copy_row(core, all->batch, &now, row);
    keep(core, &now);
    struct action *a = core_emit_after(core, all->batch, ACT_REPLY_DEFAULTS, e->route, e->request);
    a->defaults.rows = row;
    a->defaults.count = 1;
    a->defaults.one = true;
}

/* ---- reporting defaults ---- */

int name_order(struct slice a, struct slice b)
{
    int order = memcmp(a.data, b.data, a.len < b.len ? a.len : b.len);
    return order ? order : (a.len > b.len) - (a.len < b.len);
}

static int by_name(const void *a, const void *b)
{
    const struct defaults *x = a, *y = b;
    if (x->of_kind != y->of_kind)
        return x->of_kind ? -1 : 1;
    return name_order(x->name, y->name);
}

/* Leaves out queues that the sender's key does not include. Answers at once, because answers that
 * wait for a hanging store would fill the memory. */
void core_on_defaults(struct core *core, const struct event *e)
{
    struct all_defaults *all = &core->defaults;
    size_t most = all->of_kinds.count + all->of_queues.count, cursor = 0;
    uint32_t count = 0;
    if (!request_greeted(core, e))
        return;
    struct defaults *rows = core_memory(core, 0, (most + 1) * sizeof *rows);
    if (!rows)
        return;
    for (const struct defaults *d; (d = strmap_next(&all->of_kinds, &cursor));)
        copy_row(core, 0, d, &rows[count++]);
    cursor = 0;
    for (const struct defaults *d; (d = strmap_next(&all->of_queues, &cursor));)
        if (access_covers(e->access, d->name))
            copy_row(core, 0, d, &rows[count++]);
    qsort(rows, count, sizeof *rows, by_name);
    struct action *a = core_emit_after(core, 0, ACT_REPLY_DEFAULTS, e->route, e->request);
    a->defaults.rows = rows;
    a->defaults.count = count;
}
