/* metrics_text.c: writes the metrics of metrics.def. Values that a broker does not report are
 * omitted. */
#include "client/web/api/metrics_text.h"

#include <stdlib.h>

#include "client/lib/reply_fields.h"
#include "proto/wire/wire.h"

/* ---- the objects that metrics describe ---- */

enum subject {
    OF_BROKER,
    OF_QUEUE,
    OF_KIND,
    OF_KINDS,
    OF_WORKER,
    OF_WORKERS,
    OF_QUEUE_LIMIT,
    OF_KIND_LIMIT,
    OF_BATCHES,
    OF_SCHEDULES,
    OF_COUNT
};

static const struct {
    enum metrics_ask ask;
    const char *key;   /* the key of an entry's name; NULL: the answer is one entry */
    const char *label; /* the label for that name */
} subjects[OF_COUNT] = {
    [OF_BROKER] = {METRICS_STATS, NULL, NULL},
    [OF_QUEUE] = {METRICS_QUEUES, "queue", "queue"},
    [OF_KIND] = {METRICS_KINDS, "kind", "kind"},
    [OF_KINDS] = {METRICS_KINDS, NULL, NULL},
    [OF_WORKER] = {METRICS_WORKERS, "name", "worker"},
    [OF_WORKERS] = {METRICS_WORKERS, NULL, NULL},
    [OF_QUEUE_LIMIT] = {METRICS_LIMITS, "queue", "queue"},
    [OF_KIND_LIMIT] = {METRICS_LIMITS, "kind", "kind"},
    [OF_BATCHES] = {METRICS_BATCHES, NULL, NULL},
    [OF_SCHEDULES] = {METRICS_SCHEDULES, NULL, NULL},
};

struct entry {
    struct slice name, map;
    struct slice queue;        /* of a kind; otherwise empty */
    size_t labels, labels_len; /* in page.labels, of the first entry with that name */
};

/* A broker's entries for one subject, such as its queues, sorted by name. */
struct entries {
    struct entry *list;
    size_t count;
};

struct page {
    struct buf *out;
    struct buf labels;       /* formatted once, since each is used in dozens of lines */
    struct entries *entries; /* [broker * OF_COUNT + of] */
};

/* Entries with the same name, which are reported as one. */
struct group {
    const struct entry *list;
    size_t count;
    struct slice labels;
};

struct metric {
    const char *name, *type;
    enum subject of;
    const char *where;
    void (*write)(struct page *p, const struct metric *m, const struct group *g);
    const char *labels, *meaning;
};

/* ---- lines ---- */

static void put_string(struct buf *out, const char *text)
{
    (void)buf_append(out, text, strlen(text));
}

static void put_label(struct buf *out, const char *name, struct slice value)
{
    put_string(out, name);
    put_string(out, "=\"");
    for (size_t i = 0; i < value.len; i++) {
        char c = (char)value.data[i];
        if (c == '\n')
            put_string(out, "\\n");
        else if (c == '"' || c == '\\')
            (void)buf_append(out, (char[]){'\\', c}, 2);
        else
            (void)buf_append(out, &c, 1);
    }
    put_string(out, "\"");
}

static void begin_sample_line(struct page *p, const struct metric *m, const char *suffix,
                              const struct group *g)
{
    put_string(p->out, m->name);
    put_string(p->out, suffix);
    put_string(p->out, "{");
    (void)buf_append(p->out, g->labels.data, g->labels.len);
}

static void end_line_with_value(struct page *p, double value)
{
    bool whole = value >= 0 && value < 1e15 && value == (double)(uint64_t)value;
    if (whole)
        (void)buf_printf(p->out, "} %llu\n", (unsigned long long)value);
    else
        (void)buf_printf(p->out, "} %.12g\n", value);
}

static void put_sample_line(struct page *p, const struct metric *m, const struct group *g,
                            double value)
{
    begin_sample_line(p, m, "", g);
    if (*m->labels) {
        put_string(p->out, ",");
        put_string(p->out, m->labels);
    }
    end_line_with_value(p, value);
}

