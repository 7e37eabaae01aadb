/* error_groups.c: groups failed jobs by their normalized error. Besides the groups, it keeps 24
 * bytes per job, from which each group's chart over time is made at the end. */
#include "client/web/api/error_groups.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/lib/reply_fields.h"
#include "proto/base/map.h"
#include "proto/base/text/error_normalize.h"
#include "proto/base/text/text.h"
#include "proto/wire/map_writer.h"

#define NAMES_MAX    100 /* kinds, queues or workers listed per group */
#define VARIANTS_MAX 10  /* different messages listed per group */
#define NEWEST_MAX   10  /* newest jobs listed per group */
#define BARS_MAX     120 /* maximum bars of a time chart */
#define TEXT_MAX     4096

struct tally {
    struct {
        const struct slice *name; /* points into error_groups.names */
        uint32_t count;
    } * rows;
    uint32_t count;
};

struct group {
    uint64_t key;
    char *code, *message;
    uint32_t count, index;
    uint64_t first_ms, last_ms;
    uint64_t ids[NEWEST_MAX];
    struct tally kinds, queues, workers, variants;
};

struct job_sample {
    uint64_t id, at_ms;
    uint32_t group;
};

struct error_groups {
    uint64_t only, others;
    struct idmap by_key;
    struct strmap names; /* interned names: a struct slice, then its bytes */
    struct group *groups[ERROR_GROUPS_MAX];
    uint32_t group_count;
    struct job_sample *samples;
    size_t sample_count, sample_cap;
    struct buf jobs; /* if there is only one group: the newest jobs, unchanged */
};

struct error_groups *error_groups_new(uint64_t only)
{
    struct error_groups *g = calloc(1, sizeof *g);
    if (!g)
        return NULL;
    g->only = only;
    idmap_init(&g->by_key);
    strmap_init(&g->names);
    buf_init(&g->jobs, SIZE_MAX);
    return g;
}

void error_groups_free(struct error_groups **g)
{
    struct error_groups *all = *g;
    *g = NULL;
    if (!all)
        return;
    for (uint32_t i = 0; i < all->group_count; i++) {
        struct group *one = all->groups[i];
        free(one->kinds.rows);
        free(one->queues.rows);
        free(one->workers.rows);
        free(one->variants.rows);
        free(one->code);
        free(one->message);
        free(one);
    }
    size_t at = 0;
    for (void *name; (name = strmap_next(&all->names, &at)) != NULL;)
        free(name);
    strmap_fini(&all->names);
    idmap_fini(&all->by_key);
    buf_fini(&all->jobs);
    free(all->samples);
    free(all);
}

/* ---- a job ---- */

struct failure_info {
    struct slice kind, queue, worker, code, message;
    uint64_t id, at_ms;
};

static struct failure_info failure_info_of(struct slice job)
{
    struct slice failure =
        field_job_state(job) == JOB_PARKED ? SLICE_EMPTY : field_job_last_failure(job);
    struct slice error = failure.len ? failure : field_value(job, "error");
    uint64_t finished_ms =
        failure.len ? field_time_ms(failure, "ended_at") : field_time_ms(job, "finished_at");
    return (struct failure_info){
        .kind = field_text(job, "kind"),
        .queue = field_text(job, "queue"),
        .worker = field_text(failure.len ? failure : job, "worker"),
        .code = field_text(error, "code"),
        .message = field_text(error, "message"),
        .id = field_job_id(job),
        .at_ms = finished_ms ? finished_ms : field_time_ms(job, "created_at"),
    };
}

/* Whether the error only says how a run ended, such as a timeout or an exit status, and not why.
 * Such errors are grouped by the job's kind. */
static bool is_uninformative_error(const struct failure_info *info)
{
    static const char *const codes[] = {"timeout", "stalled", "total_timeout", "lost"};
    static const char *const messages[] = {"exit status ", "ended by "};
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++)
        if (slice_is(info->code, codes[i]))
            return true;
    for (size_t i = 0; i < sizeof messages / sizeof *messages; i++) {
        size_t len = strlen(messages[i]);
        if (info->message.len > len && memcmp(info->message.data, messages[i], len) == 0)
            return true;
    }
    return info->message.len == 0;
}

static size_t copy_truncated(char *to, struct slice text, size_t max)
{
    size_t len = text.len < max ? text.len : max;
    if (len)
        memcpy(to, text.data, len);
    return len;
}

/* Whether unrelated bugs could have this normalized message, as all of Python's KeyErrors do. The
 * kind then tells them apart. Otherwise, an outage makes a single group for all kinds. */
static bool is_ambiguous(const struct failure_info *info, struct normalized_error message)
{
    bool nothing_left = message.len <= strlen("#");
    return nothing_left || message.lost_quoted_word || slice_is(info->code, "process_died");
}

/* Hashes the error's code, its normalized message and, where needed, the job's kind. The result is
 * never 0, which stands for no group. */
