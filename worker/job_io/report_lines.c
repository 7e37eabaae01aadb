/* report_lines.c: turns the lines that a running command reports into progress, checkpoints and log
 * lines, and warns in the job's log about invalid ones. */
#include "worker/job_io/report_lines.h"

#include "proto/base/text/clean.h"
#include "proto/base/text/text.h"
#include "proto/json/json.h"
#include "worker/job_io/progress_text.h"

#define LINE_MAX_BYTES (CHECKPOINT_MAX_BYTES * JSON_GROWTH + 1024)
#define WARNINGS_BYTES 4096u
#define EXCERPT_BYTES  80

static const char line_rule[] =
    "a line on descriptor 3 must be \"progress 420/1000 TEXT\", \"progress 42%\", \"checkpoint "
    "JSON\", \"log TEXT\", \"again DURATION\", \"hold DURATION\", or a JSON object in the --serve "
    "format";
static const char other_rule[] = "line ignored because its \"id\" does not match this job";
static const char length_rule[] = "a line on descriptor 3 must be shorter than 394,240 bytes";
static const char backwards_rule[] = "progress went backwards; the newest value is used anyway";
static const char checkpoint_rule[] =
    "a checkpoint must be a single JSON value; keeping the previous checkpoint";
static const char size_rule[] =
    "a checkpoint must not exceed 65,536 bytes; keeping the previous checkpoint. Store large data "
    "in a file or database and save a reference to it";
static const char again_rule[] = "\"again\" needs a duration such as 0s or 90s";
static const char hold_rule[] =
    "\"hold\" needs a duration such as 30s, optionally followed by group, kind or queue";
static const char memory_rule[] = "out of memory; keeping the previous value";

void report_lines_init(struct report_lines *lines, muster_run_t *run, struct capture *log)
{
    memset(lines, 0, sizeof *lines);
    lines->run = run;
    lines->log = log;
    buf_init(&lines->line, LINE_MAX_BYTES);
    buf_init(&lines->scratch, LINE_MAX_BYTES);
    buf_init(&lines->warnings, WARNINGS_BYTES);
}

void report_lines_fini(struct report_lines *lines)
{
    buf_fini(&lines->line);
    buf_fini(&lines->scratch);
    buf_fini(&lines->warnings);
}

/* Warns in the job's log that `what` breaks the rule, once per rule. Rules are told apart by their
 * address, so `rule` must be a static string. */
static void warn_once_in_job_log(struct report_lines *lines, const char *rule, struct slice what)
{
    char excerpt[EXCERPT_BYTES + 1];
    size_t i = 0, from = lines->warnings.len;

    while (i < CAPTURE_WARNINGS && lines->broken_rules[i] && lines->broken_rules[i] != rule)
        i++;
    if (i == CAPTURE_WARNINGS || lines->broken_rules[i])
        return;
    lines->broken_rules[i] = rule;
    clean_line(slice_of(what.data, what.len < 2 * EXCERPT_BYTES ? what.len : 2 * EXCERPT_BYTES),
               excerpt, sizeof excerpt);
    if (buf_printf(&lines->warnings, "muster: %s%s%s\n", rule, *excerpt ? "; received: " : "",
                   excerpt))
        return;
    capture_remark(lines->log, i,
                   slice_of(lines->warnings.data + from, lines->warnings.len - from));
}

void report_lines_repeat_warnings(const struct report_lines *lines)
{
    struct slice left = buf_slice(&lines->warnings);
    const uint8_t *end;

    for (size_t i = 0; left.len && (end = memchr(left.data, '\n', left.len)); i++) {
        size_t len = (size_t)(end - left.data) + 1;
        capture_remark(lines->log, i, slice_of(left.data, len));
        slice_skip(&left, len);
    }
}

/* ---- the kinds of reports ---- */

static void store_progress_or_warn(struct report_lines *lines, const char *rule,
                                   const struct progress *p, struct slice text)
{
    if (rule) {
        warn_once_in_job_log(lines, rule, text);
        return;
    }
    if (p->total == lines->last.total && p->done < lines->last.done)
        warn_once_in_job_log(lines, backwards_rule, text);
    lines->last.done = p->done;
    lines->last.total = p->total;
    if (report_store_progress(run_current(), p))
        warn_once_in_job_log(lines, memory_rule, text);
}

static void on_progress_map(struct report_lines *lines, struct slice value)
{
    struct progress p;
    const char *rule = progress_parse_map(value, &p);

    store_progress_or_warn(lines, rule, &p, SLICE_EMPTY);
}

static void save_checkpoint(struct report_lines *lines, struct slice value)
{
    int err = muster_run_checkpoint(lines->run, value.data, value.len);

    if (err == MUSTER_ETOOBIG)
        warn_once_in_job_log(lines, size_rule, SLICE_EMPTY);
    else if (err)
        warn_once_in_job_log(lines, err == MUSTER_ENOMEM ? memory_rule : checkpoint_rule,
                             SLICE_EMPTY);
}

static void on_progress_line(struct report_lines *lines, struct slice text)
{
    struct progress p;
    const char *rule = progress_parse_text(text, &p);

    store_progress_or_warn(lines, rule, &p, text);
}

