/* counts.c: reports counts of groups and batches that cannot be right. */
#include <stdio.h>

#include "broker/store/flow/inner.h"

/* A count that stays wrong is not reported again with each commit. */
static void note(struct store *s, const char *what, const char *of, struct slice name,
                 struct slice queue)
{
    char text[sizeof s->flow.miscount];
    snprintf(text, sizeof text, "%s of %s %.*s in queue %.*s", what, of, SLICE_FMT(name),
             SLICE_FMT(queue));
    if (s->flow.miscounted || strcmp(text, s->flow.miscount) == 0)
        return;
    memcpy(s->flow.miscount, text, sizeof text);
    s->flow.miscounted = true;
}

int miscount_report(struct store *s, struct batch *b)
{
    b->miscount = SLICE_EMPTY;
    if (!s->flow.miscounted)
        return 0;
    b->miscount = batch_copy(b, slice_str(s->flow.miscount));
    return b->miscount.len ? 0 : store_nomem(s);
}

void group_miscounted(struct store *s, const struct group *g, const char *what)
{
    struct slice queue, name;
    if (key_group_split(g->key, &queue, &name))
        note(s, what, "group", name, queue);
}

void group_count_down(struct store *s, const struct group *g, uint64_t *count, const char *what)
{
    if (*count > 0)
        --*count;
    else
        group_miscounted(s, g, what);
}

void job_batch_miscounted(struct store *s, const struct batch_edit *e, const char *what)
{
    note(s, what, "batch", e->name, e->record.queue);
}

void job_batch_count_down(struct store *s, const struct batch_edit *e, uint64_t *count,
                          const char *what)
{
    if (*count > 0)
        --*count;
    else
        job_batch_miscounted(s, e, what);
}