static uint64_t compute_group_key(const struct failure_info *info)
{
    char text[TEXT_MAX + 2 * (NAME_MAX_BYTES + 1)];
    struct slice message = is_uninformative_error(info) ? SLICE_EMPTY : info->message;
    size_t len = copy_truncated(text, info->code, NAME_MAX_BYTES);
    text[len++] = '\0';
    message.len = message.len < TEXT_MAX ? message.len : TEXT_MAX;
    struct normalized_error normalized = error_normalize(message, text + len);
    len += normalized.len;
    if (is_ambiguous(info, normalized)) {
        text[len++] = '\0';
        len += copy_truncated(text + len, info->kind, NAME_MAX_BYTES);
    }
    uint64_t key = hash_bytes(slice_of(text, len));
    return key ? key : 1;
}

/* ---- groups ---- */

static const struct slice *intern_name(struct error_groups *g, struct slice text)
{
    struct slice *name = strmap_get(&g->names, text);
    if (name)
        return name;
    name = malloc(sizeof *name + text.len);
    if (!name)
        return NULL;
    memcpy(name + 1, text.data, text.len);
    *name = slice_of(name + 1, text.len);
    if (strmap_put(&g->names, *name, name)) {
        free(name);
        return NULL;
    }
    return name;
}

static int tally_name(struct error_groups *g, struct tally *t, struct slice text, uint32_t most)
{
    const struct slice *name = text.len ? strmap_get(&g->names, text) : NULL;
    for (uint32_t i = 0; i < t->count; i++) {
        if (t->rows[i].name == name) {
            t->rows[i].count++;
            return 0;
        }
    }
    if (!text.len || t->count == most)
        return 0;
    name = intern_name(g, text);
    if (!name)
        return MUSTER_ENOMEM;
    if ((t->count & (t->count - 1)) == 0) { /* full at each power of two */
        void *more = realloc(t->rows, (t->count ? t->count * 2 : 1) * sizeof *t->rows);
        if (!more)
            return MUSTER_ENOMEM;
        t->rows = more;
    }
    t->rows[t->count].name = name;
    t->rows[t->count++].count = 1;
    return 0;
}

static struct group *group_new(struct error_groups *g, uint64_t key,
                               const struct failure_info *info)
{
    struct group *one = calloc(1, sizeof *one);
    if (!one)
        return NULL;
    one->key = key;
    one->first_ms = UINT64_MAX;
    one->index = g->group_count;
    one->code = slice_dup(info->code);
    one->message = slice_dup(info->message);
    if (!one->code || !one->message || idmap_put(&g->by_key, key, one)) {
        free(one->code);
        free(one->message);
        free(one);
        return NULL;
    }
    return g->groups[g->group_count++] = one;
}

static int add_job_to_group(struct error_groups *g, const struct failure_info *info,
                            struct group *one)
{
    if (g->sample_count == g->sample_cap) {
        size_t cap = g->sample_cap ? g->sample_cap * 2 : 256;
        struct job_sample *more = realloc(g->samples, cap * sizeof *more);
        if (!more)
            return MUSTER_ENOMEM;
        g->samples = more;
        g->sample_cap = cap;
    }
    g->samples[g->sample_count++] = (struct job_sample){info->id, info->at_ms, one->index};
    if (one->count < NEWEST_MAX)
        one->ids[one->count] = info->id;
    one->count++;
    one->first_ms = info->at_ms < one->first_ms ? info->at_ms : one->first_ms;
    one->last_ms = info->at_ms > one->last_ms ? info->at_ms : one->last_ms;
    return 0;
}

int error_groups_add(struct error_groups *g, struct slice job)
{
    struct failure_info info = failure_info_of(job);
    uint64_t key = compute_group_key(&info);
    if (!info.id || (g->only && key != g->only))
        return 0;
    struct group *one = idmap_get(&g->by_key, key);
    if (!one && g->group_count == ERROR_GROUPS_MAX) {
        g->others++;
        return 0;
    }
    one = one ? one : group_new(g, key, &info);
    if (!one)
        return MUSTER_ENOMEM;
    if (g->only && one->count < NEWEST_MAX)
        wire_raw(&g->jobs, job);
    int error = g->jobs.error;
    error = error ? error : tally_name(g, &one->kinds, info.kind, NAMES_MAX);
    error = error ? error : tally_name(g, &one->queues, info.queue, NAMES_MAX);
    error = error ? error : tally_name(g, &one->workers, info.worker, NAMES_MAX);
    error = error ? error : tally_name(g, &one->variants, info.message, VARIANTS_MAX);
    return error ? error : add_job_to_group(g, &info, one);
}

/* ---- the answer ---- */

static void write_formatted_time(struct map_writer *map, const char *key, uint64_t ms)
{
    char text[TIME_TEXT_BYTES];
    time_format(ms, text);
    put_cstr(map, key, text);
}

