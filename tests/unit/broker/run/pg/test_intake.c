/* test_intake.c: the intake of jobs from SQL: how much it reads, and when memory or descriptors
 * are short. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "broker/run/pg/intake.h"
#include "broker/run/pg/intake_submit.h"
#include "broker/run/pg/sql_views.h"
#include "broker/store/pg/inbox.h"
#include "proto/json/json.h"
#include "proto/wire/wire.h"

#define MEMORY (1u << 30)

static const struct config config = {.store = "", .sql_views = 10, .max_payload = 4096};

/* ---- the inbox of this test has one row, unless a test fills it ---- */

#define ROWS_MAX 3000

struct inbox {
    uint32_t at, before; /* the last row of this read, and of the one before */
};

static struct {
    uint32_t count;
    uint32_t awaited[ROWS_MAX + 1]; /* by ID: the row that has to leave before it; 0: none */
    bool stored[ROWS_MAX + 1];
    uint32_t read, passes; /* rows read; reads from the first row */
} table = {.count = 1};

static atomic_int refused;
static atomic_bool hangs;

struct inbox *inbox_new(const char *address, uint32_t shard, uint32_t args_max,
                        struct serving *serving)
{
    (void)address;
    (void)shard;
    (void)args_max;
    (void)serving;
    return calloc(1, sizeof(struct inbox));
}

void inbox_free(struct inbox *i)
{
    free(i);
}

const char *inbox_error(const struct inbox *i)
{
    (void)i;
    return "";
}

int inbox_begin_full_scan(struct inbox *i)
{
    i->at = 0;
    table.passes++;
    return 0;
}

int inbox_read(struct inbox *i, uint32_t limit, inbox_row_fn *row, void *user)
{
    int error = 0;
    i->before = i->at;
    while (!error && limit && i->at < table.count) {
        char before[32] = "";
        uint32_t awaited = table.awaited[++i->at];
        if (table.stored[i->at])
            continue;
        if (awaited && !table.stored[awaited])
            snprintf(before, sizeof before, "%u 0", awaited);
        limit--;
        table.read++;
        error = row(user, &(struct inbox_row){.id = i->at,
                                              .before = before,
                                              .kind = slice_str("mail"),
                                              .args = slice_str("{\"to\": \"ada\"}"),
                                              .key = slice_str("k"),
                                              .options = slice_str("{}")});
    }
    return error;
}

void inbox_rewind_last_read(struct inbox *i)
{
    i->at = i->before;
}

int inbox_mark_refused(struct inbox *i, uint64_t id, const char *why)
{
    (void)i;
    (void)id;
    (void)why;
    refused++;
    return 0;
}

int inbox_purge_stored_and_count(struct inbox *i, bool skipped_too, struct inbox_counts *ret)
{
    (void)i;
    (void)skipped_too;
    while (hangs)
        (void)poll(NULL, 0, 1);
    *ret = (struct inbox_counts){.waiting = 1, .oldest_ms = 5000, .refused = 2};
    return 0;
}

int inbox_set_asleep(struct inbox *i, bool asleep)
{
    (void)i;
    (void)asleep;
    return 0;
}

void inbox_wait(struct inbox *i, int fd, int ms)
{
    struct pollfd stop = {.fd = fd, .events = POLLIN};
    (void)i;
    (void)poll(&stop, 1, ms < 10 ? ms : 10);
}

/* ---- tests ---- */

static atomic_int failures_left;

void *__real_malloc(size_t size);
void *__wrap_malloc(size_t size);
void *__wrap_malloc(size_t size)
{
    return failures_left > 0 && failures_left-- > 0 ? NULL : __real_malloc(size);
}

/* A job is not refused because there was no memory for a moment. */
static void one_failed_allocation_refuses_no_row(void **state)
{
    static struct serving serving;
    struct intake *intake = NULL;
    (void)state;
    refused = 0;
    failures_left = 1;
    assert_int_equal(intake_start(&intake, &config, MEMORY, &serving), 0);
    struct pollfd given = {.fd = intake_fd(intake), .events = POLLIN};
    int ready = poll(&given, 1, 10000);
    intake_stop(&intake);
    assert_int_equal(refused, 0);
    assert_int_equal(failures_left, 0);
    assert_int_equal(ready, 1);
}