/* ---- values ---- */

/* Returns the value at a path of keys with dots, such as "health.healthy"; empty if it is
 * missing. */
static struct slice find_by_path(struct slice map, const char *where)
{
    char key[32];
    while (map.len && *where) {
        size_t len = strcspn(where, ".");
        if (len >= sizeof key)
            return SLICE_EMPTY;
        memcpy(key, where, len);
        key[len] = '\0';
        map = field_value(map, key);
        where += len;
        if (*where == '.')
            where++;
    }
    return map;
}

/* Reads a number, or a boolean as 0 or 1. Returns false for any other value. */
static bool read_number(struct wire_reader *r, double *ret)
{
    struct wire_token token;
    if (wire_read(r, &token))
        return false;
    switch (token.kind) {
    case WIRE_BOOL:
        *ret = token.boolean;
        return true;
    case WIRE_UINT:
        *ret = (double)token.uint;
        return true;
    case WIRE_INT:
        *ret = (double)token.sint;
        return true;
    case WIRE_FLOAT:
        *ret = token.real;
        return true;
    default:
        return false;
    }
}

static bool number_at(struct slice map, const char *where, double *ret)
{
    struct wire_reader r = {find_by_path(map, where)};
    return read_number(&r, ret);
}

/* ---- formats ---- */

/* Writes 1 if the broker has answered, and 0 otherwise. */
static void write_up(struct page *p, const struct metric *m, const struct group *g)
{
    put_sample_line(p, m, g, g->list->map.len > 0 ? 1 : 0);
}

static void write_divided_sum(struct page *p, const struct metric *m, const struct group *g,
                              double divisor)
{
    double sum = 0, value;
    bool known = false;
    for (size_t i = 0; i < g->count; i++) {
        if (!number_at(g->list[i].map, m->where, &value))
            continue;
        sum += value / divisor;
        known = true;
    }
    if (known)
        put_sample_line(p, m, g, sum);
}

static void write_number(struct page *p, const struct metric *m, const struct group *g)
{
    write_divided_sum(p, m, g, 1);
}

static void write_millis(struct page *p, const struct metric *m, const struct group *g)
{
    write_divided_sum(p, m, g, 1000);
}

static void write_build_info(struct page *p, const struct metric *m, const struct group *g)
{
    struct slice version = field_text(g->list->map, "version");
    struct slice commit = field_text(g->list->map, "commit");
    if (!version.len)
        return;
    begin_sample_line(p, m, "", g);
    put_string(p->out, ",");
    put_label(p->out, "version", version);
    put_string(p->out, ",");
    put_label(p->out, "commit", commit);
    end_line_with_value(p, 1);
}

/* Writes the number of entries in the array at m->where. */
static void write_length(struct page *p, const struct metric *m, const struct group *g)
{
    struct field_list entries = field_entries_of(find_by_path(g->list->map, m->where));
    if (entries.left.data)
        put_sample_line(p, m, g, entries.count);
}

/* Writes a line with the value 1 for each of the broker's health findings, labelled by its code. */
static void write_reasons(struct page *p, const struct metric *m, const struct group *g)
{
    struct field_list reasons = field_entries_of(find_by_path(g->list->map, m->where));
    for (struct slice reason; field_list_next(&reasons, &reason);) {
        begin_sample_line(p, m, "", g);
        put_string(p->out, ",");
        put_label(p->out, m->labels, field_text(reason, "code"));
        end_line_with_value(p, 1);
    }
}

/* Writes a histogram that the broker reports as {buckets: [[upper bound, cumulative count] ...],
 * count, sum}. */