static void write_tally(struct map_writer *map, const char *key, const struct tally *t)
{
    wire_array(put_key(map, key), t->count);
    for (uint32_t i = 0; i < t->count; i++) {
        struct map_writer row = wire_map_begin(map->out);
        wire_str(put_key(&row, "name"), *t->rows[i].name);
        put_number(&row, "count", t->rows[i].count);
        wire_map_end(&row);
    }
}

/* Time is divided into equal intervals, starting at `from_ms`. Their length (1 s, 2 s, 4 s ...) is
 * chosen so that BARS_MAX are enough. They start at multiples of it, so that the chart stays stable
 * while new jobs are added. */
struct time_axis {
    uint64_t from_ms, step_ms;
    uint32_t bars;
};

static struct time_axis choose_time_axis(const struct error_groups *g)
{
    uint64_t first = UINT64_MAX, last = 0;
    for (uint32_t i = 0; i < g->group_count; i++) {
        first = g->groups[i]->first_ms < first ? g->groups[i]->first_ms : first;
        last = g->groups[i]->last_ms > last ? g->groups[i]->last_ms : last;
    }
    struct time_axis t = {.step_ms = 1000};
    if (!g->group_count)
        return t;
    while (last / t.step_ms - first / t.step_ms >= BARS_MAX)
        t.step_ms *= 2;
    t.from_ms = first / t.step_ms * t.step_ms;
    t.bars = (uint32_t)((last - t.from_ms) / t.step_ms) + 1;
    return t;
}

/* Writes the IDs of the newest jobs. If there is only one group, writes all IDs, and the newest
 * jobs in full. */
static void write_group_jobs(const struct error_groups *g, const struct group *one,
                             struct map_writer *map)
{
    char text[JOB_ID_TEXT_BYTES];
    uint32_t newest = one->count < NEWEST_MAX ? one->count : NEWEST_MAX;
    uint32_t count = g->only ? one->count : newest;
    wire_array(put_key(map, "ids"), count);
    for (uint32_t i = 0; i < count; i++) {
        job_id_format(g->only ? g->samples[i].id : one->ids[i], text);
        wire_cstr(map->out, text);
    }
    wire_array(put_key(map, "jobs"), g->only ? newest : 0);
    wire_raw(map->out, buf_slice(&g->jobs));
}

static void write_group(const struct error_groups *g, const struct group *one,
                        const struct time_axis *t, const uint32_t *counts, struct buf *out)
{
    char key[17];
    (void)snprintf(key, sizeof key, "%016" PRIx64, one->key);
    struct map_writer map = wire_map_begin(out);
    put_cstr(&map, "group", key);
    put_cstr(&map, "code", one->code);
    put_cstr(&map, "message", one->message);
    put_number(&map, "count", one->count);
    write_formatted_time(&map, "first_at", one->first_ms);
    write_formatted_time(&map, "last_at", one->last_ms);
    write_tally(&map, "kinds", &one->kinds);
    write_tally(&map, "queues", &one->queues);
    write_tally(&map, "workers", &one->workers);
    write_tally(&map, "variants", &one->variants);
    wire_array(put_key(&map, "times"), t->bars);
    for (uint32_t i = 0; i < t->bars; i++)
        wire_uint(out, counts[one->index * t->bars + i]);
    write_group_jobs(g, one, &map);
    wire_map_end(&map);
}

static int compare_largest_first(const void *a, const void *b)
{
    const struct group *x = *(struct group *const *)a, *y = *(struct group *const *)b;
    if (x->count != y->count)
        return x->count > y->count ? -1 : 1;
    return (x->last_ms < y->last_ms) - (x->last_ms > y->last_ms);
}

void error_groups_write(const struct error_groups *g, struct map_writer *map)
{
    struct buf *out = map->out;
    struct time_axis t = choose_time_axis(g);
    uint32_t *counts = calloc((size_t)g->group_count * t.bars + 1, sizeof *counts);
    struct group *sorted[ERROR_GROUPS_MAX];
    if (!counts) {
        out->error = out->error ? out->error : MUSTER_ENOMEM;
        return;
    }
    for (size_t i = 0; i < g->sample_count; i++)
        counts[g->samples[i].group * t.bars + (g->samples[i].at_ms - t.from_ms) / t.step_ms]++;
    memcpy(sorted, g->groups, g->group_count * sizeof(void *));
    qsort(sorted, g->group_count, sizeof(void *), compare_largest_first);
    wire_array(put_key(map, "groups"), g->group_count);
    for (uint32_t i = 0; i < g->group_count; i++)
        write_group(g, sorted[i], &t, counts, out);
    free(counts);
    put_number(map, "others", g->others);
    if (g->group_count)
        write_formatted_time(map, "times_from", t.from_ms);
    else
        wire_nil(put_key(map, "times_from"));
    put_number(map, "times_step_s", t.step_ms / 1000);
}
