/* counts.c: reports stored counts of queues, groups and job batches that cannot be right. */
#include <stdarg.h>
#include <stdio.h>

#include "broker/store/flow/inner.h"

/* Keeps the first wrong count of a transaction for its report. The same text is not reported twice
 * in a row, so a count that stays wrong does not flood the log. */
__attribute__((format(printf, 2, 3))) static void record_miscount(struct store *s,
                                                                  const char *format, ...)
{
    char text[sizeof s->flow.miscount];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (s->flow.miscounted || strcmp(text, s->flow.miscount) == 0)
        return;
    memcpy(s->flow.miscount, text, sizeof text);
    s->flow.miscounted = true;
}

int miscount_attach_to_commit(struct store *s, struct batch *b)
{
    b->miscount = SLICE_EMPTY;
    if (!s->flow.miscounted)
        return 0;
    b->miscount = batch_copy(b, slice_str(s->flow.miscount));
    return b->miscount.len ? 0 : store_nomem(s);
}

void queue_report_miscount(struct store *s, const struct queue *queue, const char *what)
{
    record_miscount(s, "%s of queue %.*s", what, SLICE_FMT(queue->name));
}

void group_report_miscount(struct store *s, const struct group_edit *g, const char *what)
{
    struct slice queue, name;
    if (key_group_split(g->key, &queue, &name))
        record_miscount(s, "%s of group %.*s in queue %.*s", what, SLICE_FMT(name),
                        SLICE_FMT(queue));
}

void group_count_down(struct store *s, const struct group_edit *g, uint64_t *count,
                      const char *what)
{
    if (*count > 0)
        --*count;
    else
        group_report_miscount(s, g, what);
}

void job_batch_report_miscount(struct store *s, const struct job_batch_edit *e, const char *what)
{
    record_miscount(s, "%s of batch %.*s in queue %.*s", what, SLICE_FMT(e->name),
                    SLICE_FMT(e->record.queue));
}

void job_batch_count_down(struct store *s, const struct job_batch_edit *e, uint64_t *count,
                          const char *what)
{
    if (*count > 0)
        --*count;
    else
        job_batch_report_miscount(s, e, what);
}