static void write_histogram(struct page *p, const struct metric *m, const struct group *g)
{
    struct slice histogram = find_by_path(g->list->map, m->where);
    double bound, count, sum;
    if (!number_at(histogram, "count", &count) || !number_at(histogram, "sum", &sum) || count == 0)
        return; /* there may be thousands of idle queues, with 20 lines each */
    struct field_list buckets = field_entries_of(find_by_path(histogram, "buckets"));
    for (struct wire_reader r; field_list_next(&buckets, &r.left);) {
        struct wire_token pair;
        double up_to;
        if (wire_read(&r, &pair) || pair.kind != WIRE_ARRAY || pair.count != 2 ||
            !read_number(&r, &bound) || !read_number(&r, &up_to))
            break;
        begin_sample_line(p, m, "_bucket", g);
        (void)buf_printf(p->out, ",le=\"%.12g\"", bound);
        end_line_with_value(p, up_to);
    }
    begin_sample_line(p, m, "_bucket", g);
    put_string(p->out, ",le=\"+Inf\"");
    end_line_with_value(p, count);
    begin_sample_line(p, m, "_sum", g);
    end_line_with_value(p, sum);
    begin_sample_line(p, m, "_count", g);
    end_line_with_value(p, count);
}

/* Writes how many entries of the array have the text m->labels under the key m->where, such as the
 * workers whose state is "alive". */
static void write_tally(struct page *p, const struct metric *m, const struct group *g)
{
    size_t count = 0;
    struct field_list entries = field_entries_of(g->list->map);
    if (!g->list->map.len)
        return;
    for (struct slice each; field_list_next(&entries, &each);)
        if (slice_is(field_text(each, m->where), m->labels))
            count++;
    begin_sample_line(p, m, "", g);
    put_string(p->out, ",");
    put_label(p->out, m->where, slice_str(m->labels));
    end_line_with_value(p, (double)count);
}

/* Writes a worker's busy slots. A worker may hold more jobs than it has slots; those are
 * prefetched, and do not count. */
static void write_busy(struct page *p, const struct metric *m, const struct group *g)
{
    double sum = 0, has, slots;
    for (size_t i = 0; i < g->count; i++)
        if (number_at(g->list[i].map, m->where, &has) && number_at(g->list[i].map, "slots", &slots))
            sum += has < slots ? has : slots;
    put_sample_line(p, m, g, sum);
}

/* Writes how many kinds a worker cannot start, or is set aside for. */
static void write_failing(struct page *p, const struct metric *m, const struct group *g)
{
    double count = 0;
    for (size_t i = 0; i < g->count; i++) {
        struct field_list kinds = field_entries_of(find_by_path(g->list[i].map, m->where));
        for (struct slice kind; field_list_next(&kinds, &kind);)
            if (field_text(kind, "retry_at").len > 0)
                count++;
    }
    put_sample_line(p, m, g, count);
}

/* Writes a value of each limit of a queue or kind. Limits that apply to each group separately are
 * left out. */
static void write_limit(struct page *p, const struct metric *m, const struct group *g)
{
    double value;
    for (const struct entry *e = g->list; e < g->list + g->count; e++)
        if (e->name.len && !field_bool(e->map, "each_group", false) &&
            number_at(e->map, m->where, &value))
            put_sample_line(p, m, g, value);
}

/* Writes a count of a kind's stored jobs, unless it is too low because the broker is counting. */
static void write_counted(struct page *p, const struct metric *m, const struct group *g)
{
    if (!field_bool(g->list->map, "counting", false))
        write_number(p, m, g);
}

/* Writes a value that is the same in all entries of the array; 0 if it has none. */
static void write_shared(struct page *p, const struct metric *m, const struct group *g)
{
    struct field_list entries = field_entries_of(g->list->map);
    struct slice first;
    double value = 0;
    if (!g->list->map.len)
        return;
    if (!field_list_next(&entries, &first) || number_at(first, m->where, &value))
        put_sample_line(p, m, g, value);
}

