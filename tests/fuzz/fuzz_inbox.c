/* fuzz_inbox.c: rows of the SQL inbox, on their way through a SUBMIT and the core into the store.
 *
 * Each line is a row, with tabs between kind, args, options, idempotency key, group, unique key and
 * the milliseconds that it has waited. A row may be refused, but must never stop the broker or hold
 * up the rows behind it. */
#include "broker/run/in/translate.h"
#include "broker/run/pg/intake_submit.h"
#include "broker/store/backup/verify.h"
#include "proto/base/text/utf8.h"
#include "tests/fuzz/fuzz.h"
#include "tests/lib/harness.h"

#define MAX_PAYLOAD 512 /* so that inputs can exceed it */
#define MAX_MEMORY  (1u << 30)
#define ROWS_MAX    16
#define LATER_MS    2000 /* for short delays and expiries */

static struct harness broker;
static unsigned unanswered;

static void decrement_unanswered_on_reply(void *ctx, const struct action *action)
{
    (void)ctx;
    unanswered -= action->type == ACT_SUBMIT_ACK || action->type == ACT_BUSY;
}

static int ignore_taken_row(struct engine *engine, uint64_t row)
{
    (void)engine;
    (void)row;
    return 0;
}

/* The engine in memory has no inbox of its own. */
static void start_broker(void)
{
    static const struct harness_hooks hooks = {.action = decrement_unanswered_on_reply};
    static struct engine_type with_inbox;
    harness_start(&broker, &CORE_OPTIONS_DEFAULT, &hooks, NULL);
    struct engine *engine = store_engine(broker.store);
    with_inbox = *engine->type;
    with_inbox.taken = ignore_taken_row;
    engine->type = &with_inbox;
}

static void submit_draft(struct draft *draft)
{
    static struct translator translator = {.max_payload = MAX_PAYLOAD};
    static const uint64_t ids[ROWS_MAX];
    const struct sender from = {.side = SIDE_CLIENT, .key = &principal_anyone};
    struct slice rows = slice_of(ids, draft->count * sizeof *ids);
    struct blob *frame = draft_encode_submit(draft);
    struct refusal refusal;
    struct event event;
    CHECK(frame); /* the intake would treat NULL as lack of memory, and retry forever */
    if (translate(&translator, &from, frame, &event, &refusal)) {
        CHECK(*refusal.why);
    } else {
        event.submit.rows = rows;
        unanswered++;
        harness_step(&broker, &event);
        harness_settle(&broker);
        CHECK(unanswered == 0);
    }
    blob_unref(frame);
}

static void add_row_submitting_if_full(struct draft *draft, const struct inbox_row *row)
{
    char why[WHY_BYTES] = "";
    int error = draft_add_row(draft, row, why, sizeof why);
    if (error == MUSTER_EFULL) {
        submit_draft(draft);
        error = draft_add_row(draft, row, why, sizeof why);
    }
    CHECK(!error || ((error == MUSTER_EINVAL || error == MUSTER_ETOOBIG) && *why));
}

/* PostgreSQL only has texts without NUL, and the broker gets them as UTF-8. */
static struct slice read_text_column(struct slice *line)
{
    struct slice text = fuzz_read_until(line, '\t');
    return slice_of(text.data, utf8_is_text(text) ? text.len : 0);
}

static struct inbox_row parse_row(struct slice line)
{
    struct inbox_row row = {.before = ""};
    row.kind = read_text_column(&line);
    row.args = read_text_column(&line);
    row.options = read_text_column(&line);
    row.key = read_text_column(&line);
    row.group_key = read_text_column(&line);
    row.unique_key = read_text_column(&line);
    while (line.len)
        row.waited_ms = row.waited_ms * 10 + fuzz_read_byte(&line) % 16;
    return row;
}

static void verify_store(void)
{
    struct verify verify = {.engine = store_engine(broker.store)};
    CHECK(engine_begin(verify.engine) == 0 && verify_records(&verify) == 0);
    if (verify.problems)
        fuzz_fail(__FILE__, __LINE__, verify.first);
    engine_abort(verify.engine);
}

void fuzz(struct slice input)
{
    struct draft draft;
    draft_init(&draft, MAX_PAYLOAD, MAX_MEMORY);
    start_broker();
    for (unsigned i = 0; i < ROWS_MAX && input.len; i++) {
        struct inbox_row row = parse_row(fuzz_read_line(&input));
        add_row_submitting_if_full(&draft, &row);
    }
    if (draft.count)
        submit_draft(&draft);
    harness_advance(&broker, LATER_MS, true);
    verify_store();
    harness_stop(&broker);
    draft_fini(&draft);
}
