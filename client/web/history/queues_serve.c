/* queues_serve.c: samples the queues in every step, and answers GET /v1/history from memory, even
 * while no broker is available. */
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

#include "client/lib/reply_fields.h"
#include "client/web/history/queues_file.h"
#include "client/web/history/sampler.h"
#include "client/web/http/params.h"
#include "client/web/http/problem.h"
#include "client/web/routes.h"
#include "proto/base/os/clock.h"
#include "proto/wire/wire.h"

#define TEXT_MAX ((size_t)64 << 20)

struct queue_sampler {
    struct sampler sampler;
    struct queue_history history;
    struct queue_history_file file;
    uint64_t step; /* the latest step with a sample */
};

static const struct {
    const char *key, *part;
} figure_keys[QUEUE_HISTORY_FIGURES] = {
#define QUEUE_HISTORY_FIGURE(symbol, key, part, fold) {key, part},
#include "client/web/history/queues.def"
};

/* ---- samples ---- */

static float read_figure(struct slice queue, enum queue_history_figure figure)
{
    const char *key = figure_keys[figure].key, *part = figure_keys[figure].part;
    return (float)(*part ? field_real(field_value(queue, key), part, NAN)
                         : field_real(queue, key, NAN));
}

static void on_queues_reply(void *state, int error, muster_reply_t *reply)
{
    struct queue_sampler *s = state;
    if (error)
        return;
    uint64_t now_s = clock_wall_ms() / 1000;
    struct field_list queues = field_list_of(reply);
    struct slice queue;
    s->step = now_s / queue_history_spans[0].step_s;
    queue_history_begin_sample(&s->history, now_s);
    while (field_list_next(&queues, &queue)) {
        struct slice name = field_text(queue, "queue");
        struct queue_history_cell cell;
        for (int i = 0; i < QUEUE_HISTORY_FIGURES; i++)
            cell.figures[i] = read_figure(queue, (enum queue_history_figure)i);
        if (name_valid(name))
            queue_history_add(&s->history, name, &cell);
    }
    queue_history_update_coarse_row(&s->history);
    queue_history_file_write_changes(&s->file, &s->history);
}

/* Opens and loads the history file if that has not happened yet. Returns false if no sample may be
 * taken yet, as while another process has the file. */
static bool ensure_file_open(struct queue_sampler *s)
{
    if (s->file.fd >= 0 || !s->file.path)
        return true;
    return queue_history_file_load(&s->file, &s->history) &&
           !queue_history_rebuild_index(&s->history);
}

static void poll_queues(void *state)
{
    struct queue_sampler *s = state;
    if (clock_wall_ms() / 1000 / queue_history_spans[0].step_s != s->step && ensure_file_open(s))
        sampler_ask(&s->sampler, ask_queues(), on_queues_reply);
}

static int init_sampler(void *state)
{
    struct queue_sampler *s = state;
    s->file.fd = -1;
    int error = queue_history_init(&s->history);
    if (error)
        return error;
    char *dir = options_data_dir(&s->sampler.web->options);
    queue_history_file_init(&s->file, dir);
    free(dir);
    (void)ensure_file_open(s);
    return 0;
}

static void fini_sampler(void *state)
{
    struct queue_sampler *s = state;
    queue_history_file_fini(&s->file);
    queue_history_fini(&s->history);
}

const struct sampler_type queue_sampler_type = {
    .size = sizeof(struct queue_sampler),
    .every_ms = 500,
    .init = init_sampler,
    .poll = poll_queues,
    .fini = fini_sampler,
};

/* ---- GET /v1/history ---- */

struct answer {
    const struct queue_history *history;
    struct queue_history_view view;
    const char *figure; /* NULL: all, which is only possible for a single queue */
    struct buf text;
};

/* Writes a number with up to three decimals, or null for NAN. An answer may have 400,000 numbers,
 * and printf() would take too long. */
static void put_decimal(struct buf *out, float value)
{
    char text[32];
    size_t at = sizeof text;
    if (isnan(value)) {
        (void)buf_append(out, "null", 4);
        return;
    }
    double known = value > 0 && value < 1e15F ? (double)value : 0;
    uint64_t whole = (uint64_t)(known * 1000 + 0.5);
    uint64_t rest = whole % 1000;
    for (int digits = 3; rest && digits > 0; digits--, whole /= 10)
        if (whole % 10 || at < sizeof text)
            text[--at] = (char)('0' + whole % 10);
    if (rest)
        text[--at] = '.';
    else
        whole /= 1000;
    do {
        text[--at] = (char)('0' + whole % 10);
        whole /= 10;
    } while (whole);
    (void)buf_append(out, text + at, sizeof text - at);
}

static void put_figure_series(struct answer *a, uint32_t column, enum queue_history_figure figure)
{
    for (uint32_t i = 0; i < a->view.points; i++) {
        (void)buf_append(&a->text, i ? "," : "[", 1);
        put_decimal(&a->text, queue_history_value_at(a->history, &a->view, i, column, figure));
    }
    (void)buf_append(&a->text, "]", 1);
}

