/* test_formats.c: the store format that each row of job_spec.def and job_options.def needs. If a
 * new row claims a released format, that release opens the store and finds it damaged. */
#include "tests/unit/broker/store/fixture.h"

#include <stdio.h>

/* The rows of each format, each between spaces. The list of a released format never changes. */
static const char *const spec_rows[] = {
    [2] = " max_attempts run_timeout_ms expires_ms backoff notify meta nominal_ms schedule ",
    [3] = " of_kind of_queue of_submit ",
    [4] = " stall_ms total_timeout_ms traceparent ",
    [5] = (" group_key ordered skip_parked unique_key unique_until debounce_ms debounce_max_ms"
           " postponed_ms batch after run_if keep_result "),
    [8] = " on_failure discard_failed ",
    [10] = " handle_cancelled retain_for_ms ",
    [STORE_FORMAT + 1] = NULL,
};
/* A default needs at least format 3, even for an older option. */
static const char *const option_rows[] = {
    [3] = (" queue priority delay at max_attempts backoff run_timeout expires_in idempotency_key"
           " meta "),
    [4] = " stall total_timeout traceparent ",
    [5] = (" group_key ordered skip_parked unique_key unique_until debounce debounce_max batch"
           " after run_if expect keep_result "),
    [8] = " on_failure discard_failed ",
    [10] = " handle_cancelled idempotency_until retain_for ",
    [STORE_FORMAT + 1] = NULL,
};

static void check_row(const char *table, const char *const rows[], const char *name,
                      uint64_t format)
{
    char word[64];
    (void)snprintf(word, sizeof word, " %s ", name);
    if (format > STORE_FORMAT)
        fail_msg("%s: %s needs format %d. Raise STORE_FORMAT in record.h.", table, name,
                 (int)format);
    if (!rows[format] || !strstr(rows[format], word))
        fail_msg("%s: %s claims format %d, but this test does not list it there. Never add a row "
                 "to a released format: after a rollback, that release would find the store "
                 "damaged. Give the row the next format in record.h, and list it under that one.",
                 table, name, (int)format);
}

static void check_spec_member(const char *name, size_t at, size_t bytes)
{
    struct job_spec spec = job_spec_default;
    memset((char *)&spec + at, 1, bytes);
    check_row("job_spec.def", spec_rows, name, spec_format(&spec));
}

static void a_job_needs_the_newest_format_of_its_members(void **state)
{
    (void)state;
    struct job_spec spec = job_spec_default;
#define CHECK_MEMBER(member)                                                                       \
    check_spec_member(#member, offsetof(struct job_spec, member), sizeof spec.member);
#define SPEC_NUMBER(bit, format, type, member, usual) CHECK_MEMBER(member)
#define SPEC_BACKOFF(bit, format, member)             CHECK_MEMBER(member)
#define SPEC_SESSION(bit, format, member)             CHECK_MEMBER(member)
#define SPEC_BYTES(bit, format, member)               CHECK_MEMBER(member)
#include "broker/model/job_spec.def"
    assert_int_equal(spec_format(&spec), 2);
    spec.max_attempts = spec.stall_ms = spec.discard_failed = 1;
    assert_int_equal(spec_format(&spec), 8);
}

static uint64_t format_after_defaults(struct fixture *fx, uint32_t options)
{
    struct defaults d = {.name = slice_str("q"), .asked = job_request_empty()};
    d.asked.said = options;
    fx->store->format = STORE_FORMAT_FIRST;
    fx_defaults(fx, &d);
    fx_commit(fx);
    return fx->store->format;
}

/* The values are the built-in ones, so the spec alone would not raise the format. */
static void defaults_need_the_newest_format_of_their_options(void **state)
{
#define JOB_OPTION(key, ...)                                                                       \
    check_row("job_options.def", option_rows, #key,                                                \
              format_after_defaults(*state, JOB_OPTION_BIT(JOB_OPTION_##key)));
#include "proto/model/job_options.def"
    uint32_t two = JOB_OPTION_BIT(JOB_OPTION_stall) | JOB_OPTION_BIT(JOB_OPTION_on_failure);
    assert_int_equal(format_after_defaults(*state, two), 8);
}

static void check_key(const char *message, const char *field, int key)
{
    bool is_released = key <= 17 || (key >= 20 && key <= 27);
    if (strcmp(message, "schedule") == 0 && !is_released && key < 64)
        fail_msg("messages.def: give SCHEDULE's %s a key above 64. A schedule is stored as it was "
                 "sent: after a rollback, a release would find key %d damaged.",
                 field, key);
}

static void releases_know_or_ignore_each_key_of_a_schedule(void **state)
{
    (void)state;
#define FIELD(message, key, kind, field, ...) check_key(#message, #field, key);
#include "proto/wire/messages.def"
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_job_needs_the_newest_format_of_its_members),
        cmocka_unit_test(releases_know_or_ignore_each_key_of_a_schedule),
        BOTH(defaults_need_the_newest_format_of_their_options)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
