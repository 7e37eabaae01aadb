/* history_labels.c: the table of labels. */
#include "broker/store/tables/history_labels.h"

#include <stdlib.h>

#include "broker/store/inner.h"

#define LABELS_MAX UINT16_MAX

void history_labels_fini(struct history_labels *labels)
{
    size_t at = 0;
    for (struct history_label *label; (label = strmap_next(&labels->by_key, &at)) != NULL;)
        free(label);
    strmap_fini(&labels->by_key);
    strmap_init(&labels->by_key);
}

/* The key begins with the queue and the kind, and is stored behind the label. */
static int add_label(struct store *s, const struct history_label *like, struct slice key,
                     const struct history_label **ret)
{
    struct history_labels *labels = &s->history.labels;
    struct history_label *label = malloc(sizeof *label + key.len);
    if (!label)
        return store_nomem(s);
    key.data = memcpy(label + 1, key.data, key.len);
    *label = *like;
    label->queue.data = key.data;
    label->kind.data = key.data + like->queue.len;
    label->number = (uint16_t)(labels->by_key.count + 1);
    if (strmap_put(&labels->by_key, key, label)) {
        free(label);
        return store_nomem(s);
    }
    labels->newest_row = s->history.next;
    *ret = label;
    return 0;
}

static int find_or_add_label(struct store *s, const struct history_label *like,
                             const struct history_label **ret)
{
    const struct strmap *by_key = &s->history.labels.by_key;
    uint8_t bytes[NAME_MAX_BYTES + NAME_MAX_BYTES + 2 + sizeof like->retain_for_ms];
    *ret = NULL;
    if (like->queue.len > NAME_MAX_BYTES || like->kind.len > NAME_MAX_BYTES)
        return 0;
    struct enc e = {bytes};
    enc_raw(&e, like->queue);
    enc_raw(&e, like->kind);
    enc_u8(&e, (uint8_t)like->queue.len);
    enc_u8(&e, like->state);
    enc_u64(&e, like->retain_for_ms);
    struct slice key = slice_of(bytes, (size_t)(e.at - bytes));
    *ret = strmap_get(by_key, key);
    return *ret || by_key->count == LABELS_MAX ? 0 : add_label(s, like, key, ret);
}

int history_label_like(struct store *s, const struct history_label *like, uint16_t *ret)
{
    const struct history_label *label;
    int error = find_or_add_label(s, like, &label);
    *ret = label ? label->number : 0;
    return error;
}

int history_label_of_job(struct store *s, const struct history_job *job, uint16_t *ret)
{
    struct lane *lane = job->lane;
    const struct history_label *last = lane->label;
    int error = 0;
    if (!last || last->state != job->state || last->retain_for_ms != job->retain_for_ms) {
        const struct history_label like = {.queue = lane->queue_name,
                                           .kind = lane->kind,
                                           .retain_for_ms = job->retain_for_ms,
                                           .state = job->state};
        error = find_or_add_label(s, &like, &lane->label);
    }
    *ret = lane->label ? lane->label->number : 0;
    return error;
}

void history_labels_recycle(struct store *s)
{
    struct history *h = &s->history;
    struct history_part parts[HISTORY_PARTS];
    size_t at = 0;
    if (h->labels.by_key.count < LABELS_MAX || h->first <= h->labels.newest_row)
        return;
    history_get_parts(s, parts);
    for (const struct history_part *part = parts; part < parts + HISTORY_PARTS; part++)
        for (size_t i = 0; i < part->count; i++)
            part->entries[i].label = 0;
    for (struct lane *lane; (lane = idmap_next(&s->lanes, &at, NULL)) != NULL;)
        lane->label = NULL;
    history_labels_fini(&h->labels);
}
