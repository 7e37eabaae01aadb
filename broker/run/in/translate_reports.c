/* translate_reports.c: checks PROGRESS, LOG_PART and CHECKPOINT, which workers send about running
 * jobs, and converts them to events. */
#include "broker/run/in/translate_parts.h"
#include "proto/base/text/utf8.h"
#include "proto/wire/wire.h"

int translate_progress(struct translation *r)
{
    const struct msg_progress *m = &r->msg->progress;
    const uint8_t *at = m->texts.data;
    for (uint32_t i = 0; m->text_lengths.len && i < m->ids.len / 8; i++) {
        uint32_t len = slice_u32_at(m->text_lengths, i);
        if (len && !utf8_is_text(slice_of(at, len)))
            return record_refusal(r, MUSTER_EINVAL,
                                  "texts: the text for job %u must be UTF-8 without NUL", i);
        at += len;
    }
    r->event->progress.jobs =
        (struct job_refs){.count = (uint32_t)(m->ids.len / 8), .ids = m->ids, .runs = m->runs};
    r->event->progress.done = m->done;
    r->event->progress.totals = m->totals;
    r->event->progress.text_lengths = m->text_lengths;
    r->event->progress.texts = m->texts;
    return 0;
}

int translate_log_part(struct translation *r)
{
    r->event->log_part.offset = r->msg->log_part.offset;
    r->event->log_part.bytes = r->msg->log_part.bytes;
    return 0;
}

int translate_checkpoint(struct translation *r)
{
    const struct msg_checkpoint *m = &r->msg->checkpoint;
    const uint8_t *at = m->values.data;
    for (uint32_t i = 0; i < m->ids.len / 8; i++) {
        uint32_t len = slice_u32_at(m->lengths, i);
        if (wire_value_check(slice_of(at, len)))
            return record_refusal(r, MUSTER_EINVAL,
                                  "values: the value for job %u is not exactly one msgpack value",
                                  i);
        at += len;
    }
    r->event->checkpoint.jobs =
        (struct job_refs){.count = (uint32_t)(m->ids.len / 8), .ids = m->ids, .runs = m->runs};
    r->event->checkpoint.numbers = m->numbers;
    r->event->checkpoint.lengths = m->lengths;
    r->event->checkpoint.values = m->values;
    r->event->checkpoint.frame = r->frame;
    return 0;
}