/* Writes `"ready":[...],"wait_ms":{"p50":[...],"p95":[...]}`, and a comma before it if `comma` is
 * set. */
static void put_figures(struct answer *a, uint32_t column, bool comma)
{
    for (int i = 0; i < QUEUE_HISTORY_FIGURES; i++) {
        const char *key = figure_keys[i].key, *part = figure_keys[i].part;
        bool first = i == 0 || strcmp(figure_keys[i - 1].key, key) != 0;
        bool last = i + 1 == QUEUE_HISTORY_FIGURES || strcmp(figure_keys[i + 1].key, key) != 0;
        if (a->figure && strcmp(a->figure, key) != 0)
            continue;
        if (first)
            (void)buf_printf(&a->text, "%s\"%s\":%s", comma ? "," : "", key, *part ? "{" : "");
        if (*part)
            (void)buf_printf(&a->text, "%s\"%s\":", first ? "" : ",", part);
        put_figure_series(a, column, (enum queue_history_figure)i);
        if (last && *part)
            (void)buf_append(&a->text, "}", 1);
        comma = true;
    }
}

static void put_queues(struct answer *a, const struct request *r)
{
    const char *only = http_param(r, "queue"), *comma = "";
    for (uint32_t c = 1; c < a->history->used; c++) {
        const struct queue_history_column *column = &a->history->columns[c];
        struct slice name = slice_of(column->name, column->length);
        if (!name.len || !grant_reaches_queue(&r->grant, name) || (only && !slice_is(name, only)))
            continue;
        (void)buf_printf(&a->text, "%s\n{\"queue\":\"%.*s\"", comma, SLICE_FMT(name));
        put_figures(a, c, true);
        (void)buf_append(&a->text, "}", 1);
        comma = ",";
    }
}

/* Whether some queues had no column during this span. */
static bool has_other_queues_data(const struct answer *a)
{
    for (uint32_t i = 0; i < a->view.points; i++)
        if (!isnan(queue_history_value_at(a->history, &a->view, i, QUEUE_HISTORY_OTHERS,
                                          QUEUE_HISTORY_ready)))
            return true;
    return false;
}

static void write_history_json(struct answer *a, const struct request *r)
{
    char begin[TIME_TEXT_BYTES];
    time_format(a->view.begin_s * 1000, begin);
    (void)buf_printf(&a->text,
                     "{\"span\":\"%s\",\"begin\":\"%s\",\"step_s\":%" PRIu32 ",\"points\":%" PRIu32
                     ",\"limit\":%d,\"queues\":[",
                     a->view.span->name, begin, a->view.span->step_s * a->view.merged,
                     a->view.points, QUEUE_HISTORY_QUEUES);
    put_queues(a, r);
    (void)buf_printf(&a->text, "],\"others\":");
    if (!http_param(r, "queue") && grant_is_unrestricted(&r->grant) && has_other_queues_data(a)) {
        (void)buf_append(&a->text, "{", 1);
        put_figures(a, QUEUE_HISTORY_OTHERS, false);
        (void)buf_append(&a->text, "}", 1);
    } else {
        (void)buf_printf(&a->text, "null");
    }
    (void)buf_printf(&a->text, "}\n");
}

static const struct queue_history_span *parse_span(struct request *r)
{
    const char *name = http_param(r, "span");
    for (int i = 0; i < QUEUE_HISTORY_SPANS; i++)
        if (!name || strcmp(name, queue_history_spans[i].name) == 0)
            return &queue_history_spans[i];
    answer_problem(r, MUSTER_EINVAL, "span must be 1h or 3d, not \"%.100s\"", name);
    return NULL;
}

static bool check_figure_name(struct request *r, const char *name)
{
    for (int i = 0; i < QUEUE_HISTORY_FIGURES; i++)
        if (!name || strcmp(name, figure_keys[i].key) == 0)
            return true;
    answer_problem(r, MUSTER_EINVAL,
                   "the figure parameter must be ready, blocked, running, submitted_per_s, "
                   "completed_per_s, failed_per_s, wait_ms or run_ms, not \"%.100s\"",
                   name);
    return false;
}

void web_history(struct request *r)
{
    const struct queue_history_span *span = parse_span(r);
    uint64_t points = UINT32_MAX;
    if (!span || !check_figure_name(r, http_param(r, "figure")) ||
        !param_number(r, "points", 2, 1000, &points))
        return;
    const struct queue_sampler *s = r->web->samplers[SAMPLER_QUEUES];
    const struct queue_history *h = &s->history;
    const char *figure = http_param(r, "figure");
    struct answer a = {
        .history = h,
        .view = queue_history_lay_out_points(h, span, clock_wall_ms() / 1000, (uint32_t)points),
        .figure = figure || http_param(r, "queue") ? figure : figure_keys[0].key};
    buf_init(&a.text, TEXT_MAX);
    write_history_json(&a, r);
    if (a.text.error)
        answer_problem(r, MUSTER_ENOMEM, "%s", "");
    else
        http_answer(r, 200, "application/json", &a.text);
    buf_fini(&a.text);
}
