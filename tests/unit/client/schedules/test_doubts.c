/* test_doubts.c: warnings about values in a file of schedules that are valid, but may not be what
 * their author meant. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/schedules/entries_file.h"
#include "client/schedules/entry.h"

#define NOW INT64_C(1763769600) /* 2025-11-22T00:00:00Z */

static struct entries entries;
static struct yaml_faults warnings;

static int set_up(void **state)
{
    (void)state;
    yaml_faults_init(&warnings, ENTRIES_FAULTS_MAX);
    entries = (struct entries){0};
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    entries_fini(&entries);
    yaml_faults_fini(&warnings);
    return 0;
}

/* Discards the last entries, and reads the text as a file of schedules. */
static int load_schedules_text(const char *text)
{
    char path[] = "/tmp/test_doubts.XXXXXX";
    struct yaml_faults faults;
    struct zones *zones;
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, text, strlen(text)), strlen(text));
    close(fd);
    (void)tear_down(NULL);
    yaml_faults_init(&faults, ENTRIES_FAULTS_MAX);
    assert_int_equal(zones_new(&zones, "/usr/share/zoneinfo"), 0);
    int error = entries_read(&entries, path, zones, NOW, &faults, &warnings);
    unlink(path);
    zones_free(zones);
    yaml_faults_fini(&faults);
    return error;
}

/* All warnings as lines "line:column: text". */
static const char *warnings_text(void)
{
    static char all[4096];
    size_t used = 0;
    all[0] = '\0';
    for (uint32_t i = 0; i < warnings.count; i++)
        used +=
            (size_t)snprintf(all + used, sizeof all - used, "%u:%u: %s\n", warnings.list[i].line,
                             warnings.list[i].column, warnings.list[i].text);
    return all;
}

/* Doubtful values are accepted. Each gets one warning, even if other entries merge it. */
static void each_doubtful_value_gets_one_warning(void **state)
{
    (void)state;
    assert_int_equal(load_schedules_text("schedules:\n"
                                         "  a: &a\n"
                                         "    cron: \"0 12 ? * 2-6\"\n"
                                         "    timezone: EST\n"
                                         "    kind: x\n"
                                         "    args: {zip: 08901}\n"
                                         "  b: {<<: *a, timezone: Etc/GMT+5}\n"
                                         "  c: {<<: *a, timezone: HST}\n"
                                         "  d: {every: 5m, timezone: EST, kind: x}\n"),
                     0);
    assert_int_equal(entries.count, 4);
    assert_string_equal(
        warnings_text(),
        "3:21: a: cron: day of week field, position 10: \"2-6\" is tue-sat here, but mon-fri in "
        "Quartz and EventBridge, which also use \"?\"; use day names to avoid ambiguity\n"
        "4:15: a: timezone: \"EST\" is 5 hours behind UTC all year, without daylight saving time; "
        "for local time, use a location such as \"America/New_York\"\n"
        "6:17: a: args: 08901 is the number 8901 here; write \"08901\" in quotes to keep it as "
        "text\n"
        "7:25: b: timezone: \"Etc/GMT+5\" is 5 hours behind UTC, because its sign is reversed; if "
        "you meant 5 hours ahead of UTC, write \"Etc/GMT-5\", or use a location\n"
        "9:14: d: `timezone` has no effect on `every`, which counts in UTC; for local time in EST, "
        "write cron: \"*/5 * * * *\" instead, or else remove `timezone`\n");
    assert_int_equal(load_schedules_text("schedules:\n  a: {every: 5m, kind: x, args: no}\n  b:\n"),
                     MUSTER_EINVAL);
    assert_int_equal(warnings.count, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(each_doubtful_value_gets_one_warning, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
