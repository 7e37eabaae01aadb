/* report_lines.c: converts lines and values to reports, log lines and complaints. */
#include "worker/exec/report_lines.h"

#include "proto/base/text/clean.h"
#include "proto/base/text/text.h"
#include "proto/json/json.h"
#include "worker/exec/progress_text.h"

#define LINE_MAX_BYTES   (CHECKPOINT_MAX_BYTES * JSON_GROWTH + 1024)
#define COMPLAINTS_BYTES 4096u
#define EXCERPT_BYTES    80

static const char line_rule[] =
    "a line on descriptor 3 is \"progress 420/1000 TEXT\", \"progress 42%\", \"checkpoint JSON\", "
    "\"log TEXT\", \"again DURATION\", \"hold DURATION\", or an object as with --serve";
static const char other_rule[] = "ignored, because \"id\" is not this job's";
static const char length_rule[] = "a line on descriptor 3 is shorter than 394,240 bytes";
static const char backwards_rule[] = "progress went backwards; the newest value is used anyway";
static const char checkpoint_rule[] = "a checkpoint must be one JSON value; the previous one stays";
static const char size_rule[] = "a checkpoint has up to 65,536 bytes; the previous one stays. Keep "
                                "large data in a file or database, and save its name";
static const char again_rule[] = "\"again\" needs a duration such as 0s or 90s";
static const char hold_rule[] =
    "\"hold\" needs a duration such as 30s, and may end with group, kind or queue";
static const char memory_rule[] = "out of memory; the previous value stays";

void report_lines_init(struct report_lines *h, muster_run_t *run, struct capture *log)
{
    memset(h, 0, sizeof *h);
    h->run = run;
    h->log = log;
    buf_init(&h->line, LINE_MAX_BYTES);
    buf_init(&h->scratch, LINE_MAX_BYTES);
    buf_init(&h->complaints, COMPLAINTS_BYTES);
}

void report_lines_fini(struct report_lines *h)
{
    buf_fini(&h->line);
    buf_fini(&h->scratch);
    buf_fini(&h->complaints);
}

/* `what` broke the rule, which is a static text. */
static void complain(struct report_lines *h, const char *rule, struct slice what)
{
    char excerpt[EXCERPT_BYTES + 1];
    size_t i = 0, from = h->complaints.len;

    while (i < CAPTURE_REMARKS && h->broken[i] && h->broken[i] != rule)
        i++;
    if (i == CAPTURE_REMARKS || h->broken[i])
        return;
    h->broken[i] = rule;
    clean_line(slice_of(what.data, what.len < 2 * EXCERPT_BYTES ? what.len : 2 * EXCERPT_BYTES),
               excerpt, sizeof excerpt);
    if (buf_printf(&h->complaints, "muster: %s%s%s\n", rule, *excerpt ? "; it was: " : "", excerpt))
        return;
    capture_remark(h->log, i, slice_of(h->complaints.data + from, h->complaints.len - from));
}

void report_lines_repeat(const struct report_lines *h)
{
    struct slice left = buf_slice(&h->complaints);
    const uint8_t *end;

    for (size_t i = 0; left.len && (end = memchr(left.data, '\n', left.len)); i++) {
        size_t len = (size_t)(end - left.data) + 1;
        capture_remark(h->log, i, slice_of(left.data, len));
        slice_skip(&left, len);
    }
}

/* ---- what is said ---- */

static void take_progress(struct report_lines *h, const char *rule, const struct progress *p,
                          struct slice said)
{
    if (rule) {
        complain(h, rule, said);
        return;
    }
    if (p->total == h->last.total && p->done < h->last.done)
        complain(h, backwards_rule, said);
    h->last.done = p->done;
    h->last.total = p->total;
    if (report_progress(run_current(), p))
        complain(h, memory_rule, said);
}

static void take_progress_value(struct report_lines *h, struct slice value)
{
    struct progress p;
    const char *rule = progress_of_value(value, &p);

    take_progress(h, rule, &p, SLICE_EMPTY);
}

static void take_checkpoint(struct report_lines *h, struct slice value)
{
    int err = muster_run_checkpoint(h->run, value.data, value.len);

    if (err == MUSTER_ETOOBIG)
        complain(h, size_rule, SLICE_EMPTY);
    else if (err)
        complain(h, err == MUSTER_ENOMEM ? memory_rule : checkpoint_rule, SLICE_EMPTY);
}

