/* progress_text.c: parses the progress that a command reports. Numbers of any size are accepted
 * without overflow, and a value above the total counts as the total. */
#include "worker/job_io/progress_text.h"

#include "proto/base/text/clean.h"
#include "proto/base/text/words.h"
#include "proto/wire/wire.h"

static const char text_rule[] =
    "report progress as \"progress 420/1000 TEXT\", \"progress 420 TEXT\" or \"progress 42%\"";
static const char value_rule[] = "progress must look like {\"done\": 420, \"total\": 1000, "
                                 "\"text\": TEXT} (total is optional) or {\"percent\": 42}";
static const char no_total[] = "the total must be greater than 0; omit it if it is unknown";

static void skip_blanks(struct slice *s)
{
    while (s->len && is_blank(*s->data))
        slice_skip(s, 1);
}

struct slice progress_next_word(struct slice *text)
{
    struct slice word;

    skip_blanks(text);
    word = slice_of(text->data, 0);
    while (text->len && !is_blank(*text->data)) {
        slice_skip(text, 1);
        word.len++;
    }
    skip_blanks(text);
    return word;
}

/* Consumes a decimal number, and returns false if there is no digit. A number that is too large
 * becomes UINT64_MAX. */
static bool parse_number(struct slice *s, uint64_t *ret)
{
    bool any = false;

    *ret = 0;
    while (s->len && *s->data >= '0' && *s->data <= '9') {
        *ret = *ret < UINT64_MAX / 10 ? *ret * 10 + (*s->data - '0') : UINT64_MAX;
        slice_skip(s, 1);
        any = true;
    }
    return any;
}

static bool skip_character(struct slice *s, char c)
{
    if (!s->len || *s->data != c)
        return false;
    slice_skip(s, 1);
    return true;
}

/* Consumes a fraction such as ".5", and returns it in hundredths; 0 if there is none. */
static uint64_t parse_hundredths(struct slice *s)
{
    uint64_t hundredths = 0, worth = 10;

    if (!skip_character(s, '.'))
        return 0;
    for (; s->len && *s->data >= '0' && *s->data <= '9'; worth /= 10) {
        hundredths += (*s->data - '0') * worth;
        slice_skip(s, 1);
    }
    return hundredths;
}

static void fill_clamped_progress(struct progress *p, uint64_t done, uint64_t total,
                                  struct slice text)
{
    uint64_t all = total ? total : PROGRESS_PERCENT_ALL;

    p->done = done < all ? done : all;
    p->total = total;
    p->text_len = (uint32_t)clean_line(text, p->text, sizeof p->text);
}

const char *progress_parse_text(struct slice text, struct progress *ret)
{
    struct slice word = progress_next_word(&text);
    uint64_t done, total = 0, hundredths;

    if (!parse_number(&word, &done))
        return text_rule;
    if (!word.len) {
        if (text.len && (*text.data == '%' || *text.data == '/')) /* "42 %" is no count */
            return text_rule;
        total = PROGRESS_COUNT;
    } else if (skip_character(&word, '/')) {
        if (!parse_number(&word, &total) || word.len)
            return text_rule;
        if (!total)
            return no_total;
    } else {
        hundredths = parse_hundredths(&word);
        if (!skip_character(&word, '%') || word.len)
            return text_rule;
        done = done < 100 ? done * 100 + hundredths : PROGRESS_PERCENT_ALL;
    }
    fill_clamped_progress(ret, done, total, text);
    return NULL;
}

/* ---- progress as a msgpack map ---- */

/* Floats are accepted, because some languages have no integers and write 420.0. */
static bool read_scaled_number(const struct wire_token *t, double scale, uint64_t *ret)
{
    double real = (t->kind == WIRE_UINT ? (double)t->uint : t->real) * scale;

    if (t->kind == WIRE_UINT && scale == 1) {
        *ret = t->uint;
        return true;
    }
    if ((t->kind != WIRE_UINT && t->kind != WIRE_FLOAT) || !(real >= 0))
        return false;
    *ret = real < (double)(UINT64_MAX / 2) ? (uint64_t)(real + 0.5) : UINT64_MAX / 2;
    return true;
}

struct progress_fields {
    uint64_t done, total, percent;
    bool has_done, has_total, has_percent;
    struct slice text;
};

/* Parses one key of the map with its value. Unknown keys are ignored. */
static bool parse_field(struct wire_reader *r, struct progress_fields *into)
{
    struct wire_token key, value;
    struct slice bytes;
    struct wire_reader inner;

    if (wire_read(r, &key) || wire_skip(r, &bytes))
        return false;
    inner.left = bytes;
    if (key.kind != WIRE_STR || wire_read(&inner, &value))
        return false;
    if (slice_is(key.bytes, "done"))
        return into->has_done = read_scaled_number(&value, 1, &into->done);
    if (slice_is(key.bytes, "total"))
        return value.kind == WIRE_NIL ||
               (into->has_total = read_scaled_number(&value, 1, &into->total));
    if (slice_is(key.bytes, "percent"))
        return into->has_percent = read_scaled_number(&value, 100, &into->percent);
    if (slice_is(key.bytes, "text") && value.kind == WIRE_STR)
        into->text = value.bytes;
    return true;
}

const char *progress_parse_map(struct slice value, struct progress *ret)
{
    struct wire_reader r = {value};
    struct progress_fields got = {0};
    struct wire_token map;

    if (wire_read(&r, &map) || map.kind != WIRE_MAP)
        return value_rule;
    for (uint32_t i = 0; i < map.count; i++)
        if (!parse_field(&r, &got))
            return value_rule;
    if (got.has_done && got.has_total && !got.total)
        return no_total;
    if (got.has_done && got.has_total)
        fill_clamped_progress(ret, got.done, got.total, got.text);
    else if (got.has_percent)
        fill_clamped_progress(ret, got.percent, 0, got.text);
    else if (got.has_done)
        fill_clamped_progress(ret, got.done, PROGRESS_COUNT, got.text);
    else
        return value_rule;
    return NULL;
}
