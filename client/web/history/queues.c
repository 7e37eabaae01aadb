/* queues.c: ring buffers of rows. Each row contains the number of its step, so nothing has to be
 * cleared when the clock advances, stops or jumps. */
#include "client/web/history/queues.h"

#include <math.h>
#include <stdlib.h>

const struct history_span history_spans[HISTORY_SPANS] = {
    {"1h", 10, 360, 0},
    {"3d", 600, 432, 360},
};
#define FINE   (&history_spans[0])
#define COARSE (&history_spans[1])
#define IDLE_S (COARSE->step_s * COARSE->steps) /* after this, a column has no visible data */

enum fold { MOST, MEAN, MIDDLE };
static const enum fold folds[HISTORY_FIGURES] = {
#define HISTORY_FIGURE(symbol, key, part, fold) [HISTORY_##symbol] = fold,
#include "client/web/history/queues.def"
};

int history_init(struct history *h)
{
    *h = (struct history){.used = 1};
    strmap_init(&h->names);
    /* calloc() provides zeroed pages, which take no memory until they are used */
    h->rows = calloc(HISTORY_STEPS, sizeof *h->rows);
    h->columns = calloc(HISTORY_COLUMNS, sizeof *h->columns);
    return h->rows && h->columns ? 0 : MUSTER_ENOMEM;
}

void history_fini(struct history *h)
{
    strmap_fini(&h->names);
    free(h->rows);
    free(h->columns);
    h->rows = NULL;
    h->columns = NULL;
}

/* ---- columns ---- */

static bool is_busy(const struct history_cell *cell)
{
    for (int i = HISTORY_ready; i <= HISTORY_failed; i++)
        if (cell->figures[i] > 0)
            return true;
    return false;
}

static struct slice name_of(const struct history_column *column)
{
    return slice_of(column->name, column->length);
}

static uint32_t find_free(const struct history *h)
{
    if (h->used < HISTORY_COLUMNS)
        return h->used;
    for (uint32_t i = 1; i < HISTORY_COLUMNS; i++)
        if (!h->columns[i].length || h->busy_s[i] + IDLE_S < h->now_s)
            return i;
    return HISTORY_OTHERS;
}

static uint32_t take_column(struct history *h, struct slice queue)
{
    uint32_t at = queue.len && queue.len <= NAME_MAX_BYTES ? find_free(h) : HISTORY_OTHERS;
    struct history_column *column = &h->columns[at];
    if (at == HISTORY_OTHERS)
        return at;
    if (column->length)
        (void)strmap_remove(&h->names, name_of(column));
    *column = (struct history_column){.since_s = h->now_s, .length = (uint32_t)queue.len};
    memcpy(column->name, queue.data, queue.len);
    if (strmap_put(&h->names, name_of(column), column)) {
        column->length = 0;
        return HISTORY_OTHERS;
    }
    h->renamed[at] = true;
    h->used = at < h->used ? h->used : at + 1;
    return at;
}

int history_index(struct history *h)
{
    for (uint32_t i = 1; i < HISTORY_COLUMNS; i++) {
        struct history_column *column = &h->columns[i];
        if (!column->length)
            continue;
        h->used = i + 1;
        if (strmap_get(&h->names, name_of(column)))
            column->length = 0; /* duplicate name: only the first one counts */
        else if (strmap_put(&h->names, name_of(column), column))
            return MUSTER_ENOMEM;
    }
    for (int s = 0; s < HISTORY_SPANS; s++) {
        const struct history_span *span = &history_spans[s];
        for (uint32_t i = 0; i < span->steps; i++) {
            const struct history_row *row = &h->rows[span->first + i];
            for (uint32_t c = 0; c < row->used; c++)
                if (is_busy(&row->cells[c]) && h->busy_s[c] < row->step * span->step_s)
                    h->busy_s[c] = row->step * span->step_s;
        }
    }
    return 0;
}

/* ---- samples ---- */

uint32_t history_place(const struct history_span *span, uint64_t unix_s)
{
    return span->first + (uint32_t)(unix_s / span->step_s % span->steps);
}

static struct history_row *row_of(const struct history *h, const struct history_span *span)
{
    return &h->rows[history_place(span, h->now_s)];
}

static void forget(struct history_row *row, uint32_t from, uint32_t to)
{
    for (uint32_t c = from; c < to; c++)
        for (int i = 0; i < HISTORY_FIGURES; i++)
            row->cells[c].figures[i] = NAN;
    row->used = to;
}

