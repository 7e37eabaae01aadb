/* sample.c: a small store with rows in every table, and ways to damage it. */
#include "tests/unit/broker/store/sample.h"

#include <stdio.h>

#include "broker/store/backup/verify.h"

uint64_t sample_ids[SAMPLE_JOB_COUNT];
static char problems[8192];

static struct op *submit(struct fixture *fx, enum sample_job job)
{
    struct op *op = fx_submit(fx, 1, 1, "job");
    sample_ids[job] = op->submit.first_id;
    return op;
}

static void fail_once(struct fixture *fx, enum sample_job job, uint8_t state)
{
    static const struct attempt attempt = {.number = 1, .run = 1, .outcome = ATTEMPT_FAILED};
    struct job_head head = fx_failed_head(fx, sample_ids[job], state);
    head.attempts = 1;
    fx_update(fx, &head)->update.attempt = &attempt;
}

static struct slice one_byte_column(void)
{
    static const uint8_t one[] = {1, 0, 0, 0};
    return slice_of(one, sizeof one);
}

static void put_in_ordered_group(struct op *op, const char *letter)
{
    op->submit.spec->ordered = true;
    op->submit.job_keys.group_lengths = one_byte_column();
    op->submit.job_keys.group_keys = slice_str(letter);
}

static void put_in_batch(struct op *op)
{
    op->submit.spec->batch = slice_str("a");
    op->submit.spec->keep_result = true;
}

static void add_settings(struct fixture *fx)
{
    struct defaults defaults = {.name = slice_str("k"), .of_kind = true};
    defaults.asked = job_request_empty();
    defaults.asked.said = 1u << JOB_OPTION_priority;
    fx_defaults(fx, &defaults);
    fx_op(fx, OP_LIMIT)->limit.row = (struct limit_row){
        .scope = LIMIT_OF_QUEUE, .name = slice_str("q"), .limit = {.max_waiting = 100}};
    struct op *op = fx_op(fx, OP_WORKER);
    memset(op->worker.session, 7, sizeof op->worker.session);
    op->worker.name = slice_str("worker-1");
    op = fx_op(fx, OP_MARK);
    op->mark.lane = 1;
    op->mark.priority = PRIORITY_DEFAULT;
    op->mark.seq = fx->id;
}

static void add_single_jobs(struct fixture *fx)
{
    submit(fx, SAMPLE_PLAIN);
    fx_keys(fx, submit(fx, SAMPLE_KEYED), (const char *[]){"key"});
    submit(fx, SAMPLE_UNIQUE)->submit.job_keys =
        (struct job_keys){.unique_lengths = one_byte_column(), .unique_keys = slice_str("u")};
    fx_checkpoint(fx, sample_ids[SAMPLE_UNIQUE], 1, 1, "1");
    submit(fx, SAMPLE_RETRYING);
    fail_once(fx, SAMPLE_RETRYING, JOB_SCHEDULED);
    submit(fx, SAMPLE_STEPPING);
    fx_step_done(fx, sample_ids[SAMPLE_STEPPING], 1, "step", "1");
    struct op *op = fx_submit(fx, 1, 1, "notifies");
    fx_session(op, 1, 1, 0);
    op->submit.flags = JOB_NOTIFY;
    memcpy(op->submit.spec->notify, op->submit.session, SESSION_ID_BYTES);
    fx_end(fx, op->submit.first_id, 1, JOB_COMPLETED)->flags = JOB_NOTIFY;
}

static void add_groups_and_batches(struct fixture *fx)
{
    put_in_ordered_group(submit(fx, SAMPLE_OWNER), "o");
    put_in_ordered_group(submit(fx, SAMPLE_FOLLOWER), "o");
    struct op *op = fx_submit(fx, 1, 1, "stops");
    put_in_ordered_group(op, "s");
    struct end_row *cancel = fx_end(fx, op->submit.first_id, 1, JOB_CANCELLED);
    cancel->flags = JOB_HAS_ROW;
    cancel->by_hand = cancel->ran = true;
    put_in_batch(submit(fx, SAMPLE_MEMBER));
    put_in_batch(submit(fx, SAMPLE_PARKED));
    fail_once(fx, SAMPLE_PARKED, JOB_PARKED);
    op = fx_submit(fx, 1, 1, "completes");
    put_in_batch(op);
    fx_end(fx, op->submit.first_id, 1, JOB_COMPLETED)->result = slice_str("1");
    submit(fx, SAMPLE_WAITER)->submit.spec->after = slice_str("a");
    op = fx_submit(fx, 1, 1, "completes its batch");
    op->submit.spec->batch = slice_str("done");
    op->submit.terms.seal = true;
    fx_end(fx, op->submit.first_id, 1, JOB_COMPLETED);
}