static void a_hanging_statement_is_reported(void **state)
{
    static struct serving serving;
    struct intake *intake = NULL;
    struct intake_status during = {0};
    (void)state;
    hangs = true;
    assert_int_equal(intake_start(&intake, &config, MEMORY, &serving), 0);
    for (int i = 0; i < 1000 && !during.stopped_ms; i++) {
        (void)poll(NULL, 0, 10);
        during = intake_status(intake);
    }
    hangs = false;
    struct pollfd given = {.fd = intake_fd(intake), .events = POLLIN};
    (void)poll(&given, 1, 10000);
    struct intake_status after = intake_status(intake);
    intake_stop(&intake);
    assert_true(during.stopped_ms >= 2000);
    assert_non_null(strstr(during.why, "is not responding"));
    assert_int_equal(after.waiting, 1);
    assert_int_equal(after.refused, 2);
    assert_in_range(after.oldest_ms, 5000, 25000);
}

/* Without a descriptor, the intake's thread could not be woken or stopped. */
static void starting_fails_without_a_free_descriptor(void **state)
{
    static struct serving serving;
    struct intake *intake = NULL;
    struct sql_views *views = NULL;
    struct rlimit all, none;
    (void)state;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &all), 0);
    int next = open("/dev/null", O_RDONLY | O_CLOEXEC);
    assert_true(next >= 0);
    close(next);
    for (rlim_t left = 0; left < 2; left++) {
        none = (struct rlimit){.rlim_cur = (rlim_t)next + left, .rlim_max = all.rlim_max};
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
        int error = intake_start(&intake, &config, MEMORY, &serving);
        int views_error = left ? MUSTER_EIO : sql_views_start(&views, &config, &serving);
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &all), 0);
        intake_stop(&intake);
        sql_views_stop(&views);
        assert_int_equal(error, MUSTER_EIO);
        assert_int_equal(views_error, MUSTER_EIO);
    }
}

/* Fills the inbox with chains of `steps` rows, in which each row waits for the one before it. */
static void fill_inbox_with_chains(uint32_t count, uint32_t steps)
{
    memset(&table, 0, sizeof table);
    table.count = count;
    for (uint32_t id = 1; id <= count; id++)
        table.awaited[id] = (id - 1) % steps ? id - 1 : 0;
}

/* Acts as the broker's loop until all rows are stored, which must take one pass over the inbox.
 * Returns the number of commits. */
static uint32_t store_all_and_count_commits(void)
{
    static struct serving serving;
    struct intake *intake = NULL;
    uint32_t commits = 0;
    assert_int_equal(intake_start(&intake, &config, MEMORY, &serving), 0);
    for (uint32_t stored = 0; stored < table.count; commits++) {
        struct pollfd given = {.fd = intake_fd(intake), .events = POLLIN};
        assert_int_equal(poll(&given, 1, 10000), 1);
        for (uint32_t at = 0, count = intake_poll_pending_submits(intake); at < count; at++) {
            struct intake_frame submit = intake_get_submit_unless_withheld(intake, at);
            for (size_t n = 0; n < submit.rows.len / 8; n++, stored++)
                table.stored[slice_u64_at(submit.rows, n)] = true;
            blob_unref(submit.frame);
            intake_on_stored(intake, &(struct action){.submit_ack.number = submit.number});
        }
    }
    intake_stop(&intake);
    assert_int_equal(table.passes, 1);
    return commits;
}

static void long_chains_are_read_in_small_pieces(void **state)
{
    (void)state;
    fill_inbox_with_chains(200, 200);
    (void)store_all_and_count_commits();
    assert_in_range(table.read, 200, 4 * 200);
    fill_inbox_with_chains(400, 200);
    (void)store_all_and_count_commits();
    assert_in_range(table.read, 400, 10 * 400);
}

static void unrelated_rows_share_a_commit(void **state)
{
    (void)state;
    fill_inbox_with_chains(ROWS_MAX, 1);
    assert_int_equal(store_all_and_count_commits(), ROWS_MAX / INBOX_ROWS);
    fill_inbox_with_chains(INBOX_ROWS, 10);
    assert_int_equal(store_all_and_count_commits(), 10);
    fill_inbox_with_chains(10, 10);
    table.count = ROWS_MAX; /* behind a chain */
    assert_in_range(store_all_and_count_commits(), 10, 25);
}

/* Rows are read by transaction, so a row may come long before the one that it follows. */
static void a_small_read_skips_no_row(void **state)
{
    (void)state;
    fill_inbox_with_chains(600, 600);
    table.awaited[5] = 600;
    table.awaited[600] = 4;
    (void)store_all_and_count_commits();
}