static void take_progress_text(struct report_lines *h, struct slice text)
{
    struct progress p;
    const char *rule = progress_of_text(text, &p);

    take_progress(h, rule, &p, text);
}

static void take_checkpoint_text(struct report_lines *h, struct slice text)
{
    char why[160];

    buf_reset(&h->scratch);
    if (json_to_msgpack((const char *)text.data, text.len, &h->scratch, why, sizeof why))
        complain(h, checkpoint_rule, text);
    else
        take_checkpoint(h, buf_slice(&h->scratch));
}

static void take_log(struct report_lines *h, struct slice text)
{
    capture_add(h->log, text.data, text.len);
    capture_add(h->log, "\n", 1);
    report_alive(run_current());
}

/* Returns 0 if the text is not a duration. */
static uint64_t delay_ms_of(struct slice text)
{
    char duration[DURATION_TEXT_BYTES];
    uint64_t ms;

    clean_line(text, duration, sizeof duration);
    return duration_parse(duration, &ms) ? 0 : run_delay_ms(ms);
}

static void take_again(struct report_lines *h, struct slice text)
{
    uint64_t delay_ms = delay_ms_of(text);

    if (delay_ms)
        h->snooze = (struct snooze){.delay_ms = delay_ms};
    else
        complain(h, again_rule, text);
}

static void take_hold(struct report_lines *h, struct slice text)
{
    struct slice rest = text, duration = progress_word(&rest), scope = progress_word(&rest);
    struct snooze snooze = {delay_ms_of(duration),
                            scope.len ? run_hold_scope(scope) : MUSTER_HOLD_GROUP};

    if (snooze.delay_ms && snooze.hold && !rest.len)
        h->snooze = snooze;
    else
        complain(h, hold_rule, text);
}

static const struct said_row {
    const char *word;
    void (*take)(struct report_lines *h, struct slice text);
} said_rows[] = {
    {"progress", take_progress_text},
    {"checkpoint", take_checkpoint_text},
    {"log", take_log},
    {"again", take_again},
    {"hold", take_hold},
};

void report_lines_take(struct report_lines *h, const struct serve_answer *said)
{
    if (said->progress.len)
        take_progress_value(h, said->progress);
    if (said->checkpoint.len)
        take_checkpoint(h, said->checkpoint);
}

void report_lines_report(struct report_lines *h, const struct serve_answer *said, struct slice line)
{
    char id[MUSTER_RUN_ID_BYTES];

    if (slice_is(said->id, muster_run_id(h->run, id)))
        report_lines_take(h, said);
    else
        complain(h, other_rule, line);
}

static void take_object(struct report_lines *h, struct slice line)
{
    struct serve_answer said;
    char why[160];

    if (serve_line_answer(line, &h->scratch, &said, why, sizeof why) ||
        said.verdict != SERVE_NOTHING)
        complain(h, line_rule, line);
    else
        report_lines_report(h, &said, line);
}

static void take_line(struct report_lines *h, struct slice line)
{
    struct slice text = line, word = progress_word(&text);

    if (!word.len)
        return;
    if (*word.data == '{') {
        take_object(h, line);
        return;
    }
    for (size_t i = 0; i < sizeof said_rows / sizeof *said_rows; i++) {
        if (slice_is(word, said_rows[i].word)) {
            said_rows[i].take(h, text);
            return;
        }
    }
    complain(h, line_rule, line);
}

/* ---- lines ---- */

/* Keeps the beginning of an incomplete line. */
static void keep(struct report_lines *h, struct slice part)
{
    if (h->passing || !part.len || buf_append(&h->line, part.data, part.len) == 0)
        return;
    complain(h, length_rule, buf_slice(&h->line));
    h->passing = true;
}

static void end_line(struct report_lines *h, struct slice part)
{
    if (!h->line.len && !h->passing) {
        take_line(h, part); /* the usual case: the line arrived in one piece */
        return;
    }
    keep(h, part);
    if (!h->passing)
        take_line(h, buf_slice(&h->line));
    h->passing = false;
    buf_reset(&h->line);
}

void report_lines_read(struct report_lines *h, struct slice bytes)
{
    const uint8_t *end;

    while (bytes.len && (end = memchr(bytes.data, '\n', bytes.len))) {
        size_t len = (size_t)(end - bytes.data);
        end_line(h, slice_of(bytes.data, len));
        bytes = slice_of(end + 1, bytes.len - len - 1);
    }
    keep(h, bytes);
}

void report_lines_end(struct report_lines *h)
{
    if (h->line.len)
        end_line(h, SLICE_EMPTY);
}
