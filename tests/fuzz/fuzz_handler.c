/* fuzz_handler.c: what handlers write. The first byte says where: a(nswer of --serve), c(hannel of
 * --app), d(escriptor 3), o(utput), or e(rror output). */
#include <sys/socket.h>
#include <unistd.h>

#include "proto/base/os/handle.h"
#include "proto/base/text/utf8.h"
#include "proto/wire/wire.h"
#include "tests/fuzz/fuzz.h"
#include "worker/app/app_state.h"

#define MAX_BYTES     (1 << 20)
#define CAPTURE_BYTES 512 /* so that inputs can exceed it */
#define WHY_BYTES     200

/* Removes the next piece. Its size depends on the input, so the fuzzer chooses the cuts. */
static struct slice next_piece(struct slice *text)
{
    struct slice piece = slice_of(text->data, min_u64(text->len, 1u + text->data[0] % 32));
    slice_skip(text, piece.len);
    return piece;
}

static bool is_msgpack_or_empty(struct slice bytes)
{
    struct wire_reader reader = {bytes};
    struct slice value;
    return !bytes.len || (wire_skip(&reader, &value) == 0 && !reader.left.len);
}

static bool is_clean_text_line(const char *text)
{
    return utf8_is_text(slice_str(text)) && !strpbrk(text, "\r\n\x1b");
}

/* ---- answers ---- */

static void fuzz_answer_line(struct slice line, bool on_channel)
{
    struct serve_answer answer;
    struct buf scratch;
    char why[WHY_BYTES] = "";
    buf_init(&scratch, MAX_BYTES);
    int error = on_channel ? serve_line_channel(line, &scratch, &answer, why, sizeof why)
                           : serve_line_answer(line, &scratch, &answer, why, sizeof why);
    if (error) {
        CHECK(error == MUSTER_EINVAL && *why);
    } else {
        CHECK(answer.verdict != SERVE_OK || answer.result.len);
        CHECK(is_msgpack_or_empty(answer.result) && is_msgpack_or_empty(answer.progress) &&
              is_msgpack_or_empty(answer.checkpoint));
        CHECK(is_clean_text_line(answer.code) && is_clean_text_line(answer.message));
    }
    serve_line_unended(line, why, sizeof why);
    CHECK(is_clean_text_line(why));
    buf_fini(&scratch);
}

static void fuzz_hello_line(struct slice line)
{
    static const struct queue_list none;
    const struct app_options options = {
        .token = "secret", .processes = 2, .queues = &none, .queue_slots = &none};
    struct app_hello hello;
    if (app_hello_parse(line, &options, &hello))
        return;
    CHECK(hello.slots && hello.kind_count && hello.queues.count);
    CHECK(queue_list_total_slots(&hello.queues, 1) <= SLOTS_MAX);
    for (uint32_t i = 0; i < hello.kind_count; i++)
        CHECK(app_hello_has_kind(&hello, hello.kinds[i]));
    app_hello_fini(&hello);
}

static void fuzz_channel(struct slice text)
{
    static struct app app;
    int ends[2];
    CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
    struct app_process process = {.app = &app, .channel = ends[0], .listener = -1};
    buf_init(&process.in, MAX_BYTES);
    for (struct slice expected = text; text.len;) {
        struct slice piece = next_piece(&text), line;
        CHECK(write(ends[1], piece.data, piece.len) == (ssize_t)piece.len);
        CHECK(channel_read(&process));
        for (; channel_next_line(&process, &line); process.greeted = true) {
            CHECK(slice_eq(line, fuzz_read_line(&expected)));
            if (process.greeted)
                fuzz_answer_line(line, true);
            else
                fuzz_hello_line(line);
        }
        CHECK(!memchr(expected.data, '\n', expected.len - text.len));
    }
    buf_fini(&process.in);
    close(ends[0]);
    close(ends[1]);
}

/* ---- descriptor 3 ---- */

/* Parses the text as a handler's reports, and returns the resulting log, snooze, progress and
 * checkpoint in one buffer. */