static void convert_row_to_submit(const char *args, const char *options, struct buf *ret_args,
                                  struct msg_submit *ret)
{
    const struct inbox_row row = {
        .kind = slice_str("k"), .args = slice_str(args), .options = slice_str(options)};
    struct draft d;
    struct msg msg;
    char why[200] = "";
    draft_init(&d, config.max_payload, MEMORY);
    if (draft_add_row(&d, &row, why, sizeof why) != 0)
        fail_msg("%s: %s", args, why);
    struct blob *frame = draft_encode_submit(&d);
    assert_non_null(frame);
    assert_int_equal(wire_decode(frame->bytes, &msg, why, sizeof why), 0);
    assert_int_equal(msgpack_to_json(msg.submit.args, ret_args), 0);
    *ret = msg.submit;
    blob_unref(frame);
    draft_fini(&d);
}

/* PostgreSQL's jsonb writes 6.02e23 with all its digits. */
static void huge_integers_of_jsonb_become_floats(void **state)
{
    static const char want[] = "{\"a 602000000000000000000000\":[6.02e+23,-1e+20,1.5],"
                               "\"n\":[18446744073709551615,-9223372036854775808]}";
    struct msg_submit submit;
    struct buf args;
    (void)state;
    buf_init(&args, 1000);
    convert_row_to_submit(
        "{\"a 602000000000000000000000\": [602000000000000000000000, -100000000000000000000, 1.5],"
        " \"n\": [18446744073709551615, -9223372036854775808]}",
        "{}", &args, &submit);
    assert_int_equal(args.len, sizeof want - 1);
    assert_memory_equal(args.data, want, args.len);
    buf_fini(&args);
}

/* An empty text is a value, and no default takes its place. */
static void an_empty_meta_overrides_defaults(void **state)
{
    struct msg_submit submit;
    struct buf args;
    (void)state;
    buf_init(&args, 1000);
    convert_row_to_submit("1", "{\"meta\": \"\", \"priority\": 5, \"max_attempts\": 3}", &args,
                          &submit);
    assert_int_equal(submit.no_default, MSG_BIT(submit, meta) | MSG_BIT(submit, priority));
    assert_int_equal(submit.max_attempts, 3);
    buf_fini(&args);
}

static void generated_keys_are_temporary(void **state)
{
    struct msg_submit generated, chosen;
    struct buf args;
    (void)state;
    buf_init(&args, 1000);
    convert_row_to_submit("1", "{\"temporary_keys\": 1}", &args, &generated);
    convert_row_to_submit("1", "{}", &args, &chosen);
    assert_int_equal(generated.temporary_keys, 1);
    assert_int_equal(chosen.temporary_keys, 0);
    buf_fini(&args);
}

/* Jobs share a SUBMIT unless their delays would differ. */
static void rows_share_a_submit_unless_their_times_differ(void **state)
{
    static const struct {
        const char *options;
        uint64_t later_ms;
        int error;
    } cases[] = {{"{}", 5000, 0},
                 {"{\"stall\": 9000}", 5000, 0},
                 {"{\"delay\": 9000}", 9, 0},
                 {"{\"delay\": 9000}", 10, MUSTER_EFULL},
                 {"{\"expires_in\": 9000}", 10, MUSTER_EFULL},
                 {"{\"expires_in\": 5}", 4, 0},
                 {"{\"expires_in\": 5}", 5, MUSTER_EFULL}};
    struct draft d;
    char why[200];
    (void)state;
    draft_init(&d, config.max_payload, MEMORY);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct inbox_row row = {
            .kind = slice_str("k"), .args = slice_str("1"), .options = slice_str(cases[i].options)};
        assert_int_equal(draft_add_row(&d, &row, why, sizeof why), 0);
        row.waited_ms = cases[i].later_ms;
        assert_int_equal(draft_add_row(&d, &row, why, sizeof why), cases[i].error);
        draft_reset(&d);
    }
    draft_fini(&d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(huge_integers_of_jsonb_become_floats),
        cmocka_unit_test(an_empty_meta_overrides_defaults),
        cmocka_unit_test(generated_keys_are_temporary),
        cmocka_unit_test(rows_share_a_submit_unless_their_times_differ),
        cmocka_unit_test(one_failed_allocation_refuses_no_row),
        cmocka_unit_test(a_hanging_statement_is_reported),
        cmocka_unit_test(starting_fails_without_a_free_descriptor),
        cmocka_unit_test(long_chains_are_read_in_small_pieces),
        cmocka_unit_test(unrelated_rows_share_a_commit),
        cmocka_unit_test(a_small_read_skips_no_row),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
