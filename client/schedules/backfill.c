/* backfill.c: runs a schedule for past times. It generates the times from the schedule's plan, and
 * keeps each one open until the broker has given its verdict. */
#include "client/schedules/backfill.h"

#include <stdio.h>

#include "client/cron/occurrence.h"

#define SECOND_MS 1000

void backfill_init(struct backfill *b, const struct plan *plan, uint64_t from_ms, uint64_t to_ms)
{
    int64_t from = (int64_t)(from_ms / SECOND_MS);
    if (from_ms % SECOND_MS != 0)
        from++;
    *b = (struct backfill){.plan = *plan, .at = from - 1, .to = (int64_t)(to_ms / SECOND_MS)};
}

uint32_t backfill_refill_pending_times(struct backfill *b)
{
    struct occurrence next;
    while (!b->end && b->count < FIRE_MAX) {
        if (!plan_next(&b->plan, b->at, &next) || next.utc > b->to) {
            b->end = true;
            break;
        }
        b->again[b->count] = false;
        b->open[b->count++] = next;
        b->at = next.utc;
    }
    return b->count;
}

void backfill_count_verdict_from_ledger(struct backfill *b, uint64_t nominal_ms,
                                        enum fire_verdict verdict)
{
    for (uint32_t i = 0; i < b->unsure_count; i++) {
        if (b->unsure_ms[i] != nominal_ms)
            continue;
        b->verdicts[verdict]++;
        b->unsure_count--;
        memmove(&b->unsure_ms[i], &b->unsure_ms[i + 1],
                (b->unsure_count - i) * sizeof b->unsure_ms[0]);
        return;
    }
}

void backfill_count_unsure_as_known(struct backfill *b)
{
    b->verdicts[VERDICT_KNOWN] += b->unsure_count;
    b->unsure_count = 0;
}

struct backfill_step backfill_apply_verdicts(struct backfill *b, struct slice verdicts)
{
    struct backfill_step step = {0};
    uint32_t left = 0;
    backfill_count_unsure_as_known(b);
    for (uint32_t i = 0; i < b->count; i++) {
        uint8_t verdict = i < verdicts.len ? verdicts.data[i] : VERDICT_LATER;
        if (verdict <= VERDICT_KNOWN || verdict == VERDICT_EARLY) {
            step.judged++;
            if (verdict == VERDICT_KNOWN && b->again[i])
                b->unsure_ms[b->unsure_count++] = (uint64_t)b->open[i].utc * SECOND_MS;
            else
                b->verdicts[verdict]++;
            continue;
        }
        step.stale = step.stale || verdict == VERDICT_STALE;
        step.full = step.full || verdict == VERDICT_FULL;
        b->again[left] = true;
        b->open[left++] = b->open[i];
    }
    b->count = left;
    return step;
}

void backfill_write_times_column(const struct backfill *b, uint8_t column[8 * FIRE_MAX])
{
    for (uint32_t i = 0; i < b->count; i++)
        column_put_u64(column, i, (uint64_t)b->open[i].utc * SECOND_MS);
}

uint32_t backfill_find_time_index(const struct backfill *b, uint64_t nominal_ms)
{
    uint32_t low = 0, high = b->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        uint64_t ms = (uint64_t)b->open[middle].utc * SECOND_MS;
        if (ms == nominal_ms)
            return middle;
        if (ms < nominal_ms)
            low = middle + 1;
        else
            high = middle;
    }
    return FIRE_MAX;
}

/* ---- asking the broker ---- */

uint64_t backfill_ledger_retention_start_ms(const struct schedule_status *status)
{
    uint64_t window = status->definition.has & MSG_BIT(schedule, catch_up_window_ms)
                          ? status->definition.catch_up_window_ms
                          : CATCH_UP_WINDOW_DEFAULT_MS;
    window += LEDGER_BEYOND_WINDOW_MS;
    return status->now_ms > window ? status->now_ms - window : 0;
}

int backfill_parse_overlap(const char *name, enum overlap *ret)
{
    if (overlap_parse(slice_str(name), ret))
        return MUSTER_EINVAL;
    return *ret == OVERLAP_CANCEL_OLD ? MUSTER_EINVAL : 0;
}

void backfill_begin(struct backfill_run *run, const struct schedule_status *status,
                    uint64_t from_ms, uint64_t to_ms)
{
    run->revision = status->stored.revision;
    run->epoch = status->epoch;
    run->begun_ms = status->now_ms;
    run->remembered_ms = backfill_ledger_retention_start_ms(status);
    backfill_init(&run->work, &status->plan, from_ms,
                  to_ms < status->now_ms ? to_ms : status->now_ms);
}

static struct msg make_fire_request(struct backfill_run *run)
{
    const struct backfill *b = &run->work;
    struct msg m = {.type = MSG_FIRE};
    for (uint32_t i = 0; i < b->count; i++)
        column_put_u64(run->revisions, i, run->revision);
    backfill_write_times_column(b, run->nominals_ms);
    m.fire.epoch = run->epoch;
    m.fire.count = b->count;
    m.fire.revisions = slice_of(run->revisions, (size_t)8 * b->count);
    m.fire.nominals_ms = slice_of(run->nominals_ms, (size_t)8 * b->count);
    m.fire.mode = FIRE_BACKFILL;
    m.fire.overlap = run->overlap;
    m.fire.has = MSG_BIT(fire, overlap); /* send the policy even if its value is 0 */
    return m;
}

