/* retain_history.c: decides which rows leave the history.
 *
 * A finished job may hold an idempotency key, so only other kept jobs push it out. Removed jobs do
 * not, and neither do the empty rows that deleted, lapsed and evicted jobs leave behind. */
#include "broker/store/inner.h"
#include "broker/store/tables/history_row.h"
#include "proto/base/compare.h"

#define TURNOVER_MS 60000
#define TRIM_ROWS   64 /* deleted in one commit, besides those that keep pace with new ones */

/* Even a full history keeps this many recently removed jobs, so that QueueEvents can read them. */
#define REMOVED_JOBS  25000
#define REMOVED_BYTES (64u << 20)

/* A compaction may copy the whole history, so it waits until there are this many empty rows. */
#define EMPTY_ROWS_PER_JOB 2            /* of retain_jobs */
#define EMPTY_SHARE        16           /* retain_bytes is divided by it */
#define COMPACT_BYTES      (256u << 10) /* the most that one commit copies */

/* Compacting rows and then deleting them has to outpace writing them, hence the factor. */
static uint64_t rows_per_commit(const struct history *h)
{
    return TRIM_ROWS + 4 * (h->next - h->next_before_commit);
}

static bool exceeds_retain_jobs(const struct store *s)
{
    const struct history *h = &s->history;
    return h->jobs_new - h->spare_new.removed_jobs > s->options.retain_jobs;
}

static bool exceeds_retain_bytes(const struct store *s)
{
    const struct history *h = &s->history;
    uint64_t spare_bytes = h->spare_new.removed_bytes + h->spare_new.empty_bytes;
    return h->bytes_new - spare_bytes > s->options.retain_bytes;
}

/* Notes whether dropping the oldest row cuts a retain_for short. To save time, it reads no row
 * whose jobs all outlast retain_age, and no more rows once it has found such a job. */
static int note_cut(struct store *s)
{
    struct history *h = &s->history;
    const struct history_row *info = history_row_at(h, h->first_new);
    if (info->lapse_ms > info->newest_ms + s->options.retain_age_ms || h->cut.at_ms == s->now_ms)
        return 0;
    int error = history_find_promised(s, h->first_new, &h->cut.retain_for_ms);
    if (error)
        return error == MUSTER_ENOTFOUND ? 0 : error;
    h->cut.at_ms = s->now_ms;
    h->cut.by_bytes = !exceeds_retain_jobs(s);
    return 0;
}

static int drop_oldest_rows(struct store *s)
{
    struct history *h = &s->history;
    uint64_t oldest_ms = s->now_ms - min_u64(s->now_ms, s->options.retain_age_ms);
    uint64_t most = rows_per_commit(h);
    for (uint64_t n = 0; n < most && h->first_new < h->next; n++) {
        const struct history_row *info = history_row_at(h, h->first_new);
        bool is_full = exceeds_retain_jobs(s) || exceeds_retain_bytes(s);
        if (!is_full && info->jobs && info->newest_ms >= oldest_ms)
            break;
        int error = is_full && info->jobs ? note_cut(s) : 0;
        if (!error)
            error = history_drop_oldest(s);
        if (error)
            return error;
        if (info->jobs && s->now_ms - info->newest_ms < TURNOVER_MS)
            h->turned_ms = s->now_ms;
    }
    return 0;
}

static bool has_too_many_removed(const struct store *s)
{
    const struct history *h = &s->history;
    const struct store_options *o = &s->options;
    bool many = h->spare_new.removed_jobs > min_u64(o->retain_jobs, REMOVED_JOBS);
    bool large = h->spare_new.removed_bytes > min_u64(o->retain_bytes, REMOVED_BYTES);
    return (many && h->jobs_new > o->retain_jobs) || (large && h->bytes_new > o->retain_bytes);
}

/* Evicts removed jobs, oldest first. One new row can be larger than thousands of old ones, so the
 * limit of rows per commit applies only once the history is back to its size before this commit. */
static int evict_removed_rows(struct store *s)
{
    struct history *h = &s->history;
    uint64_t most = rows_per_commit(h), evicted = 0;
    int error = 0;
    h->evict_at = max_u64(h->evict_at, h->first_new);
    for (; !error && h->evict_at < h->next_committed && has_too_many_removed(s); h->evict_at++) {
        bool has_grown = h->jobs_new > h->jobs || h->bytes_new > h->bytes;
        if (evicted >= most && !has_grown)
            break;
        const struct history_row *info = history_row_at(h, h->evict_at);
        if (info->jobs && info->removed) {
            error = history_empty_row(s, h->evict_at);
            evicted++;
        }
    }
    return error;
}

static bool needs_compaction(struct store *s)
{
    struct history *h = &s->history;
    uint64_t bytes = h->spare_new.empty_bytes, rows = bytes / (FRAME_OVERHEAD + HISTORY_ROW_HEAD);
    bool too_many = rows > EMPTY_ROWS_PER_JOB * s->options.retain_jobs ||
                    bytes > s->options.retain_bytes / EMPTY_SHARE;
    return too_many && history_row_at(h, h->first_new)->jobs;
}

/* Row numbers are consecutive, so an empty row can only be deleted once it is the oldest. This
 * moves the other rows up over the empty ones, newest first, which preserves their order. */
static int compact_rows(struct store *s)
{
    struct history *h = &s->history;
    uint64_t written_before = s->written_bytes;
    int error = 0;
    if (h->compact_from <= h->first_new && needs_compaction(s))
        h->compact_from = h->compact_to = h->next_before_commit;
    for (uint64_t n = rows_per_commit(h); !error && n && h->compact_from > h->first_new; n--) {
        if (s->written_bytes - written_before >= COMPACT_BYTES)
            break;
        uint64_t from = --h->compact_from;
        if (!history_row_at(h, from)->jobs)
            continue;
        uint64_t to = --h->compact_to;
        if (from != to)
            error = history_move_row(s, from, to);
    }
    return error;
}

int retain_history(struct store *s)
{
    int error = drop_oldest_rows(s);
    if (error || s->refuse) /* a full disk has no room to rewrite rows */
        return error;
    error = evict_removed_rows(s);
    return error ? error : compact_rows(s);
}
