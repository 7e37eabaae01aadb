/* work_schedules.c: users who change schedules and trigger them by hand while the schedulers run.
 * What they know of the schedules may be out of date. */
#include "client/schedules/answers.h"
#include "tests/sim/client.h"
#include "tests/sim/library.h"
#include "tests/sim/work.h"

#define SCHEDULES       3
#define FIRES_MOST      3
#define LEDGER_LIMIT    500
#define LONG_BACKOFF_MS 6000 /* longer than any interval */

static const char *const names[SCHEDULES] = {"s0", "s1", "s2"};

static struct {
    uint64_t epoch;
    struct {
        uint64_t revision, through_ms;
    } schedules[SCHEDULES];
} known;

void schedules_work_init(void)
{
    memset(&known, 0, sizeof known);
}

static void on_schedules_reply(const muster_reply_t *reply)
{
    struct schedules_answer answer;
    struct told_schedule schedule;
    if (schedules_answer_read(buf_slice(&reply->body), &answer) != 0)
        fail_seed("simulator", "the answer to SCHEDULES cannot be read");
    known.epoch = answer.epoch;
    while (schedules_answer_next(&answer, &schedule) > 0) {
        known.schedules[schedule.name.data[1] - '0'].revision = schedule.revision;
        known.schedules[schedule.name.data[1] - '0'].through_ms = schedule.through_ms;
    }
}

static void put_random_schedule(struct process *client)
{
    struct msg_schedule s = {.name = slice_str(names[random_index(SCHEDULES)])};
    struct msg m = {.type = MSG_SCHEDULE_PUT};
    uint8_t length[4];
    struct buf bytes;
    s.every_s = 1 + random_below(5);
    s.queue = slice_str(queue_names[random_index(world.plan.names)]);
    s.kind = slice_str(kind_names[random_index(world.plan.names)]);
    s.overlap = random_below(OVERLAP_COUNT);
    s.catch_up = random_below(CATCH_UP_COUNT);
    s.catch_up_window_ms = chance(50) ? 3000 : 20000;
    s.jitter_ms = chance(15) ? 1500 : 0;
    s.delay_ms = chance(10) ? 700 : 0;
    s.paused = chance(8);
    s.max_attempts = 1 + random_below(3);
    s.backoff_base_ms = s.backoff_cap_ms = chance(50) ? world.plan.pace_ms : LONG_BACKOFF_MS;
    if (USES(groups) && chance(50))
        s.group_key = slice_str(group_names[random_index(NAMES)]);
    buf_init(&bytes, FRAME_OVERHEAD_BYTES);
    if (wire_encode_schedule(&bytes, &s) != 0)
        fail_seed("simulator", "out of memory");
    column_put_u32(length, 0, (uint32_t)bytes.len);
    m.schedule_put = (struct msg_schedule_put){.source = slice_str("file"),
                                               .count = 1,
                                               .lengths = slice_of(length, sizeof length),
                                               .schedules = buf_slice(&bytes)};
    client_send_request(client, &m, 0, NULL);
    buf_fini(&bytes);
}

static void send_schedule_action(struct process *client, enum schedule_action action,
                                 unsigned schedule)
{
    struct slice name = slice_str(names[schedule]);
    struct msg m = {.type = MSG_SCHEDULE_ACT};
    m.schedule_act = (struct msg_schedule_act){.action = action, .names = {&name, .count = 1}};
    client_send_request(client, &m, 0, NULL);
}

/* Sends a backfill, a trigger, or runs that a scheduler in another time zone would consider due. */
static void send_random_fire(struct process *client, enum fire_mode mode)
{
    uint8_t revisions[8 * FIRES_MOST], previous[8 * FIRES_MOST], nominals[8 * FIRES_MOST];
    uint8_t asks[FIRES_MOST];
    struct msg m = {.type = MSG_FIRE, .fire = {.epoch = known.epoch, .mode = mode}};
    m.fire.count = 1 + random_below(FIRES_MOST);
    for (size_t i = 0; i < m.fire.count; i++) {
        unsigned schedule = random_index(SCHEDULES);
        uint64_t through_ms = known.schedules[schedule].through_ms;
        uint64_t second =
            mode == FIRE_DUE ? through_ms / 1000 + 1 : world.wall_ms / 1000 - random_below(12);
        asks[i] = (uint8_t)(mode == FIRE_DUE ? random_index(FIRE_ASK_COUNT) : FIRE_RUN);
        uint64_t nominal_ms = second * 1000 + (asks[i] == FIRE_GAP ? NOMINAL_GAP_MS : 0);
        column_put_u64(revisions, i, known.schedules[schedule].revision);
        column_put_u64(previous, i, through_ms);
        column_put_u64(nominals, i, mode == FIRE_TRIGGER ? 0 : nominal_ms);
    }
    m.fire.revisions = slice_of(revisions, 8 * m.fire.count);
    m.fire.previous_ms = slice_of(previous, mode == FIRE_DUE ? 8 * m.fire.count : 0);
    m.fire.nominals_ms = slice_of(nominals, 8 * m.fire.count);
    m.fire.asks = slice_of(asks, mode == FIRE_DUE ? m.fire.count : 0);
    m.fire.has = mode == FIRE_BACKFILL ? MSG_BIT(fire, overlap) : 0;
    m.fire.overlap = mode == FIRE_BACKFILL ? random_below(OVERLAP_ALLOW + 1) : 0;
    client_send_request(client, &m, 0, NULL);
}

static void request_random_ledger(struct process *client)
{
    struct msg m = {.type = MSG_LEDGER};
    m.ledger = (struct msg_ledger){.name = slice_str(names[random_index(SCHEDULES)]),
                                   .limit = LEDGER_LIMIT};
    client_send_request(client, &m, 0, NULL);
}

/* Announces the hash of a schedule file. There are only four hashes, so that earlier versions of
 * the file come back. */
static void announce_random_file_hash(struct process *client)
{
    struct msg m = {.type = MSG_SCHEDULE_FILE, .schedule_file = {.source = slice_str("file")}};
    m.schedule_file.hash = random_below(4);
    m.schedule_file.changed = chance(20);
    client_send_request(client, &m, 0, NULL);
}

void send_random_schedule_request(struct process *client)
{
    unsigned dice = random_index(100);
    if (dice < 25 || !known.epoch)
        put_random_schedule(client);
    else if (dice < 40)
        send_schedule_action(client, SCHEDULE_PAUSE + random_index(3), random_index(SCHEDULES));
    else if (dice < 80)
        send_random_fire(client, random_index(FIRE_MODE_COUNT));
    else if (dice < 95)
        request_random_ledger(client);
    else
        announce_random_file_hash(client);
    client_send_request(client, &(struct msg){.type = MSG_SCHEDULES}, 0, on_schedules_reply);
}

void schedules_resume_all(struct process *client)
{
    for (unsigned i = 0; i < SCHEDULES; i++)
        send_schedule_action(client, SCHEDULE_RESUME, i);
    request_random_ledger(client);
}