static struct buf parse_reports_into_summary(struct slice text, bool in_pieces)
{
    struct report report = {.is_announced = true, .lock = PTHREAD_MUTEX_INITIALIZER};
    struct job job = {.value = HANDLE_RUN, .report = &report};
    struct report_lines lines;
    struct capture log;
    report.job = &job;
    capture_init(&log, CAPTURE_BYTES, true);
    run_enter(&job);
    report_lines_init(&lines, run_of(&job), &log);
    while (in_pieces && text.len)
        report_lines_feed(&lines, next_piece(&text));
    report_lines_feed(&lines, text);
    report_lines_flush_last(&lines);
    report_lines_repeat_warnings(&lines);
    run_leave();

    const struct progress *progress = &report.progress;
    CHECK(progress->text_len <= PROGRESS_TEXT_BYTES);
    CHECK(utf8_is_text(slice_of(progress->text, progress->text_len)));
    CHECK(is_msgpack_or_empty(slice_of(report.checkpoint, report.checkpoint_len)));
    struct buf all;
    buf_init(&all, MAX_BYTES);
    wire_bin(&all, capture_kept_output(&log));
    wire_uint(&all, lines.snooze.delay_ms);
    wire_uint(&all, lines.snooze.hold);
    wire_uint(&all, progress->done);
    wire_uint(&all, progress->total);
    wire_bin(&all, slice_of(progress->text, progress->text_len));
    wire_bin(&all, slice_of(report.checkpoint, report.checkpoint_len));
    free(report.checkpoint);
    report_lines_fini(&lines);
    capture_fini(&log);
    return all;
}

/* ---- standard output and error ---- */

static struct capture capture_text(struct slice text, bool in_pieces, bool keep_end)
{
    struct capture c;
    capture_init(&c, CAPTURE_BYTES, keep_end);
    while (in_pieces && text.len) {
        struct slice piece = next_piece(&text);
        capture_add(&c, piece.data, piece.len);
    }
    capture_add(&c, text.data, text.len);
    return c;
}

static struct buf extract_result(struct slice text, bool in_pieces)
{
    struct capture output = capture_text(text, in_pieces, false);
    struct buf result;
    char why[WHY_BYTES];
    buf_init(&result, MAX_BYTES);
    CHECK(capture_result(&output, CAPTURE_BYTES, &result, why, sizeof why) == 0);
    CHECK(result.len <= CAPTURE_BYTES && is_msgpack_or_empty(buf_slice(&result)));
    capture_fini(&output);
    return result;
}

/* Returns the last line of a command's error output, and the reason for its failure, which may
 * stand above a stack trace. */
static struct buf extract_last_line_and_reason(struct slice text, bool in_pieces)
{
    struct capture log = capture_text(text, in_pieces, true);
    struct buf lines;
    char last[WHY_BYTES], reason[WHY_BYTES];
    capture_last_line(&log, last, sizeof last);
    capture_reason(&log, reason, sizeof reason);
    CHECK(is_clean_text_line(last) && is_clean_text_line(reason));
    buf_init(&lines, MAX_BYTES);
    CHECK(buf_printf(&lines, "%s\n%s", last, reason) == 0);
    capture_fini(&log);
    return lines;
}

static void check_same_in_pieces(struct buf (*reader)(struct slice, bool in_pieces),
                                 struct slice text)
{
    struct buf whole = reader(text, false), pieces = reader(text, true);
    CHECK(slice_eq(buf_slice(&whole), buf_slice(&pieces)));
    buf_fini(&whole);
    buf_fini(&pieces);
}

void fuzz(struct slice input)
{
    uint8_t where = fuzz_read_byte(&input);
    if (where == 'a')
        fuzz_answer_line(fuzz_read_line(&input), false);
    else if (where == 'c')
        fuzz_channel(input);
    else if (where == 'd')
        check_same_in_pieces(parse_reports_into_summary, input);
    else if (where == 'o')
        check_same_in_pieces(extract_result, input);
    else if (where == 'e')
        check_same_in_pieces(extract_last_line_and_reason, input);
}