static void on_checkpoint_line(struct report_lines *lines, struct slice text)
{
    char why[160];

    buf_reset(&lines->scratch);
    if (json_to_msgpack((const char *)text.data, text.len, &lines->scratch, why, sizeof why))
        warn_once_in_job_log(lines, checkpoint_rule, text);
    else
        save_checkpoint(lines, buf_slice(&lines->scratch));
}

static void on_log_line(struct report_lines *lines, struct slice text)
{
    capture_add(lines->log, text.data, text.len);
    capture_add(lines->log, "\n", 1);
    report_mark_alive(run_current());
}

/* Returns the delay in milliseconds, or 0 if the text is not a duration. */
static uint64_t parse_delay_ms(struct slice text)
{
    char duration[DURATION_TEXT_BYTES];
    uint64_t ms;

    clean_line(text, duration, sizeof duration);
    return duration_parse(duration, &ms) ? 0 : run_delay_ms(ms);
}

static void on_snooze_delay_line(struct report_lines *lines, struct slice text)
{
    uint64_t delay_ms = parse_delay_ms(text);

    if (delay_ms)
        lines->snooze = (struct snooze){.delay_ms = delay_ms};
    else
        warn_once_in_job_log(lines, again_rule, text);
}

static void on_hold_line(struct report_lines *lines, struct slice text)
{
    struct slice rest = text, duration = progress_next_word(&rest),
                 scope = progress_next_word(&rest);
    struct snooze snooze = {parse_delay_ms(duration),
                            scope.len ? run_hold_scope(scope) : MUSTER_HOLD_GROUP};

    if (snooze.delay_ms && snooze.hold && !rest.len)
        lines->snooze = snooze;
    else
        warn_once_in_job_log(lines, hold_rule, text);
}

static const struct line_handler {
    const char *word;
    void (*handle)(struct report_lines *lines, struct slice text);
} line_handlers[] = {
    {"progress", on_progress_line}, {"checkpoint", on_checkpoint_line},
    {"log", on_log_line},           {"again", on_snooze_delay_line},
    {"hold", on_hold_line},
};

void report_lines_apply_progress_checkpoint(struct report_lines *lines,
                                            const struct serve_answer *answer)
{
    if (answer->progress.len)
        on_progress_map(lines, answer->progress);
    if (answer->checkpoint.len)
        save_checkpoint(lines, answer->checkpoint);
}

void report_lines_apply_if_same_job(struct report_lines *lines, const struct serve_answer *answer,
                                    struct slice line)
{
    char id[MUSTER_RUN_ID_BYTES];

    if (slice_is(answer->id, muster_run_id(lines->run, id)))
        report_lines_apply_progress_checkpoint(lines, answer);
    else
        warn_once_in_job_log(lines, other_rule, line);
}

static void on_json_line(struct report_lines *lines, struct slice line)
{
    struct serve_answer answer;
    char why[160];

    if (serve_line_answer(line, &lines->scratch, &answer, why, sizeof why) ||
        answer.verdict != SERVE_NOTHING)
        warn_once_in_job_log(lines, line_rule, line);
    else
        report_lines_apply_if_same_job(lines, &answer, line);
}

static void handle_line(struct report_lines *lines, struct slice line)
{
    struct slice text = line, word = progress_next_word(&text);

    if (!word.len)
        return;
    if (*word.data == '{') {
        on_json_line(lines, line);
        return;
    }
    for (size_t i = 0; i < sizeof line_handlers / sizeof *line_handlers; i++) {
        if (slice_is(word, line_handlers[i].word)) {
            line_handlers[i].handle(lines, text);
            return;
        }
    }
    warn_once_in_job_log(lines, line_rule, line);
}

/* ---- lines ---- */

/* Keeps a part of a line until its newline arrives. A line that grows too long is skipped. */
static void buffer_partial_line(struct report_lines *lines, struct slice part)
{
    if (lines->skipping || !part.len || buf_append(&lines->line, part.data, part.len) == 0)
        return;
    warn_once_in_job_log(lines, length_rule, buf_slice(&lines->line));
    lines->skipping = true;
}

static void finish_line(struct report_lines *lines, struct slice part)
{
    if (!lines->line.len && !lines->skipping) {
        handle_line(lines, part); /* the usual case: the line arrived in one piece */
        return;
    }
    buffer_partial_line(lines, part);
    if (!lines->skipping)
        handle_line(lines, buf_slice(&lines->line));
    lines->skipping = false;
    buf_reset(&lines->line);
}

void report_lines_feed(struct report_lines *lines, struct slice bytes)
{
    const uint8_t *end;

    while (bytes.len && (end = memchr(bytes.data, '\n', bytes.len))) {
        size_t len = (size_t)(end - bytes.data);
        finish_line(lines, slice_of(bytes.data, len));
        bytes = slice_of(end + 1, bytes.len - len - 1);
    }
    buffer_partial_line(lines, bytes);
}

void report_lines_flush_last(struct report_lines *lines)
{
    if (lines->line.len)
        finish_line(lines, SLICE_EMPTY);
}
