/* fuzz_wire.c: gives the input to the codec and the broker as a frame, or else to the client as the
 * body of a reply. */
#include "broker/run/in/translate.h"
#include "client/lib/log_part.h"
#include "client/schedules/status.h"
#include "tests/fuzz/fuzz.h"

#define MAX_BYTES (1 << 20)

/* A peer may encode a message in many ways. Our own encoding of it must decode, and encode again to
 * the same bytes. */
static void check_round_trip(const struct msg *msg)
{
    struct buf first, second;
    struct msg again;
    char why[WHY_BYTES];
    buf_init(&first, MAX_BYTES);
    buf_init(&second, MAX_BYTES);
    CHECK(wire_encode(&first, msg) == 0);
    CHECK(wire_decode(buf_slice(&first), &again, why, sizeof why) == 0);
    CHECK(again.type == msg->type && again.request == msg->request);
    CHECK(again.hello.has == msg->hello.has); /* `has` is the first field of every message */
    CHECK(wire_encode(&second, &again) == 0);
    CHECK(slice_eq(buf_slice(&first), buf_slice(&second)));
    buf_fini(&first);
    buf_fini(&second);
}

static void check_as_request(struct slice bytes, enum side side, struct principal *key)
{
    static struct translator translator = {.max_payload = 1024, .now_ms = FUZZ_NOW_MS};
    struct blob frame = {.refs = 1, .bytes = bytes};
    struct event event = {0};
    struct refusal refusal;
    if (translate(&translator, &(struct sender){side, 1, key}, &frame, &event, &refusal))
        CHECK(refusal.error < 0 && refusal.why[0] != '\0');
    CHECK(frame.refs == 1);
}

static void check_as_schedules_reply(struct slice body)
{
    struct schedules_answer answer;
    struct schedule_status status;
    struct zones *zones;
    if (schedules_answer_read(body, &answer))
        return;
    CHECK(zones_new(&zones, FUZZ_NO_FOLDER) == 0);
    while (schedule_status_read_next(&answer, zones, &status) == 1) {
        CHECK(schedule_state_name(&status) != NULL);
        (void)schedule_first_overdue_ms(&status);
        json_decref(schedule_json(&status, 2));
    }
    zones_free(zones);
}

static void check_as_reply(struct slice body)
{
    struct fire_answer fired;
    struct field_list rows;
    uint64_t before_ms = 0;
    check_as_schedules_reply(body);
    if (fire_answer_read(body, 1, &fired) == 0)
        CHECK(fired.verdicts.len == 1 && fired.through_ms.len == 8 && fired.jobs.len == 8);
    if (ledger_page_read(body, &before_ms, &rows) == 0)
        for (struct slice row; field_list_next(&rows, &row);)
            json_decref(schedule_ledger_row_json(row));
    CHECK(log_part_parse(body).log.len <= body.len);
}

void fuzz(struct slice input)
{
    struct msg msg;
    char why[WHY_BYTES] = "";
    if (wire_decode(input, &msg, why, sizeof why)) {
        CHECK(why[0] != '\0');
        check_as_reply(input);
        return;
    }
    check_round_trip(&msg);
    struct slice pattern = slice_str("mail*");
    struct principal limited = principal_anyone;
    limited.access = (struct access){.patterns = &pattern, .count = 1};
    for (enum side side = 0; side < SIDE_COUNT; side++) {
        check_as_request(input, side, &principal_anyone);
        check_as_request(input, side, &limited);
    }
}