static void add_schedules(struct fixture *fx)
{
    sx_put(fx, 1, "daily");
    sx_set_state(fx, 1, false, T(0));
    sx_chain(fx, 1, T(0), T(1), VERDICT_MISSED);
    sample_ids[SAMPLE_RUN] = sx_chain_run(fx, 1, T(1), T(2))->submit.first_id;
}

int sample_up(void **state)
{
    (void)fixture_memory(state);
    struct fixture *fx = *state;
    fx_lane(fx, 1, "q", "k");
    add_settings(fx);
    add_single_jobs(fx);
    add_groups_and_batches(fx);
    add_schedules(fx);
    fx_commit(fx);
    fx_verify(fx);
    /* Only a schedule that is being dropped has a row in SCHEDULE_GONE. */
    for (enum table table = 0; table < TABLE_COUNT; table++)
        if (table != TABLE_SCHEDULE_GONE && fx_rows(fx, table) == 0)
            fail_msg("the sample has no row in table %s", table_name(table));
    return engine_begin(fx->engine);
}

int sample_down(void **state)
{
    engine_abort(((struct fixture *)*state)->engine);
    return fixture_down(state);
}

bool sample_find_key(struct fixture *fx, enum table table, uint64_t n, struct key *ret)
{
    struct cursor c;
    assert_int_equal(cursor_open(&c, fx->engine, table), 0);
    int error = cursor_seek(&c, SLICE_EMPTY);
    for (; !error && n > 0; n--)
        error = cursor_next(&c);
    key_copy(ret, error ? SLICE_EMPTY : c.key);
    cursor_close(&c);
    return !error;
}

void sample_put_row(struct fixture *fx, enum table table, struct slice key, struct slice content)
{
    struct enc e;
    assert_int_equal(row_begin(fx->store, content.len, &e), 0);
    enc_raw(&e, content);
    assert_int_equal(row_put(fx->store, &e, table, key, PUT_SET), 0);
}

void sample_copy_row(struct fixture *fx, enum table table, struct slice from, struct slice to)
{
    struct dec d;
    assert_int_equal(row_get(fx->store, table, from, &d), 0);
    sample_put_row(fx, table, to, dec_rest(&d));
}

void sample_delete_row(struct fixture *fx, enum table table, struct slice key)
{
    assert_int_equal(row_del(fx->store, table, key), 0);
}

struct record sample_get_job(struct fixture *fx, enum sample_job job)
{
    struct record r;
    assert_int_equal(job_get(fx->store, sample_ids[job], &r), 0);
    assert_int_equal(job_hold(fx->store, &r), 0);
    return r;
}

void sample_put_job(struct fixture *fx, const struct record *job)
{
    assert_int_equal(job_put(fx->store, &job->head, &job->spec, job->args), 0);
}

void sample_undo_damage(struct fixture *fx)
{
    engine_abort(fx->engine);
    assert_int_equal(engine_begin(fx->engine), 0);
}

static void record_problem_line(void *user, const char *text)
{
    (void)user;
    size_t len = strlen(problems);
    snprintf(problems + len, sizeof problems - len, "%s\n", text);
}

void expect_problem_and_abort(struct fixture *fx, const char *words)
{
    struct verify v = {.engine = fx->engine, .on_problem = record_problem_line};
    problems[0] = '\0';
    assert_int_equal(verify_records(&v), 0);
    engine_abort(fx->engine);
    if (!strstr(problems, words))
        fail_msg("\"%s\" is not among: %s", words, problems);
}

void expect_problem_in_table(struct fixture *fx, enum table table)
{
    char words[64];
    snprintf(words, sizeof words, "table %s,", table_name(table));
    expect_problem_and_abort(fx, words);
}
