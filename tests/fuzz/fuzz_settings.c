/* fuzz_settings.c: files of settings, and single values. The first letter of the first line picks
 * the reader of a file, which gets the other lines; without one, they are a value. */
#include "broker/net/keyring.h"
#include "broker/run/config/config.h"
#include "client/alerts/rules/rules.h"
#include "client/schedules/entries_file.h"
#include "proto/conn/curve.h"
#include "proto/conn/endpoint_parse.h"
#include "proto/model/backoff.h"
#include "proto/model/rate.h"
#include "proto/model/traceparent.h"
#include "proto/wire/wire.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/worker_settings.h"

#define WHY_SIZE 1024

static const char *input_path;

/* A rule may name any file or variable for its secret. Here, the name stands for the content. */
int __real_file_read(const char *name, struct buf *out);
int __wrap_file_read(const char *name, struct buf *out)
{
    return name == input_path ? __real_file_read(name, out) : buf_append(out, name, strlen(name));
}

const char *__wrap_getenv(const char *name)
{
    return name;
}

static void fuzz_broker_config(const char *path)
{
    struct config config;
    char why[WHY_SIZE] = "";
    CHECK(config_init(&config) == 0);
    if (config_from_file(&config, path, why, sizeof why) || config_check(&config, why, sizeof why))
        CHECK(why[0] != '\0');
    config_fini(&config);
}

static void fuzz_schedules_file(const char *path)
{
    struct entries entries;
    struct yaml_faults faults, warnings;
    struct zones *zones;
    struct msg_schedule schedule;
    CHECK(zones_new(&zones, FUZZ_NO_FOLDER) == 0);
    yaml_faults_init(&faults, ENTRIES_FAULTS_MAX);
    yaml_faults_init(&warnings, ENTRIES_FAULTS_MAX);
    int error = entries_read(&entries, path, zones, FUZZ_NOW_MS / 1000, &faults, &warnings);
    CHECK((error != 0) == yaml_faults_any(&faults));
    for (uint32_t i = 0; i < entries.count; i++)
        CHECK(wire_decode_schedule(entries_at(&entries, i), &schedule, NULL, 0) == 0);
    entries_fini(&entries);
    yaml_faults_fini(&faults);
    yaml_faults_fini(&warnings);
    zones_free(zones);
}

static void fuzz_alerts_file(const char *path)
{
    struct rules rules;
    struct yaml_faults faults;
    yaml_faults_init(&faults, ENTRIES_FAULTS_MAX);
    int error = rules_read(path, &rules, &faults);
    CHECK((error != 0) == yaml_faults_any(&faults));
    for (size_t i = 0; !error && i < rules.count; i++) {
        CHECK(rules.list[i].target && rules.list[i].on < TRIGGER_COUNT);
        (void)rule_matches(&rules.list[i], slice_str("mail"), slice_str("mail.send"));
    }
    rules_fini(&rules);
    yaml_faults_fini(&faults);
}

static void fuzz_key_files(const char *path)
{
    struct keyring *keys;
    struct curve_identity identity;
    char why[WHY_SIZE] = "";
    if (keyring_read(path, &keys, why, sizeof why) == 0)
        keyring_free(&keys);
    else
        CHECK(why[0] != '\0');
    if (curve_read(path, &identity, why, sizeof why) == 0)
        CHECK(name_valid(slice_str(identity.name)));
}

/* Each value that has a writer is the same after it is written and read again. */
static void fuzz_value_parsers(const char *text)
{
    char why[WHY_SIZE], printed[RATE_TEXT_BYTES];
    uint64_t value, again, period, period_again;
    struct backoff backoff;
    if (duration_read(text, UINT64_MAX, &value, why) == 0) {
        duration_format(value, printed);
        CHECK(duration_parse(printed, &again) == 0 && again == value);
    }
    if (size_parse(text, &value) == 0) {
        size_format(value, printed, sizeof printed);
        bool rounded = strchr(printed, '.');
        CHECK(rounded || (size_parse(printed, &again) == 0 && again == value));
    }
    if (time_read(text, &value, why) == 0) {
        time_format(value, printed);
        CHECK(time_parse(printed, &again) == 0 && again == value);
    }
    if (job_id_parse(text, &value) == 0) {
        job_id_format(value, printed);
        CHECK(job_id_parse(printed, &again) == 0 && again == value);
    }
    if (rate_parse(text, &value, &period, why) == 0) {
        rate_format(value, period, printed);
        CHECK(rate_parse(printed, &again, &period_again, why) == 0);
        CHECK(again == value && period_again == period);
    }
    if (backoff_read(text, &backoff, why) == 0)
        CHECK(backoff.base_ms <= backoff.cap_ms);
    if (endpoint_check_for_connect(text, why, sizeof why))
        CHECK(why[0] != '\0');
    (void)traceparent_check(slice_str(text));
}

void fuzz(struct slice input)
{
    static void (*const readers[UINT8_MAX + 1])(const char *path) = {
        ['a'] = fuzz_alerts_file,    ['b'] = fuzz_broker_config,   ['k'] = fuzz_key_files,
        ['s'] = fuzz_schedules_file, ['w'] = fuzz_worker_settings,
    };
    struct slice name = fuzz_read_line(&input);
    if (name.len && readers[name.data[0]]) {
        input_path = fuzz_write_memfd(input);
        readers[name.data[0]](input_path);
        return;
    }
    char *text = slice_dup(input);
    fuzz_value_parsers(text);
    free(text);
}
