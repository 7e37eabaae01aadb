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

/* Fills `ret` with pointers to all slices of `d`. Each copy of the defaults has to copy their data,
 * too. */
static void collect_slice_pointers(struct defaults *d, struct slice *ret[TEXTS])
{
    ret[0] = &d->name;
    job_spec_slice_pointers(&d->asked.spec, ret + 1);
}

static void free_defaults(struct defaults *d)
{
    struct slice *texts[TEXTS];
    collect_slice_pointers(d, texts);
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
            free_defaults(d);
        strmap_fini(maps[i]);
    }
}

/* Copies the options that `to` lacks, unless they are `skipped`, and returns their
 * JOB_OPTION_BIT()s. */
static uint32_t copy_missing_options(struct job_request *to, const struct job_request *from,
                                     uint32_t skipped)
{
    uint32_t missing = from->said & ~to->said & ~skipped;
#define COPY_KEPT(KIND, member)   to->spec.member = from->spec.member;
#define COPY_BOTH(KIND, member)   REQUEST_##KIND(to->member = from->member;)
#define COPY_SUBMIT(KIND, member) /* has no default */
#define COPY_ALONE(KIND, member)
#define JOB_OPTION(key, flag, KIND, member, place, ...)                                            \
    if (missing & JOB_OPTION_BIT(JOB_OPTION_##key)) {                                              \
        COPY_##place(KIND, member)                                                                 \
    }
#include "proto/model/job_options.def"
    to->said |= missing;
    return missing;
}

bool defaults_exist(const struct core *core)
{
    return core->defaults.of_kinds.count || core->defaults.of_queues.count;
}

/* Most brokers have no defaults, and then a submit need not hash its names. */
static const struct defaults *find_defaults(const struct strmap *map, struct slice name)
{
    return map->count ? strmap_get(map, name) : NULL;
}

void defaults_apply_to_request(const struct core *core, struct slice queue, struct slice kind,
                               enum job_purpose purpose, struct job_request *asked)
{
    uint32_t said = asked->said, defaulted = 0;
    const struct defaults *d = find_defaults(&core->defaults.of_kinds, kind);
    if (d) {
        asked->spec.of_kind = copy_missing_options(asked, &d->asked, 0);
        defaulted |= d->asked.said;
    }
    d = find_defaults(&core->defaults.of_queues, queue);
    if (d) {
        uint32_t skipped = purpose == PURPOSE_CLEANUP ? JOB_OPTION_BIT(JOB_OPTION_expires_in) : 0;
        asked->spec.of_queue = copy_missing_options(asked, &d->asked, skipped);
        defaulted |= d->asked.said;
    }
    asked->spec.of_submit = said & defaulted;
}

/* ---- changing defaults ---- */

/* Returns a deep copy on the heap, or NULL when out of memory. */
static struct defaults *clone_defaults(const struct defaults *from)
{
    struct slice *texts[TEXTS];
    struct defaults *d = malloc(sizeof *d);
    bool all = true;
    if (!d)
        return NULL;
    *d = *from;
    collect_slice_pointers(d, texts);
    for (size_t i = 0; i < TEXTS; i++) {
        *texts[i] = slice_copy(*texts[i]);
        all = all && texts[i]->data;
    }
    if (all)
        return d;
    free_defaults(d);
    return NULL;
}

/* Replaces the defaults with the same name. If `from` has no options, they are only removed. */
static void replace_defaults_in_memory(struct core *core, const struct defaults *from)
{
    struct strmap *map = from->of_kind ? &core->defaults.of_kinds : &core->defaults.of_queues;
    struct defaults *old = strmap_remove(map, from->name);
    struct defaults *d = from->asked.said ? clone_defaults(from) : NULL;
    if (from->asked.said && (!d || strmap_put(map, d->name, d) != 0)) {
        core_fail(core, "out of memory for defaults");
        if (d)
            free_defaults(d);
    }
    if (old)
        free_defaults(old);
}

void defaults_boot(struct core *core, const struct boot *boot)
{
    for (uint32_t i = 0; i < boot->defaults_count && !core->failed; i++)
        replace_defaults_in_memory(core, &boot->defaults[i]);
}

static void add_defaults_op(struct core *core, const struct defaults *d)
{
    struct slice *texts[TEXTS];
    struct defaults *row = batch_alloc(core_batch(core), sizeof *row);
    if (!row) {
        core_fail(core, "out of memory for defaults");
        return;
    }
    *row = *d;
    collect_slice_pointers(row, texts);
    for (size_t i = 0; i < TEXTS; i++)
        *texts[i] = core_keep(core, *texts[i]);
    core_op(core, OP_DEFAULTS)->defaults.row = row;
    core->defaults.batch = core->batch_last;
}

/* The copy stays valid for a reply that waits for batch `after`. */
static void copy_defaults_for_reply(struct core *core, uint64_t after, const struct defaults *from,
                                    struct defaults *to)
{
    struct slice *texts[TEXTS];
    *to = *from;
    collect_slice_pointers(to, texts);
    for (size_t i = 0; i < TEXTS; i++)
        *texts[i] = core_copy(core, after, *texts[i]);
}

void core_on_defaults_set(struct core *core, const struct event *e)
{
    const struct defaults *set = &e->defaults.set;
    const struct all_defaults *all = &core->defaults;
    if (!request_require_session(core, e))
        return;
    const struct defaults *old =
        strmap_get(set->of_kind ? &all->of_kinds : &all->of_queues, set->name);
    if (!old && set->asked.said && all->of_kinds.count + all->of_queues.count >= DEFAULTS_MAX) {
        request_refuse(core, e, MUSTER_EFULL, WHY_DEFAULTS_FULL);
        return;
    }
    struct defaults now = {
        .name = set->name, .of_kind = set->of_kind, .asked = job_request_empty()};
    (void)copy_missing_options(&now.asked, &set->asked, 0);
    if (old)
        (void)copy_missing_options(&now.asked, &old->asked, e->defaults.unset);
    if (old || now.asked.said)
        add_defaults_op(core, &now);
    struct defaults *row = core_memory(core, all->batch, sizeof *row);
    if (!row)
        return;
    copy_defaults_for_reply(core, all->batch, &now, row);
    replace_defaults_in_memory(core, &now);
    struct action *a = core_emit_after(core, all->batch, ACT_REPLY_DEFAULTS, e->route, e->request);
    a->defaults.rows = row;
    a->defaults.count = 1;
    a->defaults.one = true;
}

/* ---- reporting defaults ---- */

static int compare_defaults(const void *a, const void *b)
{
    const struct defaults *x = a, *y = b;
    if (x->of_kind != y->of_kind)
        return x->of_kind ? -1 : 1;
    return slice_compare(x->name, y->name);
}

/* Leaves out queues that the sender's key does not include. Replies at once, because replies that
 * wait for a hanging store would fill the memory. */
void core_on_defaults(struct core *core, const struct event *e)
{
    struct all_defaults *all = &core->defaults;
    size_t most = all->of_kinds.count + all->of_queues.count, cursor = 0;
    uint32_t count = 0;
    if (!request_require_session(core, e))
        return;
    struct defaults *rows = core_memory(core, 0, (most + 1) * sizeof *rows);
    if (!rows)
        return;
    for (const struct defaults *d; (d = strmap_next(&all->of_kinds, &cursor));)
        copy_defaults_for_reply(core, 0, d, &rows[count++]);
    cursor = 0;
    for (const struct defaults *d; (d = strmap_next(&all->of_queues, &cursor));)
        if (access_covers(e->access, d->name))
            copy_defaults_for_reply(core, 0, d, &rows[count++]);
    qsort(rows, count, sizeof *rows, compare_defaults);
    struct action *a = core_emit_after(core, 0, ACT_REPLY_DEFAULTS, e->route, e->request);
    a->defaults.rows = rows;
    a->defaults.count = count;
}