static const struct metric metrics[] = {
#define METRIC(name, type, of, where, how, labels, meaning)                                        \
    {#name, #type, OF_##of, where, write_##how, labels, meaning},
#include "client/web/api/metrics.def"
};

/* ---- the page ---- */

static int compare_by_name(const void *a, const void *b)
{
    const struct entry *x = a, *y = b;
    int order = slice_compare(x->queue, y->queue);
    return order ? order : slice_compare(x->name, y->name);
}

static void format_entry_labels(struct page *p, const struct metrics_broker *b, enum subject of,
                                struct entries *e)
{
    for (size_t i = 0; i < e->count; i++) {
        struct entry *entry = &e->list[i];
        if (i && compare_by_name(entry, entry - 1) == 0)
            continue;
        entry->labels = p->labels.len;
        put_label(&p->labels, "broker", slice_str(b->name));
        if (entry->queue.len) {
            put_string(&p->labels, ",");
            put_label(&p->labels, "queue", entry->queue);
        }
        if (subjects[of].label) {
            put_string(&p->labels, ",");
            put_label(&p->labels, subjects[of].label, entry->name);
        }
        entry->labels_len = p->labels.len - entry->labels;
    }
}

static int collect_entries(struct page *p, const struct metrics_broker *b, enum subject of,
                           struct entries *ret)
{
    struct slice body = b->bodies[subjects[of].ask];
    struct field_list all = field_entries_of(body);
    uint32_t count = subjects[of].key ? all.count : 1;
    if (count > body.len) /* each entry takes at least one byte */
        count = 1;
    ret->list = calloc((size_t)count + 1, sizeof *ret->list);
    if (!ret->list)
        return MUSTER_ENOMEM;
    if (!subjects[of].key)
        ret->list[ret->count++].map = body; /* also for unavailable brokers */
    while (subjects[of].key && ret->count < count &&
           field_list_next(&all, &ret->list[ret->count].map)) {
        struct entry *e = &ret->list[ret->count++];
        e->name = field_text(e->map, subjects[of].key);
        e->queue = of == OF_KIND ? field_text(e->map, "queue") : SLICE_EMPTY;
    }
    qsort(ret->list, ret->count, sizeof *ret->list, compare_by_name);
    format_entry_labels(p, b, of, ret);
    return p->labels.error;
}

static void write_samples_of_metric(struct page *p, const struct metric *m, const struct entries *e)
{
    for (size_t i = 0, next; i < e->count; i = next) {
        const struct entry *first = &e->list[i];
        for (next = i + 1; next < e->count && compare_by_name(&e->list[next], first) == 0;)
            next++;
        struct group g = {first, next - i,
                          slice_of(p->labels.data + first->labels, first->labels_len)};
        m->write(p, m, &g);
    }
}

static void write_all_metrics(struct page *p, size_t brokers)
{
    for (size_t i = 0; i < sizeof metrics / sizeof metrics[0]; i++) {
        const struct metric *m = &metrics[i];
        if (i == 0 || strcmp(m->name, m[-1].name) != 0)
            (void)buf_printf(p->out, "# HELP %s %s.\n# TYPE %s %s\n", m->name, m->meaning, m->name,
                             m->type);
        for (size_t b = 0; b < brokers; b++)
            write_samples_of_metric(p, m, &p->entries[b * OF_COUNT + m->of]);
    }
}

int metrics_write(struct buf *out, const struct metrics_broker *brokers, size_t count)
{
    struct page p = {.out = out, .entries = calloc(count * OF_COUNT + 1, sizeof *p.entries)};
    int error = p.entries ? 0 : MUSTER_ENOMEM;
    buf_init(&p.labels, out->max);
    for (size_t i = 0; !error && i < count * OF_COUNT; i++)
        error = collect_entries(&p, &brokers[i / OF_COUNT], (enum subject)(i % OF_COUNT),
                                &p.entries[i]);
    if (!error)
        write_all_metrics(&p, count);
    for (size_t i = 0; p.entries && i < count * OF_COUNT; i++)
        free(p.entries[i].list);
    free(p.entries);
    buf_fini(&p.labels);
    return error ? error : out->error;
}
