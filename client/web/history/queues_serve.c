/* queues_serve.c: samples the queues and their kinds in every step, and answers GET /v1/history and
 * /v1/kinds/history from memory, even while no broker is available. */
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/lib/reply_fields.h"
#include "client/web/history/queues_file.h"
#include "client/web/history/sampler.h"
#include "client/web/http/params.h"
#include "client/web/http/problem.h"
#include "client/web/routes.h"
#include "proto/base/crc32c.h"
#include "proto/base/os/clock.h"
#include "proto/wire/wire.h"

#define TEXT_MAX ((size_t)64 << 20)
/* If all columns are in use, a kind that was idle for this long gives way. Otherwise thousands of
 * rare kinds would keep a new, busy one out for days. */
#define KIND_IDLE_S 60
#define HASH_DIGITS 8

struct queue_sampler {
    struct sampler sampler;
    struct queue_history history;
    struct queue_history_file file;
    uint64_t step; /* the latest step with a sample */
    /* For the history of kinds: each column's kind, since its name may have only a part. Empty
     * until the kind is sampled. NULL for the history of queues. */
    char (*kinds)[NAME_MAX_BYTES + 1];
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

/* A pair that is too long for a column's name ends in a hash of the kind. If even that does not
 * fit, the kind is counted among the others. */
static void add_kind(struct queue_sampler *s, struct slice row, struct queue_history_cell *cell)
{
    struct slice queue = field_text(row, "queue"), kind = field_text(row, "kind");
    char name[2 * NAME_MAX_BYTES + 2];
    if (!name_valid(kind))
        return;
    int length = snprintf(name, sizeof name, "%.*s %.*s", SLICE_FMT(queue), SLICE_FMT(kind));
    if (length > NAME_MAX_BYTES && queue.len < NAME_MAX_BYTES - HASH_DIGITS)
        (void)snprintf(name + NAME_MAX_BYTES - HASH_DIGITS, HASH_DIGITS + 1, "%08" PRIx32,
                       crc32c(0, kind.data, kind.len));
    if (field_bool(row, "counting", false))
        cell->figures[QUEUE_HISTORY_ready] = cell->figures[QUEUE_HISTORY_blocked] = NAN;
    uint32_t column = queue_history_add(&s->history, slice_str(name), cell);
    (void)snprintf(s->kinds[column], sizeof s->kinds[column], "%.*s", SLICE_FMT(kind));
}

static void add_row(struct queue_sampler *s, struct slice row)
{
    struct slice queue = field_text(row, "queue");
    struct queue_history_cell cell;
    if (!name_valid(queue))
        return;
    for (int i = 0; i < QUEUE_HISTORY_FIGURES; i++)
        cell.figures[i] = read_figure(row, (enum queue_history_figure)i);
    if (s->kinds)
        add_kind(s, row, &cell);
    else
        (void)queue_history_add(&s->history, queue, &cell);
}

static void on_reply(void *state, int error, muster_reply_t *reply)
{
    struct queue_sampler *s = state;
    if (error)
        return;
    uint64_t now_s = clock_wall_ms() / 1000;
    struct field_list rows = field_list_of(reply);
    s->step = now_s / queue_history_spans[0].step_s;
    queue_history_begin_sample(&s->history, now_s);
    for (struct slice row; field_list_next(&rows, &row);)
        add_row(s, row);
    if (s->kinds) /* brokers forget a kind that has had no jobs for a while */
        queue_history_fill_absent(&s->history);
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

static void poll_brokers(void *state)
{
    struct queue_sampler *s = state;
    if (clock_wall_ms() / 1000 / queue_history_spans[0].step_s != s->step && ensure_file_open(s))
        sampler_ask(&s->sampler,
                    s->kinds ? ask_kinds(QUEUE_HISTORY_QUEUES, NULL, NULL) : ask_queues(),
                    on_reply);
}

static int open_history(struct queue_sampler *s, const char *file)
{
    s->file.fd = -1;
    int error = queue_history_init(&s->history);
    if (error)
        return error;
    char *dir = options_data_dir(&s->sampler.web->options);
    queue_history_file_init(&s->file, dir, file);
    free(dir);
    (void)ensure_file_open(s);
    return 0;
}

static int init_queue_sampler(void *state)
{
    return open_history(state, "history");
}

static int init_kind_sampler(void *state)
{
    struct queue_sampler *s = state;
    int error = open_history(s, "kinds");
    s->history.idle_s = KIND_IDLE_S;
    s->kinds = calloc(QUEUE_HISTORY_COLUMNS, sizeof *s->kinds);
    return s->kinds ? error : MUSTER_ENOMEM;
}

static void fini_sampler(void *state)
{
    struct queue_sampler *s = state;
    queue_history_file_fini(&s->file);
    queue_history_fini(&s->history);
    free(s->kinds);
}

const struct sampler_type queue_sampler_type = {
    .size = sizeof(struct queue_sampler),
    .every_ms = 500,
    .init = init_queue_sampler,
    .poll = poll_brokers,
    .fini = fini_sampler,
};
const struct sampler_type kind_sampler_type = {
    .size = sizeof(struct queue_sampler),
    .every_ms = 500,
    .init = init_kind_sampler,
    .poll = poll_brokers,
    .fini = fini_sampler,
};

/* ---- GET /v1/history and /v1/kinds/history ---- */

struct answer {
    const struct queue_sampler *sampler;
    const struct queue_history *history;
    struct queue_history_view view;
    const char *figure; /* NULL: all, which is only possible for a single queue or kind */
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

static bool matches_param(const struct request *r, const char *param, struct slice name)
{
    return !http_param(r, param) || slice_is(name, http_param(r, param));
}

static void put_columns(struct answer *a, const struct request *r)
{
    const char *comma = "";
    for (uint32_t c = 1; c < a->history->used; c++) {
        const struct queue_history_column *column = &a->history->columns[c];
        struct slice queue = queue_history_queue_of(column), kind = queue_history_kind_of(column);
        if (a->sampler->kinds && *a->sampler->kinds[c])
            kind = slice_str(a->sampler->kinds[c]);
        if (!queue.len || !grant_reaches_queue(&r->grant, queue) ||
            !matches_param(r, "queue", queue) || !matches_param(r, "kind", kind))
            continue;
        (void)buf_printf(&a->text, "%s\n{\"queue\":\"%.*s\"", comma, SLICE_FMT(queue));
        if (kind.len)
            (void)buf_printf(&a->text, ",\"kind\":\"%.*s\"", SLICE_FMT(kind));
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
                     ",\"limit\":%d,\"%s\":[",
                     a->view.span->name, begin, a->view.span->step_s * a->view.merged,
                     a->view.points, QUEUE_HISTORY_QUEUES, a->sampler->kinds ? "kinds" : "queues");
    put_columns(a, r);
    (void)buf_printf(&a->text, "],\"others\":");
    bool is_filtered = http_param(r, "queue") || http_param(r, "kind");
    if (!is_filtered && grant_is_unrestricted(&r->grant) && has_other_queues_data(a)) {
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

/* `param` is the parameter that selects a single queue or kind. */
static void answer_history(struct request *r, const struct queue_sampler *s, const char *param)
{
    const struct queue_history_span *span = parse_span(r);
    uint64_t points = UINT32_MAX;
    if (!span || !check_figure_name(r, http_param(r, "figure")) ||
        !param_number(r, "points", 2, 1000, &points))
        return;
    const struct queue_history *h = &s->history;
    const char *figure = http_param(r, "figure");
    struct answer a = {
        .sampler = s,
        .history = h,
        .view = queue_history_lay_out_points(h, span, clock_wall_ms() / 1000, (uint32_t)points),
        .figure = figure || http_param(r, param) ? figure : figure_keys[0].key};
    buf_init(&a.text, TEXT_MAX);
    write_history_json(&a, r);
    if (a.text.error)
        answer_problem(r, MUSTER_ENOMEM, "%s", "");
    else
        http_answer(r, 200, "application/json", &a.text);
    buf_fini(&a.text);
}

void web_history(struct request *r)
{
    answer_history(r, r->web->samplers[SAMPLER_QUEUES], "queue");
}

void web_kinds_history(struct request *r)
{
    answer_history(r, r->web->samplers[SAMPLER_KINDS], "kind");
}