void history_sample(struct history *h, uint64_t unix_s)
{
    h->now_s = unix_s;
    struct history_row *row = row_of(h, FINE);
    forget(row, 0, h->used);
    row->step = unix_s / FINE->step_s;
}

/* Combines the medians of several brokers or queues: a value in between, closer to that of the
 * busier one. */
static float between(float a, float a_weight, float b, float b_weight)
{
    float weights = a_weight + b_weight;
    return weights > 0 ? (a * a_weight + b * b_weight) / weights : (a + b) / 2;
}

static float larger(float a, float b)
{
    return a > b ? a : b;
}

static void join(struct history_cell *to, const struct history_cell *from)
{
    float weight = to->figures[HISTORY_completed], more = from->figures[HISTORY_completed];
    for (int i = 0; i < HISTORY_FIGURES; i++) {
        float *a = &to->figures[i], b = from->figures[i];
        if (isnan(*a) || isnan(b))
            *a = isnan(*a) ? b : *a;
        else if (i <= HISTORY_failed)
            *a += b;
        else
            *a = folds[i] == MIDDLE ? between(*a, weight, b, more) : larger(*a, b);
    }
}

void history_add(struct history *h, struct slice queue, const struct history_cell *cell)
{
    const struct history_column *column = strmap_get(&h->names, queue);
    struct history_row *row = row_of(h, FINE);
    bool busy = is_busy(cell);
    if (!column && !busy)
        return;
    uint32_t at = column ? (uint32_t)(column - h->columns) : take_column(h, queue);
    if (at >= row->used)
        forget(row, row->used, at + 1);
    if (busy)
        h->busy_s[at] = h->now_s;
    join(&row->cells[at], cell);
}

/* Recalculates the current coarse step from its fine ones, so it is also correct after a
 * restart. */
void history_sampled(struct history *h)
{
    struct history_row *row = row_of(h, COARSE);
    struct history_view view = {FINE, h->now_s - h->now_s % COARSE->step_s, 1,
                                COARSE->step_s / FINE->step_s};
    row->step = h->now_s / COARSE->step_s;
    row->used = h->used;
    for (uint32_t c = 0; c < h->used; c++)
        for (int i = 0; i < HISTORY_FIGURES; i++)
            row->cells[c].figures[i] = history_at(h, &view, 0, c, (enum history_figure)i);
}

/* ---- reading ---- */

struct history_view history_look(const struct history *h, const struct history_span *span,
                                 uint64_t unix_s, uint32_t points)
{
    /* the current step may not have a sample yet */
    bool sampled = h->rows[history_place(span, unix_s)].step == unix_s / span->step_s;
    uint64_t end = unix_s / span->step_s + sampled;
    uint32_t merged = points < span->steps ? (span->steps + points - 1) / points : 1;
    uint64_t last = (end + merged - 1) / merged; /* points are also counted from 1970 */
    uint32_t count = span->steps / merged;
    return (struct history_view){span, (last - count) * merged * span->step_s, count, merged};
}

static int by_size(const void *a, const void *b)
{
    float x = *(const float *)a, y = *(const float *)b;
    return (x > y) - (x < y);
}

static float fold(float *values, uint32_t count, enum fold how)
{
    float sum = 0, most = 0;
    if (count == 0)
        return NAN;
    if (how == MIDDLE) {
        qsort(values, count, sizeof *values, by_size);
        return values[count / 2];
    }
    for (uint32_t i = 0; i < count; i++) {
        sum += values[i];
        most = larger(most, values[i]);
    }
    return how == MEAN ? sum / (float)count : most;
}

float history_at(const struct history *h, const struct history_view *view, uint32_t point,
                 uint32_t column, enum history_figure figure)
{
    const struct history_span *span = view->span;
    uint64_t step = view->begin_s / span->step_s + (uint64_t)point * view->merged;
    float values[HISTORY_STEPS];
    uint32_t count = 0;
    for (uint64_t end = step + view->merged; step < end; step++) {
        const struct history_row *row = &h->rows[span->first + step % span->steps];
        if (row->step != step || column >= row->used ||
            (step + 1) * span->step_s <= h->columns[column].since_s)
            continue;
        float value = row->cells[column].figures[figure];
        if (!isnan(value))
            values[count++] = value;
    }
    return fold(values, count, folds[figure]);
}