static void begin_reading_ledger(struct backfill_run *run, uint64_t first_ms, uint64_t last_ms)
{
    run->paging = true;
    run->from_ms = first_ms;
    run->before_ms = last_ms + 1;
}

bool backfill_next_request(struct backfill_run *run, struct msg *ret)
{
    struct backfill *b = &run->work;
    if (!run->paging && !b->count) {
        if (!backfill_refill_pending_times(b))
            return false;
        memset(run->was, 0, sizeof run->was);
        run->checking = true;
        begin_reading_ledger(run, (uint64_t)b->open[0].utc * SECOND_MS,
                             (uint64_t)b->open[b->count - 1].utc * SECOND_MS);
    }
    if (!run->paging) {
        *ret = make_fire_request(run);
        return true;
    }
    *ret = ledger_make_request(run->name, run->from_ms, run->before_ms, LEDGER_PAGE);
    ret->ledger.with_forgotten = 1;
    return true;
}

/* A backfill run that the ledger shows as judged since `begun_ms` counts as this backfill's own,
 * since the reply that reported it may have been lost. */
static void recover_lost_verdict_from_row(struct backfill *b, struct slice row, uint64_t begun_ms)
{
    struct slice verdict = field_text(row, "verdict");
    if (!slice_is(field_text(row, "reason"), fire_reason_name(REASON_BACKFILL)) ||
        field_number(row, "judged") < begun_ms)
        return;
    if (slice_is(verdict, fire_verdict_name(VERDICT_FIRED)))
        backfill_count_verdict_from_ledger(b, field_number(row, "nominal"), VERDICT_FIRED);
    else if (slice_is(verdict, fire_verdict_name(VERDICT_WAITING)))
        backfill_count_verdict_from_ledger(b, field_number(row, "nominal"), VERDICT_WAITING);
}

static void record_existing_verdict(struct backfill_run *run, struct slice row)
{
    uint32_t at = backfill_find_time_index(&run->work, field_number(row, "nominal"));
    struct slice verdict = field_text(row, "verdict");
    if (at < FIRE_MAX && verdict.len)
        (void)snprintf(run->was[at], sizeof run->was[at], "%.*s", SLICE_FMT(verdict));
}

/* Closes the open times that have run or may have run, according to the ledger's last page. The
 * broker refuses only times that still have a row, and each run that it starts may delete some. */
static void keep_times_that_never_ran(struct backfill_run *run, struct slice page)
{
    struct backfill *b = &run->work;
    uint64_t from_ms = field_number(page, "forgotten_from");
    uint64_t through_ms = field_number(page, "forgotten_through");
    uint32_t left = 0;
    if (through_ms >= run->remembered_ms)
        run->remembered_ms = (through_ms / SECOND_MS + 1) * SECOND_MS;
    for (uint32_t i = 0; i < b->count; i++) {
        const char *was = run->was[i];
        uint64_t ms = (uint64_t)b->open[i].utc * SECOND_MS;
        if (*was && strcmp(was, fire_verdict_name(VERDICT_MISSED)) != 0) {
            b->verdicts[VERDICT_KNOWN]++;
        } else if (ms >= from_ms && ms <= through_ms && !run->include_forgotten) {
            run->forgotten++;
        } else if (run->dry_run) {
            run->on_time(run->user, &b->open[i], was);
            run->would_fire++;
        } else {
            b->open[left++] = b->open[i];
        }
    }
    b->count = left;
}

static int on_ledger_page(struct backfill_run *run, struct slice page, bool more)
{
    struct field_list rows;
    if (ledger_page_read(field_value(page, "rows"), &run->before_ms, &rows))
        return MUSTER_EPROTO;
    run->paging = more && rows.count;
    for (struct slice row; field_list_next(&rows, &row);) {
        if (run->checking)
            record_existing_verdict(run, row);
        else
            recover_lost_verdict_from_row(&run->work, row, run->begun_ms);
    }
    if (run->paging)
        return 0;
    if (run->checking)
        keep_times_that_never_ran(run, page);
    run->checking = false;
    backfill_count_unsure_as_known(&run->work);
    return 0;
}

int backfill_on_reply(struct backfill_run *run, struct slice body, bool more)
{
    struct backfill *b = &run->work;
    struct fire_answer answer;
    if (run->paging)
        return on_ledger_page(run, body, more);
    if (fire_answer_read(body, b->count, &answer))
        return MUSTER_EPROTO;
    run->step = backfill_apply_verdicts(b, answer.verdicts);
    if (b->unsure_count)
        begin_reading_ledger(run, b->unsure_ms[0], b->unsure_ms[b->unsure_count - 1]);
    return 0;
}

json_t *backfill_dry_run_time_json(const struct occurrence *o, const char *was)
{
    json_t *one = occurrence_to_json(o);
    (void)json_object_set_new(one, "was", *was ? json_string(was) : json_null());
    return one;
}
