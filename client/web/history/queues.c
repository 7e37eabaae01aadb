/* queues.c: keeps the history of queues in ring buffers of rows. Each row contains the number of
 * its step, so nothing has to be cleared when the clock advances, stops or jumps. */
#include "client/web/history/queues.h"

#include <math.h>
#include <stdlib.h>

const struct queue_history_span queue_history_spans[QUEUE_HISTORY_SPANS] = {
    {"1h", 10, 360, 0},
    {"3d", 600, 432, 360},
};
#define FINE   (&queue_history_spans[0])
#define COARSE (&queue_history_spans[1])
#define IDLE_S                                                                                     \
    ((uint64_t)COARSE->step_s * COARSE->steps) /* after this, a column has no visible data */

enum fold { MOST, MEAN, MIDDLE };
static const enum fold folds[QUEUE_HISTORY_FIGURES] = {
#define QUEUE_HISTORY_FIGURE(symbol, key, part, fold) [QUEUE_HISTORY_##symbol] = fold,
#include "client/web/history/queues.def"
};

int queue_history_init(struct queue_history *h)
{
    *h = (struct queue_history){.used = 1, .idle_s = IDLE_S};
    strmap_init(&h->names);
    /* calloc() provides zeroed pages, which take no memory until they are used */
    h->rows = calloc(QUEUE_HISTORY_STEPS, sizeof *h->rows);
    h->columns = calloc(QUEUE_HISTORY_COLUMNS, sizeof *h->columns);
    return h->rows && h->columns ? 0 : MUSTER_ENOMEM;
}

void queue_history_fini(struct queue_history *h)
{
    strmap_fini(&h->names);
    free(h->rows);
    free(h->columns);
    h->rows = NULL;
    h->columns = NULL;
}

/* ---- columns ---- */

/* Whether a figure counts jobs; the others are durations. */
static bool is_job_count_figure(int figure)
{
    return figure <= QUEUE_HISTORY_failed || figure == QUEUE_HISTORY_blocked;
}

static bool cell_has_jobs(const struct queue_history_cell *cell)
{
    for (int i = 0; i < QUEUE_HISTORY_FIGURES; i++)
        if (is_job_count_figure(i) && cell->figures[i] > 0)
            return true;
    return false;
}

static struct slice column_name(const struct queue_history_column *column)
{
    return slice_of(column->name, column->length);
}

static uint32_t find_free_column(const struct queue_history *h)
{
    if (h->used < QUEUE_HISTORY_COLUMNS)
        return h->used;
    uint32_t idlest = 1;
    for (uint32_t i = 1; i < QUEUE_HISTORY_COLUMNS; i++) {
        if (!h->columns[i].length)
            return i;
        idlest = h->busy_s[i] < h->busy_s[idlest] ? i : idlest;
    }
    return h->busy_s[idlest] + h->idle_s < h->now_s ? idlest : QUEUE_HISTORY_OTHERS;
}

static uint32_t assign_column(struct queue_history *h, struct slice queue)
{
    uint32_t at =
        queue.len && queue.len <= NAME_MAX_BYTES ? find_free_column(h) : QUEUE_HISTORY_OTHERS;
    struct queue_history_column *column = &h->columns[at];
    if (at == QUEUE_HISTORY_OTHERS)
        return at;
    if (column->length)
        (void)strmap_remove(&h->names, column_name(column));
    *column = (struct queue_history_column){.since_s = h->now_s, .length = (uint32_t)queue.len};
    memcpy(column->name, queue.data, queue.len);
    if (strmap_put(&h->names, column_name(column), column)) {
        column->length = 0;
        return QUEUE_HISTORY_OTHERS;
    }
    h->renamed[at] = true;
    h->used = at < h->used ? h->used : at + 1;
    return at;
}

int queue_history_rebuild_index(struct queue_history *h)
{
    for (uint32_t i = 1; i < QUEUE_HISTORY_COLUMNS; i++) {
        struct queue_history_column *column = &h->columns[i];
        if (!column->length)
            continue;
        h->used = i + 1;
        if (strmap_get(&h->names, column_name(column)))
            column->length = 0; /* duplicate name: only the first one counts */
        else if (strmap_put(&h->names, column_name(column), column))
            return MUSTER_ENOMEM;
    }
    for (int s = 0; s < QUEUE_HISTORY_SPANS; s++) {
        const struct queue_history_span *span = &queue_history_spans[s];
        for (uint32_t i = 0; i < span->steps; i++) {
            const struct queue_history_row *row = &h->rows[span->first + i];
            for (uint32_t c = 0; c < row->used; c++)
                if (cell_has_jobs(&row->cells[c]) && h->busy_s[c] < row->step * span->step_s)
                    h->busy_s[c] = row->step * span->step_s;
        }
    }
    return 0;
}

/* ---- samples ---- */

uint32_t queue_history_row_index(const struct queue_history_span *span, uint64_t unix_s)
{
    return span->first + (uint32_t)(unix_s / span->step_s % span->steps);
}

static struct queue_history_row *current_row(const struct queue_history *h,
                                             const struct queue_history_span *span)
{
    return &h->rows[queue_history_row_index(span, h->now_s)];
}

static void clear_cells(struct queue_history_row *row, uint32_t from, uint32_t to)
{
    for (uint32_t c = from; c < to; c++)
        for (int i = 0; i < QUEUE_HISTORY_FIGURES; i++)
            row->cells[c].figures[i] = NAN;
    row->used = to;
}

void queue_history_begin_sample(struct queue_history *h, uint64_t unix_s)
{
    h->now_s = unix_s;
    struct queue_history_row *row = current_row(h, FINE);
    clear_cells(row, 0, h->used);
    row->step = unix_s / FINE->step_s;
}

/* Estimates the median of several brokers or queues from their own medians, as a value in between
 * that is closer to that of the busier one. */
static float weighted_mean(float a, float a_weight, float b, float b_weight)
{
    float weights = a_weight + b_weight;
    return weights > 0 ? (a * a_weight + b * b_weight) / weights : (a + b) / 2;
}

static float max_float(float a, float b)
{
    return a > b ? a : b;
}

static void merge_cell(struct queue_history_cell *to, const struct queue_history_cell *from)
{
    float weight = to->figures[QUEUE_HISTORY_completed],
          more = from->figures[QUEUE_HISTORY_completed];
    for (int i = 0; i < QUEUE_HISTORY_FIGURES; i++) {
        float *a = &to->figures[i], b = from->figures[i];
        if (isnan(*a) || isnan(b))
            *a = isnan(*a) ? b : *a;
        else if (is_job_count_figure(i))
            *a += b;
        else
            *a = folds[i] == MIDDLE ? weighted_mean(*a, weight, b, more) : max_float(*a, b);
    }
}

uint32_t queue_history_add(struct queue_history *h, struct slice queue,
                           const struct queue_history_cell *cell)
{
    const struct queue_history_column *column = strmap_get(&h->names, queue);
    struct queue_history_row *row = current_row(h, FINE);
    bool busy = cell_has_jobs(cell);
    if (!column && !busy)
        return QUEUE_HISTORY_OTHERS;
    uint32_t at = column ? (uint32_t)(column - h->columns) : assign_column(h, queue);
    if (at >= row->used)
        clear_cells(row, row->used, at + 1);
    if (busy)
        h->busy_s[at] = h->now_s;
    merge_cell(&row->cells[at], cell);
    return at;
}

void queue_history_fill_absent(struct queue_history *h)
{
    struct queue_history_row *row = current_row(h, FINE);
    for (uint32_t c = 1; c < row->used; c++) {
        float *figures = row->cells[c].figures;
        bool is_absent = isnan(figures[QUEUE_HISTORY_running]);
        for (int i = 0; is_absent && i < QUEUE_HISTORY_FIGURES; i++)
            figures[i] = is_job_count_figure(i) ? 0 : NAN;
    }
}

/* Recalculates the current coarse step from its fine ones, so it is also correct after a
 * restart. */
void queue_history_update_coarse_row(struct queue_history *h)
{
    struct queue_history_row *row = current_row(h, COARSE);
    struct queue_history_view view = {FINE, h->now_s - h->now_s % COARSE->step_s, 1,
                                      COARSE->step_s / FINE->step_s};
    row->step = h->now_s / COARSE->step_s;
    row->used = h->used;
    for (uint32_t c = 0; c < h->used; c++)
        for (int i = 0; i < QUEUE_HISTORY_FIGURES; i++)
            row->cells[c].figures[i] =
                queue_history_value_at(h, &view, 0, c, (enum queue_history_figure)i);
}

/* ---- reading ---- */

struct queue_history_view queue_history_lay_out_points(const struct queue_history *h,
                                                       const struct queue_history_span *span,
                                                       uint64_t unix_s, uint32_t points)
{
    /* the current step may not have a sample yet */
    bool sampled = h->rows[queue_history_row_index(span, unix_s)].step == unix_s / span->step_s;
    uint64_t end = unix_s / span->step_s + (sampled ? 1 : 0);
    uint32_t merged = points < span->steps ? (span->steps + points - 1) / points : 1;
    uint64_t last = (end + merged - 1) / merged; /* points are also counted from 1970 */
    uint32_t count = span->steps / merged;
    return (struct queue_history_view){span, (last - count) * merged * span->step_s, count, merged};
}

static int compare_floats(const void *a, const void *b)
{
    float x = *(const float *)a, y = *(const float *)b;
    return (x > y) - (x < y);
}

static float aggregate_values(float *values, uint32_t count, enum fold how)
{
    float sum = 0, most = 0;
    if (count == 0)
        return NAN;
    if (how == MIDDLE) {
        qsort(values, count, sizeof *values, compare_floats);
        return values[count / 2];
    }
    for (uint32_t i = 0; i < count; i++) {
        sum += values[i];
        most = max_float(most, values[i]);
    }
    return how == MEAN ? sum / (float)count : most;
}

float queue_history_value_at(const struct queue_history *h, const struct queue_history_view *view,
                             uint32_t point, uint32_t column, enum queue_history_figure figure)
{
    const struct queue_history_span *span = view->span;
    uint64_t step = view->begin_s / span->step_s + (uint64_t)point * view->merged;
    float values[QUEUE_HISTORY_STEPS];
    uint32_t count = 0;
    for (uint64_t end = step + view->merged; step < end; step++) {
        const struct queue_history_row *row = &h->rows[span->first + step % span->steps];
        if (row->step != step || column >= row->used ||
            (step + 1) * span->step_s <= h->columns[column].since_s)
            continue;
        float value = row->cells[column].figures[figure];
        if (!isnan(value))
            values[count++] = value;
    }
    return aggregate_values(values, count, folds[figure]);
}
